import { describe, expect, it } from 'vitest';
import { LIMITS } from '../../../../src/core/limits.js';
import type { ClientRequest } from '../../../../src/core/operations.js';
import { get, put, read, version, written } from '../../../support/coordinator/requests.js';
import type { CoordinatingNode } from '../coordinator/coordinating-node.js';
import { TestCluster, type TestClusterOptions } from '../coordinator/test-cluster.js';

/** Starts a cluster in which n1 has measured all replicas. */
async function measured(options?: TestClusterOptions): Promise<TestCluster> {
  const cluster = await TestCluster.start(options);
  for (let i = 0; i < 30; i++) {
    written(await cluster.run('n1', put('k', 'v', { level: 'all' })));
    read(await cluster.run('n1', get('k', 'all')));
  }
  for (const { served } of cluster.nodes) served.length = 0;
  return cluster;
}

async function timed(cluster: TestCluster, request: ClientRequest): Promise<number> {
  const startMs = cluster.scheduler.nowMs();
  expect(await cluster.run('n1', request)).toHaveProperty('kind');
  return cluster.scheduler.nowMs() - startMs;
}

function slowDown(node: CoordinatingNode, byMs: number): void {
  const intercept: CoordinatingNode['intercept'] = (request, done) => {
    node.process.after(byMs, () => {
      const current = node.intercept;
      node.intercept = undefined;
      node.replica.handle(request, 1_000, done);
      node.served.pop();
      node.intercept = current;
    });
    return true;
  };
  node.intercept = intercept;
}

/** Reads every 5 ms, and returns the times at which the node was sent a trial. */
async function trialsOf(
  cluster: TestCluster,
  node: CoordinatingNode,
  forMs: number,
): Promise<number[]> {
  const startMs = cluster.scheduler.nowMs();
  const times: number[] = [];
  while (cluster.scheduler.nowMs() - startMs < forMs) {
    node.served.length = 0;
    expect(await timed(cluster, get('k'))).toBeLessThan(1);
    if (node.served.some((one) => one.kind === 'read' && one.skipsCache === true))
      times.push(cluster.scheduler.nowMs() - startMs);
    await cluster.scheduler.advance(5);
  }
  return times;
}

const delayMs = (cluster: TestCluster, dc = 'dc1'): number =>
  1000 * cluster.node('n1').metrics.value('kv_coordinator_hedge_delay_seconds', { dc });
const lateReplicas = (cluster: TestCluster): number =>
  cluster.node('n1').metrics.value('kv_coordinator_late_replicas');

describe('the hedge delay', () => {
  it('is four times the usual reply time of each data centre, and at least 2 ms', async () => {
    const cluster = await TestCluster.start({
      nodes: 6,
      dcs: ['dc1', 'dc1', 'dc1', 'b', 'b', 'b'],
    });
    const isFar = (name: string): boolean => name > 'n3';
    const latencyMs = (from: string, to: string): number => (isFar(from) === isFar(to) ? 0.2 : 40);
    cluster.network.options = { latencyMs, loss: () => 0 };
    for (let i = 0; i < 60; i++) read(await cluster.run('n1', get('k', 'all')));
    expect(delayMs(cluster)).toBe(LIMITS.lateReplicaMinMs);
    expect(delayMs(cluster, 'b')).toBeCloseTo(320, -1);
    expect(lateReplicas(cluster)).toBe(0);
  });

  it('is not raised by one slow replica, but by two', async () => {
    const cluster = await measured();
    slowDown(cluster.node('n2'), 30);
    for (let i = 0; i < 60; i++) await timed(cluster, get('k', 'all'));
    expect(delayMs(cluster)).toBe(LIMITS.lateReplicaMinMs);
    slowDown(cluster.node('n3'), 30);
    for (let i = 0; i < 60; i++) await timed(cluster, get('k', 'all'));
    expect(delayMs(cluster)).toBeGreaterThan(100);
    expect(lateReplicas(cluster)).toBe(0);
  });

  it('falls again after a slow period, although only one replica is in use', async () => {
    const cluster = await measured();
    for (const node of cluster.nodes) slowDown(node, 100);
    for (let i = 0; i < 60; i++) await timed(cluster, get('k', 'all'));
    for (const node of cluster.nodes) node.intercept = undefined;
    for (let i = 0; i < 1_000; i++) {
      await timed(cluster, get('k', 'one'));
      await cluster.scheduler.advance(8);
    }
    expect(delayMs(cluster)).toBe(LIMITS.lateReplicaMinMs);
  });

  it('does not follow a burst of quick replies', async () => {
    const cluster = await measured();
    for (const node of cluster.nodes) slowDown(node, 10);
    for (let i = 0; i < 40; i++) await timed(cluster, get('k', 'all'));
    for (const node of cluster.nodes) node.intercept = undefined;
    const burst = Array.from({ length: 50 }, () => cluster.begin('n1', get('k', 'all')));
    await cluster.scheduler.settle(Promise.all(burst), 1_000);
    expect(delayMs(cluster)).toBeGreaterThan(30);
  });

  it('allows for large values', async () => {
    const cluster = await measured();
    written(await cluster.run('n1', put('k', 'v'.repeat(500_000), { level: 'all' })));
    for (let i = 0; i < 20; i++) await timed(cluster, get('k'));
    slowDown(cluster.node('n1'), 8);
    await timed(cluster, get('k'));
    expect(cluster.node('n1').metrics.value('kv_coordinator_hedges_total')).toBe(0);
  });
});

