import { describe, expect, it } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { NEW_CLUSTER_SETTINGS } from '../../../src/core/settings.js';
import type { Version } from '../../../src/core/version/version.js';
import { eachTurn } from '../../../src/host/turn.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { peerAddressOf } from '../../../src/sim/sim-machine.js';
import { assert } from '../../../src/stdx/assert.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';

const HOUR_MS = 3_600_000;
const TTL_MS = 600_000;
/** The skew bound: how far a timestamp may be from the true time. */
const BOUND_MS = 10_000;
const STEPS = [HOUR_MS, -HOUR_MS];
const INIT = { kind: 'init', clusterName: 'sim', settings: NEW_CLUSTER_SETTINGS } as const;

/** Returns the true time, from a clock that is never stepped. */
function rightMs(cluster: BootedCluster): number {
  return cluster.machine('witness').clock.wallMs();
}

/** Writes a key through a node and returns the version it assigned. */
async function stamp(cluster: BootedCluster, name: string, key = 'k'): Promise<Version> {
  const { version } = await cluster.execute(name, { kind: 'put', key, value: 'v' });
  assert(version !== undefined, 'an acknowledged write has a version');
  return version;
}

async function expectRightStamp(cluster: BootedCluster, name: string): Promise<void> {
  const { ms } = await stamp(cluster, name);
  expect(Math.abs(ms - rightMs(cluster))).toBeLessThan(BOUND_MS);
}

async function putWithTtl(cluster: BootedCluster): Promise<void> {
  await cluster.execute('n1', { kind: 'put', key: 'session', value: 'v', ttlMs: TTL_MS });
}

async function expectFound(cluster: BootedCluster, name: string): Promise<void> {
  const result = await cluster.execute(name, { kind: 'get', key: 'session' });
  expect(result).toMatchObject({ kind: 'read', found: true });
}

/**
 * Checks for two minutes that n1 and n3 find the value with the ten-minute TTL and issue correct
 * timestamps.
 */
async function expectOthersGoOn(cluster: BootedCluster): Promise<void> {
  for (let round = 0; round < 60; round++) {
    await cluster.scheduler.advance(2_000);
    for (const name of ['n1', 'n3']) {
      await expectFound(cluster, name);
      await expectRightStamp(cluster, name);
    }
  }
}

async function expectServes(cluster: BootedCluster, name: string): Promise<void> {
  await expectFound(cluster, name);
  await expectRightStamp(cluster, name);
}

async function expectRefuses(cluster: BootedCluster, name: string): Promise<void> {
  const failure = await cluster.failure(cluster.execute(name, { kind: 'get', key: 'session' }));
  expect(failure.code).toBe('KV_CLOCK_SKEW');
}

/** Reads from a node for a while without its peers. */
async function readAlone(cluster: BootedCluster, name: string): Promise<void> {
  for (let round = 0; round < 10; round++) {
    await cluster.scheduler.advance(500);
    await cluster.execute(name, { kind: 'get', key: 'session', level: 'one' });
  }
}

