import { beforeEach, describe, expect, it } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { blockersOf } from '../../../src/core/rebalance/plan-blockers.js';
import type { PlanCheck, TopologyChange } from '../../../src/core/rebalance/topology-views.js';
import { ChangingCluster, KEYS, MOVE_MS } from '../../support/cluster/changing-cluster.js';

let cluster: ChangingCluster;

beforeEach(async () => {
  cluster = await ChangingCluster.of(3, 5);
});

/**
 * Starts a join of n4 and kills it during the transfer. Returns the plan id once the plan has
 * paused.
 */
async function plannedWithoutJoiner(): Promise<number> {
  await cluster.join('n4');
  await cluster.change('n1', { action: 'commit' });
  await cluster.stepped('n1', 'write-both');
  cluster.kill('n4');
  await cluster.until(() => cluster.view('n2').metadata.plan?.pausedFor !== undefined, MOVE_MS);
  return cluster.view('n2').metadata.plan?.id ?? 0;
}

async function expectAll(name: string, level = 'all'): Promise<void> {
  for (const key of KEYS) expect(await cluster.get(name, key, level)).toBe(`v ${key}`);
}

describe('a plan', () => {
  it('is recorded with its outcome after it finishes', async () => {
    await cluster.join('n4');
    const { plan } = await cluster.change('n1', { action: 'commit' });
    const id = plan?.id ?? 0;
    await cluster.change('n2', { action: 'cancel', plan: id });
    await cluster.planEnds();
    await cluster.change(
      'n1',
      { action: 'leave', node: 'n3' },
      { commit: true, checks: 'enabled' },
    );
    await cluster.planEnds();
    const { ended } = await cluster.run(cluster.at('n2').node.admin.topology.view());
    expect(ended).toMatchObject([
      { id, end: 'cancelled', changes: ['n4 joins'] },
      { end: 'done', changes: ['n3 leaves'] },
    ]);
  });

  it('waits while it is paused', async () => {
    await cluster.join('n4');
    await cluster.change('n1', { action: 'commit' });
    const id = cluster.view('n1').metadata.plan?.id ?? 0;
    await cluster.change('n1', { action: 'pause', plan: id });
    await cluster.scheduler.advance(30_000);
    expect(cluster.view('n2').metadata.plan).toMatchObject({ id, step: 'prepare', paused: true });
    await cluster.change('n2', { action: 'resume', plan: id });
    await cluster.planEnds();
    await expectAll('n2');
  });

  it('obeys the stream limit and speeds up when it is lifted', async () => {
    for (const key of KEYS) await cluster.put('n1', `large ${key}`, 'v'.repeat(16_384));
    const min = LIMITS.planMinBytesPerSecond;
    const reported = await cluster.change('n2', { action: 'limit', bytesPerSecond: min });
    expect(reported.streamBytesPerSecond).toBe(min);
    await cluster.join('n4');
    await cluster.change('n1', { action: 'commit' });
    await cluster.stepped('n4', 'write-both');
    await cluster.scheduler.advance(5_000);
    const { nodes, plan } = await cluster.run(cluster.at('n1').node.admin.status());
    const report = nodes.find(({ name }) => name === 'n4')?.report?.planReport;
    expect(plan?.step).toBe('write-both');
    expect(report?.movedBytes).toBeLessThan(10 * min);
    expect(report?.streams.length).toBeGreaterThan(0);
    expect(report?.streams[0]).toMatchObject({ namespace: 'default', to: ['n4'] });
    await cluster.change('n1', { action: 'limit', bytesPerSecond: undefined });
    await cluster.planEnds();
    await expectAll('n4');
    expect(await cluster.refusal('n1', { action: 'limit', bytesPerSecond: 1_000 })).toBe(
      'the stream limit must be 64 KiB/s to 16 GiB/s, not 1000 B/s',
    );
  });

  it('pauses while the joining node is down and resumes automatically', async () => {
    const id = await plannedWithoutJoiner();
    const job = `p-${id}`;
    const { alerts, plan } = await cluster.run(cluster.at('n2').node.admin.status());
    expect(plan).toMatchObject({ paused: true, pausedFor: 'n4', stalledMs: 0 });
    expect(alerts).toContainEqual({
      severity: 'warn',
      code: 'KV_PLAN_PAUSED',
      node: undefined,
      message: `plan ${job} (n4 joins) is paused until joining node n4 is up again`,
      hints: ['kv node show n4', `kv job show ${job}`],
    });
    expect(await cluster.refusal('n3', { action: 'resume', plan: id })).toBe(
      `n4 is joining but is down: ${job} resumes automatically when it is back`,
    );
    await cluster.start('n4');
    await cluster.planEnds();
    await expectAll('n4');
  });

  it('can be cancelled while the joining node is down', async () => {
    const id = await plannedWithoutJoiner();
    await cluster.change('n2', { action: 'cancel', plan: id });
    await cluster.planEnds();
    expect(cluster.members('n3')).toEqual(['n1 normal', 'n2 normal', 'n3 normal', 'n4 removed']);
    await expectAll('n1');
  });

  it('stays paused when the joining node returns if an operator also paused it', async () => {
    const id = await plannedWithoutJoiner();
    await cluster.change('n1', { action: 'pause', plan: id });
    await cluster.change('n2', { action: 'pause', plan: id });
    await cluster.start('n4');
    await cluster.scheduler.advance(60_000);
    const { plan } = cluster.view('n2').metadata;
    expect(plan).toMatchObject({ id, paused: true });
    expect(plan?.pausedFor).toBeUndefined();
    await cluster.change('n3', { action: 'resume', plan: id });
    await cluster.planEnds();
  });

  it('raises an alert that names the cause when it stalls', async () => {
    await cluster.join('n4');
    await cluster.change('n1', { action: 'commit' });
    await cluster.stepped('n1', 'write-both');
    for (const name of ['n2', 'n3']) cluster.kill(name);
    await cluster.scheduler.advance(LIMITS.planStalledMs + 30_000);
    const { alerts } = await cluster.run(cluster.at('n1').node.admin.status());
    const stalled = alerts.find(({ code }) => code === 'KV_PLAN_STALLED');
    expect(stalled?.message).toMatch(
      /^plan p-\d+ \(n4 joins\) has made no progress for 5m.*; waiting for n4: .*\bn2\b/,
    );
    // The alert identifies the missing node by name, not by its last address.
    expect(stalled?.message).not.toMatch(/\d+\.\d+\.\d+\.\d+:/);
    await cluster.start('n2');
    await cluster.start('n3');
    await cluster.planEnds();
    const after = await cluster.run(cluster.at('n1').node.admin.status());
    expect(after.alerts.map(({ code }) => code)).not.toContain('KV_PLAN_STALLED');
    await expectAll('n4');
  });

  it('blocks other plans while it runs', async () => {
    await cluster.join('n4');
    await cluster.change('n1', { action: 'commit' });
    expect(await cluster.refusal('n2', { action: 'leave', node: 'n1' })).toMatch(
      /^plan p-\d+ is running, and only one can run at a time$/,
    );
  });

  it('is previewed but not started by a dry run', async () => {
    await cluster.join('n4');
    const seen = await cluster.change('n1', { action: 'commit' }, { dryRun: true });
    // An in-memory disk does not report its free space.
    expect(seen.preview?.checks.filter(({ passed }) => !passed)).toMatchObject([
      { message: 'n4 did not report free disk space' },
    ]);
    expect(seen.preview?.movedBytes).toBeGreaterThan(0);
    expect(cluster.view('n1').metadata.plan).toBeUndefined();
  });

  it('continues after its driver and the joining node crash', async () => {
    await cluster.join('n4');
    await cluster.change('n1', { action: 'commit' });
    await cluster.stepped('n1', 'write-both');
    const { voters, members } = cluster.view('n1').metadata;
    const driver = members.find(({ nodeId }) => nodeId === voters[0])?.name ?? '';
    cluster.kill(driver);
    cluster.kill('n4');
    await cluster.start('n4');
    await cluster.planEnds();
    await cluster.start(driver);
    await cluster.planEnds();
    await expectAll('n4', 'quorum');
    expect(cluster.members('n4')).toContain('n4 normal');
  });
});

