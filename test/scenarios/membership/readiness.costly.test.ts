import { expect, it } from 'vitest';
import { GOSSIP_LIMITS } from '../../../src/core/gossip-limits.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { faultyLinks } from '../../support/cluster/link-faults.js';
import { defined } from '../../support/defined.js';

const NAMES = ['n1', 'n2', 'n3'];

async function startMs(cluster: BootedCluster, name: string): Promise<number> {
  const beganMs = cluster.scheduler.nowMs();
  await cluster.start(name);
  return cluster.scheduler.nowMs() - beganMs;
}

it.each(['stop', 'crash'])(
  'every peer uses a node as soon as it is ready after a %s',
  async (how) => {
    const cluster = await BootedCluster.of(3);
    for (const name of NAMES) {
      if (how === 'stop') await cluster.run(cluster.drain(name));
      else cluster.kill(name);
      await cluster.scheduler.advance(15_000);
      expect(await startMs(cluster, name)).toBeLessThan(100);
      expect(cluster.isSettled(3)).toBe(true);
      for (const key of NAMES) await cluster.execute(key, { kind: 'put', key, level: 'all' });
    }
  },
);

it('a peer that started alone uses a node that it has never seen', async () => {
  const cluster = await BootedCluster.of(3);
  for (const name of NAMES) cluster.kill(name);
  await cluster.start('n1');
  await cluster.until(() => cluster.sees('n1', 'n2') === 'down');
  expect(await startMs(cluster, 'n2')).toBeLessThan(100);
  await cluster.execute('n1', { kind: 'get', key: 'k' });
});

it('a node is not ready while a live peer cannot dial it, but only for a bounded time', async () => {
  let isBlocked = false;
  const blocked = faultyLinks((link) => ({
    control: (request, ms) =>
      isBlocked && request.kind === 'probe-for'
        ? Promise.resolve({ kind: 'probed', alive: false })
        : link.control(request, ms),
  }));
  const cluster = await BootedCluster.of(3, 1, blocked);
  cluster.kill('n2');
  isBlocked = true;
  const run = cluster.launch('n2');
  await cluster.scheduler.advance(1_000);
  const { alerts } = await cluster.run(cluster.at('n1').node.admin.status());
  expect(alerts).toMatchObject([{ code: 'KV_NOT_READY', node: 'n2' }]);
  await cluster.until(() => run.isUp(), GOSSIP_LIMITS.announceStartMs);
});

it('the cluster is not healthy while a peer counts a node as down', async () => {
  const cluster = await BootedCluster.of(
    3,
    1,
    faultyLinks((link) => ({
      meta: async (request, ms) => {
        const reply = await link.meta(request, ms);
        if (reply.kind !== 'report' || reply.report.name !== 'n3') return reply;
        const sightings = reply.report.sightings.map((one) =>
          one.name === 'n1' ? { ...one, liveness: 'down' as const } : one,
        );
        return { ...reply, report: { ...reply.report, sightings } };
      },
    })),
  );
  await cluster.untilVotersChosen();
  expect(await cluster.run(cluster.at('n1').node.admin.status())).toMatchObject({
    health: 'DEGRADED',
    alerts: [{ code: 'KV_NODE_SUSPECT', node: 'n1' }],
  });
});

it('a node that recovers lost data holds the disruption budget until it is done', async () => {
  const cluster = await BootedCluster.of(3);
  await cluster.execute('n1', { kind: 'put', key: 'k' });
  cluster.kill('n2');
  cluster.acceptingRollback.add('n2');
  cluster.acceptingLoss.add('n2');
  const { node } = await cluster.start('n2');
  expect(node.awaitedData()).toContain('recovering');
  expect(node.readiness.refusesClients()).toBeUndefined();
  await cluster.until(() => node.awaitedData() === undefined);
});

it('a node that warms up serves clients, but holds the disruption budget', async () => {
  const cluster = await BootedCluster.of(3);
  await cluster.untilVotersChosen();
  const { signal } = new AbortController();
  cluster.kill('n2');
  const { node } = await cluster.start('n2');
  expect(node.warmUp(20_000, signal), 'without clients').toBeUndefined();
  await cluster.execute('n1', { kind: 'put', key: 'k', level: 'all' });
  expect(node.warmUp(0, signal), 'when it is turned off').toBeUndefined();
  const warmUp = defined(node.warmUp(20_000, signal));
  expect(node.awaitedData()).toContain('warming up');
  await cluster.execute('n2', { kind: 'get', key: 'k', level: 'all' });
  expect(await cluster.run(node.admin.status())).toMatchObject({
    health: 'HEALTHY',
    nodes: [{}, { report: { ready: true, warmingUp: true } }, {}],
  });
  await cluster.run(warmUp);
  expect(node.awaitedData()).toBeUndefined();
});

it('only the node that is cut off reports missing peers, until it reaches them again', async () => {
  const cluster = await BootedCluster.of(3);
  const reasons = () => NAMES.map((name) => cluster.at(name).node.missingPeers());
  cluster.isolate('n2');
  await cluster.until(() => reasons()[1] !== undefined, 6_000);
  await cluster.until(() => cluster.sees('n1', 'n2') === 'down');
  expect(reasons()).toEqual([undefined, expect.stringContaining('1 of the 3 nodes'), undefined]);
  expect(cluster.at('n2').node.readiness.refusesClients()).toBeUndefined();

  cluster.network.healAll();
  await cluster.until(() => reasons()[1] === undefined);
});

it('two survivors find each other soon after a partition, although most peers are dead', async () => {
  const cluster = await BootedCluster.of(5);
  for (const name of ['n1', 'n2', 'n3']) cluster.kill(name);
  const see = (state: string) => () =>
    cluster.sees('n4', 'n5') === state && cluster.sees('n5', 'n4') === state;
  const tookMs: number[] = [];
  for (let round = 0; round < 12; round++) {
    cluster.isolate('n5');
    await cluster.until(see('down'));
    await cluster.scheduler.advance(5_000 + 170 * round);
    cluster.network.healAll();
    const healedMs = cluster.scheduler.nowMs();
    await cluster.until(see('up'));
    tookMs.push(cluster.scheduler.nowMs() - healedMs);
  }

  // A call must succeed if it has a quorum for three quarters of its 5 s.
  expect(Math.max(...tookMs), tookMs.join()).toBeLessThan(3_500);
});
