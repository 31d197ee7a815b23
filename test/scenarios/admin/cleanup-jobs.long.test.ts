import { describe, expect, it } from 'vitest';
import type { JobView } from '../../../src/core/views/job-views.js';
import type { StatusView } from '../../../src/core/views/status-views.js';
import { BackupCluster } from '../../support/backup/backup-cluster.js';
import { Terminal } from '../../support/cli/job-terminal.js';
import { defined } from '../../support/defined.js';
import { addNamespace } from '../../support/restore/backup-dir.js';

const KEYS = 1_200;

/** Fills a namespace `app` of one replica. */
async function filled(nodes: number): Promise<Terminal> {
  const cluster = await BackupCluster.of(nodes);
  cluster.startOptions = { ...cluster.startOptions, countsKeys: true };
  for (const { machine } of cluster.running()) {
    cluster.kill(machine.name);
    await cluster.start(machine.name);
  }
  await cluster.until(() => cluster.isSettled(nodes));
  await addNamespace(cluster, 'app', { replication: { dc1: 1 } });
  const { client } = cluster.client('c1');
  for (let first = 0; first < KEYS; first += 100) {
    const pairs = Array.from({ length: 100 }, (_, at) => [`k${first + at}`, 'v'.repeat(3_000)]);
    await cluster.run(client.putMany(pairs as [string, string][], { namespace: 'app' }));
  }
  await cluster.change('n1', { action: 'limit', bytesPerSecond: 64 * 1024 });
  return new Terminal(cluster);
}

function statusOf({ cluster }: Terminal): Promise<StatusView> {
  return cluster.run(cluster.at('n1').node.admin.status());
}

async function cleanupsOf(terminal: Terminal): Promise<readonly JobView[]> {
  return (await terminal.json<{ cleanups: JobView[] }>('job list')).cleanups;
}

async function joined(terminal: Terminal): Promise<void> {
  await terminal.cluster.join('n2');
  await terminal.cluster.change('n1', { action: 'commit' });
  await terminal.cluster.planEnds();
  await terminal.cluster.scheduler.advance(2_000);
}

async function dropped({ cluster }: Terminal): Promise<void> {
  cluster.diskDelayMs = () => 200;
  await cluster.run(
    cluster.at('n1').node.admin.namespaces.change({ action: 'drop', name: 'app' }, 30_000),
  );
}

describe.each([
  ['cleanup-n1', joined, 'unowned ranges'],
  ['drop-n1', dropped, 'dropped app'],
])('the job %s', (id, begin, what) => {
  it('is shown everywhere until its space is back, and keeps no script waiting', async () => {
    const terminal = await filled(1);
    const before = await statusOf(terminal);
    await begin(terminal);
    const [job] = await cleanupsOf(terminal);
    expect(job).toMatchObject({ job: id, state: 'running', unit: 'byte', node: 'n1' });
    expect(job?.about).toContain(`to free from ${what}`);
    for (const line of ['job list', 'status', 'storage show', `job show ${id}`])
      expect((await terminal.kv(line)).stdout, line).toContain(id);
    expect((await terminal.kv('job list')).stdout).toMatch(/^no running jobs except cleanups/);
    expect((await terminal.kv('job list -q')).stdout).toBe('no running jobs\n');
    expect(await terminal.jobs()).toEqual([]);
    const status = await statusOf(terminal);
    expect([status.health, status.jobs]).toEqual(['HEALTHY', undefined]);
    expect(defined(status.nodes[0]?.report).loadBytes).toBeLessThan(0.8 * before.loadBytes);
    const { node, metrics } = terminal.cluster.at('n1');
    await terminal.cluster.run(node.refreshHealth());
    expect(metrics.series('kv_job_remaining_bytes')[`${job?.kind} ${id}`]).toBeGreaterThan(0);
    for (const verb of ['pause', 'cancel'])
      expect((await terminal.kv(`job ${verb} ${id}`)).exit).toBe(2);

    terminal.meanwhile = () => terminal.release(2_000);
    const done = { progress: { job: id, state: 'done' } };
    expect(await terminal.json(`job watch ${id}`)).toMatchObject(done);
    expect(await cleanupsOf(terminal)).toEqual([]);
    expect(JSON.stringify(node.admin.events({ limit: 20 }))).toContain(
      `removed the records of ${what} and freed`,
    );
    expect(await terminal.json(`job watch ${id}`)).toMatchObject(done);
  });
});

