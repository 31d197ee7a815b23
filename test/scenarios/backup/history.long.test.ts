import { expect, it } from 'vitest';
import { historyNeed } from '../../../src/cli/backup/history-need.js';
import { LIMITS } from '../../../src/core/limits.js';
import { memberOf } from '../../../src/core/metadata/member-of.js';
import { decodeSnapshot, encodeSnapshot } from '../../../src/core/metadata/metadata-codec.js';
import { namespaceNamed } from '../../../src/core/metadata/namespaces.js';
import { tokenOf } from '../../../src/core/ring/token.js';
import type { AlertView } from '../../../src/core/views/status-views.js';
import { readBackups } from '../../../src/host/backup/read-backups.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { backUp } from '../../support/backup/backup-cluster.js';
import { EVERY_MS, HistoryCluster } from '../../support/backup/history-cluster.js';
import { addNamespace, nowOf } from '../../support/restore/backup-dir.js';

const HOUR_MS = 3_600_000;
const NOW = { checks: 'skip', commit: true } as const;

/** Checks that the list shows one period with all moments since a time, and that each is restored. */
async function expectHistory(cluster: HistoryCluster, sinceMs: number): Promise<void> {
  const moments = [...cluster.moments].filter(([atMs]) => atMs >= sinceMs);
  for (const [atMs, value] of moments) expect(await cluster.balanceAt(atMs), value).toBe(value);
  const [fromMs = NaN, toMs = NaN] = (await cluster.periods()).at(-1) ?? [];
  expect(fromMs).toBeLessThanOrEqual(sinceMs);
  expect(toMs).toBeGreaterThan(Math.max(...cluster.moments.keys()));
  await cluster.balanceAt(fromMs);
}

/** Overwrites the balance twice amid the other team's traffic, and returns the moment in between. */
async function mistake(cluster: HistoryCluster): Promise<number> {
  const atMs = await cluster.overwrite();
  await cluster.overwrite();
  await cluster.churn();
  return atMs;
}

async function gapAlerts(cluster: HistoryCluster): Promise<readonly AlertView[]> {
  const { alerts } = await cluster.run(cluster.at('n1').node.admin.status());
  return alerts.filter(({ code }) => code === 'KV_BACKUP_HISTORY_GAP');
}

it("without a history, another namespace's traffic ends the undo, and the list shows that", async () => {
  const cluster = await HistoryCluster.with(undefined);
  const atMs = await mistake(cluster);
  await cluster.nextBackup();
  await expect(cluster.balanceAt(atMs)).rejects.toThrow('does not hold the full history');
  const periods = await cluster.periods();
  expect(periods.filter(([fromMs, toMs]) => fromMs <= atMs && atMs <= toMs)).toEqual([]);
  for (const [fromMs] of periods) await cluster.balanceAt(fromMs);
});

it('a balance is restored to a moment between two backups, whatever others wrote', async () => {
  const cluster = await HistoryCluster.with(HOUR_MS);
  const atMs = await mistake(cluster);
  const kept = (): number | undefined =>
    cluster.at('n2').metrics.value('kv_disk_pinned_bytes', { kind: 'history' });
  const keptBytes = kept() ?? 0;
  await cluster.nextBackup();
  await expectHistory(cluster, atMs);
  expect(kept()).toBeLessThan(keptBytes / 4);
  expect(await gapAlerts(cluster)).toEqual([]);
  const latest = await cluster.backups.content({ namespaces: ['bank'] });
  expect(latest).toEqual({ 'bank/balance': '2' });
});

it('the history outlasts kills, a missed backup and retention', async () => {
  const cluster = await HistoryCluster.with(EVERY_MS);
  await mistake(cluster);
  await cluster.nextBackup();
  await mistake(cluster);
  await cluster.lose('n3');
  for (let missed = 0; missed < 2; missed++) await cluster.nextBackup();
  await cluster.run(cluster.start('n3'));
  const atMs = await mistake(cluster);
  for (const name of ['n2', 'n3']) {
    cluster.kill(name);
    await cluster.run(cluster.start(name));
  }
  // After a crash, versions run ahead of the clock until it has reached the stored ceiling.
  await cluster.scheduler.advance(LIMITS.hlcReserveMs);
  await mistake(cluster);
  await cluster.nextBackup();
  await cluster.prune();
  expect((await readBackups(cluster.backups.dir)).length).toBeLessThan(cluster.mount.ids().length);
  await expectHistory(cluster, atMs);
});

it('a failed backup loses no history', async () => {
  const cluster = await HistoryCluster.with(HOUR_MS);
  const atMs = await mistake(cluster);
  const { mount, backups } = cluster;
  Object.assign(mount, { full: 'n2', dir: undefined });
  await cluster.until(() => cluster.view('n1').metadata.backup?.failure !== undefined, HOUR_MS);
  Object.assign(mount, { full: undefined, dir: backups });
  await mistake(cluster);
  await cluster.nextBackup();
  await expectHistory(cluster, atMs);
});