describe('a late replica', () => {
  it('is replaced after the delay, which the trace and the metrics show', async () => {
    const cluster = await measured();
    const n1 = cluster.node('n1');
    n1.intercept = () => true;
    const traced = get('k', 'quorum', { trace: true });
    const { trace, tookMs } = read(await cluster.run('n1', traced));
    expect(tookMs).toBeLessThan(4);
    const late = trace?.steps.find(({ what }) => what === 'LATE');
    expect(`${late?.node} ${late?.note}`).toMatch(/^n1 no reply in \d\.\dms; hedging$/);
    expect(n1.metrics.value('kv_coordinator_hedges_total')).toBe(1);
    expect(n1.metrics.value('kv_coordinator_hedges_won_total')).toBe(1);
    await cluster.scheduler.advance(500);
    expect(n1.metrics.value('kv_coordinator_replica_late_seconds', { replica: 'n1' })).toBeCloseTo(
      0.5,
      1,
    );
    expect(read(await cluster.run('n1', traced)).trace?.steps[0]).toMatchObject({
      node: 'n1',
      what: 'ranks last',
    });
  });

  it.each(['n1', 'n2'])(
    'gets ever fewer trials, until it answers one in time: %s',
    async (name) => {
      const cluster = await measured();
      const node = cluster.node(name);
      slowDown(node, 10);
      await timed(cluster, get('k', 'all'));
      const times = await trialsOf(cluster, node, 3_500);
      const gaps = times.slice(1).map((atMs, i) => atMs - times[i]!);
      expect(gaps.map((gapMs) => 10 * Math.floor(gapMs / 10))).toEqual([
        40, 80, 160, 320, 640, 1_000, 1_000,
      ]);
      node.intercept = undefined;
      expect(await trialsOf(cluster, node, 2_500)).toHaveLength(1);
      expect(lateReplicas(cluster)).toBe(0);
    },
  );

  it('gets no trial while it owes a reply', async () => {
    const cluster = await measured();
    cluster.node('n2').intercept = () => true;
    await cluster.run('n1', get('k', 'all'), 5);
    const node = cluster.node('n2');
    expect(await trialsOf(cluster, node, 1_500)).toHaveLength(1);
  });

  it('includes one that fails', async () => {
    const cluster = await measured();
    const n1 = cluster.node('n1');
    n1.intercept = (_request, done) => {
      done({ kind: 'failed', code: 'KV_OVERLOADED', message: 'full' });
      return true;
    };
    for (let i = 0; i < 5; i++) await timed(cluster, get('k'));
    expect(n1.served).toHaveLength(1);
  });

  it('does not hold up a superseded write', async () => {
    const cluster = await measured();
    const newer = version(cluster.node('n1').process.wallMs() + 400);
    await cluster.plant('n3', 'k', { version: newer, value: 'a' });
    cluster.node('n2').intercept = () => true;
    expect(await timed(cluster, put('k', 'b'))).toBeLessThan(5);
  });

  it('does not hold up a read repair', async () => {
    const cluster = await measured();
    const n1 = cluster.node('n1');
    await cluster.plant('n2', 'q', { version: version(2_000), value: 'new' });
    n1.believes.set(cluster.node('n3').id, 'suspect');
    n1.intercept = ({ kind }) => kind === 'write';
    expect(await timed(cluster, get('q'))).toBeLessThan(5);
  });
});

describe('a coordinator that is no replica', () => {
  it('reads from its own data centre, even if another answered gossip sooner', async () => {
    const dcs = ['b', 'b', 'b', 'dc1', 'dc1', 'dc1', 'dc1'];
    const cluster = await TestCluster.start({ nodes: dcs.length, dcs });
    const owners = cluster.ownersOf('k');
    const outsider = cluster.node(
      cluster.nodes.find(({ name }) => !owners.includes(name))?.name ?? '',
    );
    written(await cluster.run(outsider.name, put('k', 'v', { level: 'all' })));
    for (const [at, { id, served }] of cluster.nodes.entries()) {
      served.length = 0;
      const link = outsider.links.get(id);
      if (link !== undefined) link.roundTripMs = () => (dcs[at] === 'b' ? 1 : 20);
    }
    read(await cluster.run(outsider.name, get('k', 'two')));
    expect(cluster.nodes.slice(0, 3).flatMap(({ served }) => served)).toEqual([]);
  });
});