it("a node's collector takes turns with the clients while it frees the space", async () => {
  const terminal = await filled(1);
  const { cluster } = terminal;
  await joined(terminal);
  const { client } = cluster.client('c2');
  const { node, metrics } = cluster.at('n1');
  cluster.diskDelayMs = () => 1;
  const turns: number[] = [];
  for (let step: string | undefined = 'waiting'; step !== undefined;) {
    await cluster.run(client.get('absent', { level: 'all' }));
    await cluster.scheduler.advance(20);
    step = (await cluster.run(node.admin.upkeep.view())).cleanups?.rows[0]?.step;
    if (step === 'collecting')
      turns.push(defined(metrics.series('kv_background_turns_total')['cleanup']));
  }
  expect(defined(turns.at(-1)) - defined(turns[0])).toBeGreaterThan(100);
});

it.each(['join', 'leave'])('the key count holds through a %s and its cleanup', async (kind) => {
  const terminal = await filled(kind === 'join' ? 1 : 2);
  const { cluster } = terminal;
  if (kind === 'join') await cluster.join('n2');
  else await cluster.change('n1', { action: 'leave', node: 'n2' });
  await cluster.change('n1', { action: 'commit' }, { checks: 'skip' });
  for (let sincePlan = 0; sincePlan < 60;) {
    await cluster.scheduler.advance(250);
    const { usage, plan } = await statusOf(terminal);
    const keys = usage?.namespaces.find(({ name }) => name === 'app')?.keys ?? 0;
    expect(Math.abs(keys / KEYS - 1), `${plan?.step} ${sincePlan}`).toBeLessThan(0.1);
    // The search for unowned ranges then takes a while.
    if (plan?.step === 'read-new') cluster.diskDelayMs = (_, step) => (step === 'read' ? 200 : 0);
    if (plan === undefined) sincePlan += 1;
  }
});

async function keysOf(terminal: Terminal): Promise<number> {
  return (await statusOf(terminal)).usage?.namespaces.find(({ name }) => name === 'app')?.keys ?? 0;
}

it('the key count holds after a decommission is cancelled early', async () => {
  const terminal = await filled(2);
  const { cluster } = terminal;
  const before = cluster.keysOn('n1').length;
  await cluster.change('n1', { action: 'leave', node: 'n2' }, { commit: true, checks: 'skip' });
  await cluster.until(() => cluster.keysOn('n1').length > before + 20);
  const plan = defined((await statusOf(terminal)).plan).id;
  await cluster.change('n1', { action: 'cancel', plan });
  await cluster.planEnds();
  await cluster.scheduler.advance(3_000);
  expect(cluster.keysOn('n1').length).toBeGreaterThan(before);
  expect(await keysOf(terminal)).toBe(KEYS);
});

it('a source that restarts during the next plan still knows its leftovers', async () => {
  const terminal = await filled(1);
  const { cluster } = terminal;
  await joined(terminal);
  const [before] = await cleanupsOf(terminal);
  await cluster.join('n3');
  await cluster.change('n1', { action: 'commit' }, { checks: 'skip' });
  cluster.kill('n1');
  await cluster.run(cluster.start('n1'));
  await cluster.scheduler.advance(5_000);
  expect((await statusOf(terminal)).plan).toBeDefined();
  expect(await cleanupsOf(terminal)).toMatchObject([{ step: 'waiting', total: before?.total }]);
  expect(Math.abs((await keysOf(terminal)) / KEYS - 1)).toBeLessThan(0.1);
});

it('a drop that is too thinly spread for a rewrite promises no space, and names kv compact', async () => {
  const terminal = await filled(1);
  const { cluster } = terminal;
  await addNamespace(cluster, 'thin', { replication: { dc1: 1 } });
  const { client } = cluster.client('c2');
  for (let at = 0; at < 400; at++) {
    const pairs = Array.from({ length: 12 }, (_, i) => [`m${at}-${i}`, 'v'.repeat(3_000)] as const);
    await cluster.run(client.putMany(pairs, { namespace: 'app' }));
    await cluster.run(client.put(`k${at}`, 'v'.repeat(3_000), { namespace: 'thin' }));
  }
  cluster.diskDelayMs = () => 200;
  const { namespaces } = cluster.at('n1').node.admin;
  await cluster.run(namespaces.change({ action: 'drop', name: 'thin' }, 30_000));
  const [running] = await cleanupsOf(terminal);
  expect(running?.total).toBeLessThan(200_000);
  terminal.meanwhile = () => terminal.release(2_000);
  const { progress } = await terminal.json<{ progress: JobView }>('job watch drop-n1');
  for (const job of [running, progress])
    expect(job?.about).toMatch(/; 1\.\d MiB stays as garbage .* kv compact$/);
});