it('a node that waits to join, its join and a departure do not shorten the history', async () => {
  const cluster = await HistoryCluster.with(HOUR_MS);
  const atMs = await mistake(cluster);
  await cluster.scheduler.advance(20_000);
  await cluster.join('n4');
  await cluster.nextBackup();
  await expectHistory(cluster, atMs);
  for (const change of [{ action: 'commit' }, { action: 'leave', node: 'n2' }] as const) {
    await mistake(cluster);
    await cluster.change('n1', change, { checks: 'skip', commit: change.action === 'leave' });
    await cluster.overwrite();
    await cluster.planEnds();
    await cluster.nextBackup();
  }
  await expectHistory(cluster, atMs);
});

/** Leaves the balance one replica, and returns the node that has it. */
async function withOneReplica(cluster: HistoryCluster): Promise<string> {
  const change = { action: 'replicate', namespace: 'bank', replication: { dc1: 1 } } as const;
  await cluster.change('n1', change, NOW);
  await cluster.planEnds();
  await cluster.nextBackup();
  const view = cluster.view('n1');
  const bank = namespaceNamed(view.metadata.namespaces, 'bank');
  const [nodeId = ''] = view.ownersOf(bank, tokenOf(utf8Encode('balance'))).read;
  return memberOf(view.metadata, nodeId)?.name ?? '';
}

it('the history outlasts fewer replicas, and the departure of the only one', async () => {
  const cluster = await HistoryCluster.with(HOUR_MS, 4);
  const atMs = await mistake(cluster);
  const owner = await withOneReplica(cluster);
  await mistake(cluster);
  await cluster.change('n1', { action: 'leave', node: owner }, NOW);
  while (cluster.view('n1').metadata.plan !== undefined) {
    await cluster.overwrite();
    await cluster.scheduler.advance(2_000);
  }
  await mistake(cluster);
  await cluster.nextBackup();
  await expectHistory(cluster, atMs);
});

it('the history outlasts a quorum that leaves at once, and a plan right after it', async () => {
  const cluster = await HistoryCluster.with(HOUR_MS, 5);
  const atMs = await mistake(cluster);
  await cluster.change('n1', { action: 'leave', node: 'n4' });
  await cluster.change('n1', { action: 'leave', node: 'n5' });
  await cluster.change('n1', { action: 'commit' }, { checks: 'skip' });
  await cluster.planEnds();
  await cluster.change('n1', { action: 'leave', node: 'n3' }, NOW);
  await mistake(cluster);
  await cluster.planEnds();
  await cluster.nextBackup();
  await expectHistory(cluster, atMs);
});

it('the history outlasts a data centre that retires with the only replicas', async () => {
  const cluster = await HistoryCluster.with(HOUR_MS);
  cluster.locationOf = (host) => ({ host, rack: 'rack1', dc: host === 'n4' ? 'dc2' : 'dc1' });
  await cluster.join('n4');
  const decisions = { others: 'keep' } as const;
  await cluster.change('n1', { action: 'add-dc', dc: 'dc2' }, { checks: 'skip', decisions });
  await cluster.planEnds();
  await cluster.change(
    'n1',
    { action: 'replicate', namespace: 'bank', replication: { dc2: 1 } },
    NOW,
  );
  await cluster.planEnds();
  await cluster.nextBackup();
  const atMs = await mistake(cluster);
  await cluster.change('n1', { action: 'retire-dc', dc: 'dc2', to: 'dc1' }, { checks: 'skip' });
  await cluster.planEnds();
  await mistake(cluster);
  await cluster.nextBackup();
  await expectHistory(cluster, atMs);
});

it("the history outlasts a dead node's removal, and a plan that runs during the next backup", async () => {
  const cluster = await HistoryCluster.with(HOUR_MS, 4);
  const atMs = await mistake(cluster);
  await cluster.lose('n4');
  await cluster.change('n1', { action: 'remove', node: 'n4' }, NOW);
  await cluster.planEnds();
  const change = { action: 'replicate', namespace: 'other', replication: { dc1: 2 } } as const;
  await cluster.change('n1', change, NOW);
  const { id: plan = 0 } = cluster.view('n1').metadata.plan ?? {};
  await cluster.change('n1', { action: 'pause', plan });
  await mistake(cluster);
  await cluster.nextBackup();
  await expectHistory(cluster, atMs);
});