describe.each(STEPS)('one wrong clock (%d ms)', (stepMs) => {
  it('on a running node affects only that node until it is corrected', async () => {
    const cluster = await BootedCluster.of(3, 21);
    await putWithTtl(cluster);
    cluster.stepClock('n2', stepMs);
    await expectOthersGoOn(cluster);
    await expectRefuses(cluster, 'n2');
    cluster.stepClock('n2', -stepMs);
    await cluster.scheduler.advance(3_000);
    for (const name of ['n1', 'n2', 'n3']) await expectServes(cluster, name);
  });

  it('on a starting node affects only that node until it is corrected', async () => {
    const cluster = await BootedCluster.of(3, 22);
    await putWithTtl(cluster);
    cluster.kill('n2');
    cluster.stepClock('n2', stepMs);
    await cluster.start('n2');
    await expectRefuses(cluster, 'n2');
    await expectOthersGoOn(cluster);
    cluster.stepClock('n2', -stepMs);
    await cluster.scheduler.advance(3_000);
    for (const name of ['n1', 'n2', 'n3']) await expectServes(cluster, name);
  });

  it('has no lasting effect on any disk', async () => {
    const cluster = await BootedCluster.of(3, 23);
    await putWithTtl(cluster);
    cluster.stepClock('n2', stepMs);
    await expectOthersGoOn(cluster);
    for (const name of ['n1', 'n2', 'n3']) cluster.kill(name);
    cluster.stepClock('n2', -stepMs);
    for (const name of ['n1', 'n2', 'n3']) cluster.launch(name);
    await cluster.until(() => cluster.isSettled(3));
    for (const name of ['n1', 'n2', 'n3']) await expectServes(cluster, name);
  });

  it('is harmless if its node starts a second before the others', async () => {
    const cluster = await BootedCluster.of(3, 24);
    await putWithTtl(cluster);
    for (const name of ['n1', 'n2', 'n3']) cluster.kill(name);
    cluster.stepClock('n2', stepMs);
    cluster.launch('n2');
    await cluster.scheduler.advance(1_000);
    for (const name of ['n1', 'n3']) cluster.launch(name);
    await cluster.until(() => cluster.isSettled(3));
    await expectOthersGoOn(cluster);
    await expectRefuses(cluster, 'n2');
  });

  it('is harmless if its node starts and serves alone before the others return', async () => {
    const cluster = await BootedCluster.of(3, 31);
    await putWithTtl(cluster);
    for (const name of ['n1', 'n2', 'n3']) cluster.kill(name);
    cluster.stepClock('n2', stepMs);
    await cluster.start('n2');
    await readAlone(cluster, 'n2');
    for (const name of ['n1', 'n3']) cluster.launch(name);
    await cluster.until(() => cluster.isSettled(3));
    await expectOthersGoOn(cluster);
    await expectRefuses(cluster, 'n2');
  });

  it('is harmless if it is stepped while its node runs alone', async () => {
    const cluster = await BootedCluster.of(3, 32);
    await putWithTtl(cluster);
    for (const name of ['n1', 'n2', 'n3']) cluster.kill(name);
    await cluster.start('n2');
    cluster.stepClock('n2', stepMs);
    await readAlone(cluster, 'n2');
    for (const name of ['n1', 'n3']) cluster.launch(name);
    await cluster.until(() => ['n1', 'n3'].every((name) => cluster.find(name)?.isUp() === true));
    // Read immediately, while n2 may not have compared its clock yet.
    for (const name of ['n1', 'n3']) await expectFound(cluster, name);
    await cluster.until(() => cluster.isSettled(3));
    await expectOthersGoOn(cluster);
    await expectRefuses(cluster, 'n2');
  });

  it('is harmless on a joining node', async () => {
    const cluster = new BootedCluster(new Scheduler(eachTurn), 25);
    cluster.stepClock('n2', stepMs);
    await cluster.boot(3);
    await putWithTtl(cluster);
    await expectOthersGoOn(cluster);
    await expectRefuses(cluster, 'n2');
  });

  it('stops both nodes of a two-node cluster from serving, with no lasting effect', async () => {
    const cluster = await BootedCluster.of(2, 30);
    await putWithTtl(cluster);
    cluster.stepClock('n2', stepMs);
    await cluster.scheduler.advance(60_000);
    for (const name of ['n1', 'n2']) await expectRefuses(cluster, name);
    for (const name of ['n1', 'n2']) cluster.kill(name);
    cluster.stepClock('n2', -stepMs);
    for (const name of ['n1', 'n2']) cluster.launch(name);
    await cluster.until(() => cluster.isSettled(2));
    for (const name of ['n1', 'n2']) await expectServes(cluster, name);
  });

  it('is harmless on the first node once two others have joined', async () => {
    const cluster = new BootedCluster(new Scheduler(eachTurn), 26);
    cluster.stepClock('n2', stepMs);
    const first = await cluster.start('n2', INIT);
    const join = {
      kind: 'join',
      clusterId: first.node.clusterId(),
      seeds: [peerAddressOf('n2')],
    } as const;
    for (const name of ['n1', 'n3']) await cluster.start(name, join);
    await cluster.until(() => cluster.isSettled(3));
    // The first two nodes disagree, so wait until each has read the third clock.
    await cluster.scheduler.advance(3_000);
    await putWithTtl(cluster);
    await expectOthersGoOn(cluster);
    cluster.kill('n2');
    cluster.stepClock('n2', -stepMs);
    await cluster.start('n2');
    for (const name of ['n1', 'n2', 'n3']) await expectServes(cluster, name);
  });
});