describe('plan checks', () => {
  /**
   * Dry-runs a change and expects no blockers. Returns all checks and the messages of the failed
   * ones.
   */
  async function reported(change: TopologyChange): Promise<{
    readonly found: readonly PlanCheck[];
    readonly warned: readonly string[];
  }> {
    const { preview } = await cluster.change('n1', change, { commit: true, dryRun: true });
    const found = preview?.checks ?? [];
    expect(blockersOf(found, 'enabled')).toEqual([]);
    return { found, warned: found.flatMap(({ passed, message }) => (passed ? [] : [message])) };
  }

  it('warn that a dead node is in maintenance, and confirm that the others are up', async () => {
    await cluster.change('n1', { action: 'maintain', node: 'n2' });
    await cluster.lose('n2');
    const { found, warned } = await reported({ action: 'remove', node: 'n2' });
    expect(warned).toContain('n2 is in maintenance: an operator may intend to bring it back');
    const up = found.find(({ name }) => name === 'up');
    expect(up).toMatchObject({ passed: true, message: 'all other nodes are up' });
  });

  it('warn if the replication factor exceeds the node count', async () => {
    const change = { action: 'replicate', namespace: 'default', replication: { dc1: 9 } } as const;
    const { found, warned } = await reported(change);
    expect(warned).toEqual([
      'namespace default will have 3 of 9 replicas in dc1 until more nodes join',
    ]);
    expect(blockersOf(found, 'strict')).toEqual([]);
  });
});