it('a node stays until a backup has its history, also if it is down for a while', async () => {
  const cluster = await HistoryCluster.with(HOUR_MS, 4);
  const owner = await withOneReplica(cluster);
  const atMs = await mistake(cluster);
  await cluster.change('n1', { action: 'leave', node: owner }, NOW);
  await cluster.until(() => {
    const { plan, voters, members } = cluster.view('n1').metadata;
    const isVoter = members.some(({ name, nodeId }) => name === owner && voters.includes(nodeId));
    return plan?.step === 'read-new' && !isVoter;
  }, HOUR_MS);
  await cluster.scheduler.advance(3_000);
  await cluster.lose(owner);
  await cluster.until(() => cluster.view('n1').metadata.backup?.failure !== undefined, EVERY_MS);
  await cluster.scheduler.advance(2_000);
  const { plan } = await cluster.run(cluster.at('n1').node.admin.status());
  expect(plan?.waitsFor).toMatch(new RegExp(`history of ${owner}.*${owner} is down.*--no-history`));
  await cluster.run(cluster.start(owner));
  await cluster.planEnds();
  await cluster.nextBackup();
  await expectHistory(cluster, atMs);
});

it('a plan warns of a gap only if dead nodes take a part of the history along', async () => {
  const cluster = await HistoryCluster.with(HOUR_MS, 4);
  const owner = await withOneReplica(cluster);
  const checksOf = async (action: 'leave' | 'remove'): Promise<string> =>
    JSON.stringify(await cluster.change('n1', { action, node: owner }, { dryRun: true }));
  expect(await checksOf('leave')).not.toContain('have a gap');
  expect(await checksOf('leave')).toContain(`a backup saves the history of ${owner}`);
  await cluster.lose(owner);
  expect(await checksOf('remove')).toContain('have a gap');
});

it('the history needs the scheduled backups of its window, and the one before it', async () => {
  const cluster = await HistoryCluster.with(1.5 * EVERY_MS, 1);
  for (let i = 0; i < 3; i++) await cluster.nextBackup();
  await cluster.scheduler.advance(1_000);
  await backUp(cluster, 'n1');
  const needed = async (): Promise<readonly boolean[]> => {
    const all = await readBackups(cluster.backups.dir);
    return all.map(({ id }) => historyNeed(all, id) !== undefined);
  };
  expect(await needed()).toEqual([false, true, true, true, false]);
  await cluster.run(cluster.at('n1').node.backups.call({ action: 'unschedule' }, 5_000));
  await backUp(cluster, 'n1');
  expect(await needed()).not.toContain(true);
});

it('a namespace that was created and dropped between two backups comes back', async () => {
  const cluster = await HistoryCluster.with(HOUR_MS);
  await addNamespace(cluster, 'brief');
  await cluster.execute('n1', { kind: 'put', namespace: 'brief', key: 'k', value: 'v' });
  const atMs = await cluster.overwrite();
  const { namespaces } = cluster.at('n1').node.admin;
  await cluster.run(namespaces.change({ action: 'drop', name: 'brief' }, 5_000));
  const afterMs = await cluster.overwrite();
  await cluster.churn();
  await cluster.nextBackup();
  const { metadata } = cluster.view('n1');
  expect(decodeSnapshot(encodeSnapshot(metadata)).dropped).toEqual(metadata.dropped);
  expect(await cluster.backups.content({ atMs })).toMatchObject({ 'brief/k': 'v' });
  expect(await cluster.backups.content({ atMs: afterMs })).not.toHaveProperty(['brief/k']);
});

it('a full disk comes first, and an alert names the gap until it has left the window', async () => {
  const cluster = await HistoryCluster.with(3 * EVERY_MS);
  const atMs = await mistake(cluster);
  const { disk } = cluster.machine('n2');
  disk.setShortage('quota');
  await cluster.scheduler.advance(10_000);
  expect(cluster.at('n2').metrics.value('kv_disk_pinned_bytes', { kind: 'history' })).toBe(0);
  disk.setShortage(undefined);
  await cluster.scheduler.advance(1_000);
  cluster.kill('n2');
  await cluster.run(cluster.start('n2'));
  await cluster.nextBackup();
  const [alert] = await gapAlerts(cluster);
  const [from = '', to = ''] = alert?.message.match(/\S+Z/g) ?? [];
  expect(alert?.node).toBe('n2');
  expect([Date.parse(from) < atMs, atMs < Date.parse(to)]).toEqual([true, true]);
  expect((await cluster.periods()).some(([a, b]) => a <= atMs && atMs <= b)).toBe(false);
  await expect(cluster.balanceAt(atMs)).rejects.toThrow('add --without n2');
  expect(await cluster.balanceAt(atMs, ['n2'])).toBe(cluster.moments.get(atMs));
  await cluster.scheduler.advance(Date.parse(to) + 3 * EVERY_MS + 1_000 - nowOf(cluster));
  expect(await gapAlerts(cluster)).toEqual([]);
});