describe('a node that starts', () => {
  it('reports a pending clock comparison until a third node breaks the tie', async () => {
    const cluster = await BootedCluster.of(3, 27);
    for (const name of ['n1', 'n3']) cluster.kill(name);
    cluster.stepClock('n1', HOUR_MS);
    cluster.launch('n1');
    await cluster.scheduler.advance(1_000);
    const status = await cluster.run(cluster.at('n2').node.admin.status());
    const { report } = status.nodes.find(({ name }) => name === 'n1') ?? {};
    expect(report?.notReadyReason).toContain('a clock comparison with its peers');
    await cluster.start('n3');
    await cluster.until(() => cluster.isSettled(3));
    await expectRefuses(cluster, 'n1');
    for (const name of ['n2', 'n3']) await expectRightStamp(cluster, name);
  });

  it('alone expires values but issues no timestamps until it has compared clocks with a peer', async () => {
    const cluster = await BootedCluster.of(3, 33);
    await cluster.execute('n1', { kind: 'put', key: 'short', value: 'v', ttlMs: 6_000 });
    for (const name of ['n1', 'n2', 'n3']) cluster.kill(name);
    await cluster.start('n1');
    const read = { kind: 'get', key: 'short', level: 'one' } as const;
    expect(await cluster.execute('n1', read)).toMatchObject({ found: true });
    await cluster.scheduler.advance(4_000);
    expect(await cluster.execute('n1', read)).toMatchObject({ found: false });
    const put = { kind: 'put', key: 'k', value: 'v', level: 'one' } as const;
    const failure = await cluster.failure(cluster.execute('n1', put));
    expect(failure).toMatchObject({ code: 'KV_NOT_READY', outcome: 'not_applied' });
    expect(failure.message).toContain('has not been compared with its peers');
    await cluster.start('n2');
    // Allow for a gossip round and for raising the timestamp ceiling.
    await cluster.scheduler.advance(3_000);
    for (const name of ['n1', 'n2']) await expectRightStamp(cluster, name);
  });

  it('alone keeps its hints even if its clock is ahead by more than the hint window', async () => {
    const cluster = await BootedCluster.of(4, 34);
    await stamp(cluster, 'n1');
    const key = cluster.keyWhere('n1', (replicas) => !replicas.includes('n2'));
    const others = ['n1', 'n3', 'n4'];
    for (const name of others) cluster.kill(name);
    await cluster.until(() => others.every((name) => cluster.sees('n2', name) === 'down'));
    await cluster.execute('n2', { kind: 'put', key, value: 'only here', level: 'any' });
    cluster.kill('n2');
    cluster.stepClock('n2', NEW_CLUSTER_SETTINGS.hintWindowMs + HOUR_MS);
    await cluster.start('n2');
    await cluster.scheduler.advance(30_000);
    for (const name of others) cluster.launch(name);
    await cluster.until(() => cluster.isSettled(4));
    await cluster.until(() => cluster.at('n2').metrics.value('kv_node_hints') === 0);
    expect(await cluster.execute('n1', { kind: 'get', key })).toMatchObject({ found: true });
  });

  it('alone serves after three seconds', async () => {
    const cluster = await BootedCluster.of(3, 28);
    for (const name of ['n1', 'n2', 'n3']) cluster.kill(name);
    const startMs = cluster.scheduler.nowMs();
    await cluster.start('n1');
    const tookMs = cluster.scheduler.nowMs() - startMs;
    expect(tookMs).toBeGreaterThanOrEqual(LIMITS.clockCompareMs);
    expect(tookMs).toBeLessThan(LIMITS.clockCompareMs + 500);
    const result = await cluster.execute('n1', { kind: 'get', key: 'k', level: 'one' });
    expect(result).toMatchObject({ kind: 'read', found: false });
  });

  it('with its peers up serves within milliseconds', async () => {
    const cluster = await BootedCluster.of(3, 29);
    cluster.kill('n1');
    const startMs = cluster.scheduler.nowMs();
    await cluster.start('n1');
    expect(cluster.scheduler.nowMs() - startMs).toBeLessThan(20);
  });
});
