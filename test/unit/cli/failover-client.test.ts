import { describe, expect, it } from 'vitest';
import { DashboardSource } from '../../../src/cli/cluster/dashboard-source.js';
import { FailoverClient } from '../../../src/cli/failover-client.js';
import type { Endpoint } from '../../../src/client/transport.js';
import type { WatchTick } from '../../../src/core/views/event-views.js';
import { eachTurn } from '../../../src/host/turn.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { SimCluster } from '../../../src/sim/sim-cluster.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';

const MINUTE_MS = 60_000;
const endpoint = (host: string): Endpoint => ({ host, port: 7400 });

async function threeNodes(seed: number) {
  const scheduler = new Scheduler(eachTurn);
  const cluster = new SimCluster(scheduler, seed);
  await cluster.boot(3);
  let clients = 0;
  const connect = (endpoints: readonly Endpoint[]) =>
    cluster.client(`c${++clients}`, { endpoints, routing: 'any', failFast: true }).client;
  return {
    cluster,
    scheduler,
    connect,
    count: () => clients,
    settle: <T>(promise: Promise<T>) => scheduler.settle(promise, MINUTE_MS),
  };
}

describe('a client that polls the status', () => {
  it('switches to a discovered node when its endpoint is killed', async () => {
    const { cluster, connect, settle } = await threeNodes(11);
    const client = new FailoverClient([endpoint('n1')], async (endpoints) => connect(endpoints));

    expect((await settle(client.status())).viewedFrom).toBe('n1');
    cluster.kill('n1');
    await expect(settle(client.status())).rejects.toMatchObject({ code: 'KV_UNREACHABLE' });
    expect((await settle(client.status())).viewedFrom).not.toBe('n1');
    client.close();
  });
});

describe('the dashboard source', () => {
  const interval = { intervalMs: 1000 };

  it('returns the view of the requested node', async () => {
    const { connect, settle } = await threeNodes(12);
    const source = new DashboardSource([endpoint('n1')], connect);
    const node = { name: 'n3', address: 'n3:7400' };
    const controller = new AbortController();
    const ticks = source.watch({ node, ...interval }, controller.signal)[Symbol.asyncIterator]();

    const first = await settle(ticks.next());
    // The stream has not ended, so the value is a tick.
    expect((first.value as WatchTick).status.viewedFrom).toBe('n3');
    controller.abort();
    expect(await settle(ticks.next())).toMatchObject({ done: true });
    expect((await settle(source.owners(utf8Encode('k'), node))).viewedFrom).toBe('n3');
    source.close();
  });

  it('finds a live endpoint and leaves failover to the dashboard', async () => {
    const { cluster, connect, settle } = await threeNodes(13);
    cluster.kill('n1');
    const endpoints = [endpoint('n1'), endpoint('n2'), endpoint('n3')];
    const source = new DashboardSource(endpoints, connect);
    const ticks = source
      .watch({ node: undefined, ...interval }, new AbortController().signal)
      [Symbol.asyncIterator]();

    expect(await settle(ticks.next())).toMatchObject({ value: { status: { viewedFrom: 'n2' } } });
    cluster.kill('n2');
    await expect(settle(untilItThrows(ticks))).rejects.toMatchObject({ code: 'KV_UNREACHABLE' });
    source.close();
  });

  it('reports why each endpoint failed', async () => {
    const { cluster, connect, settle } = await threeNodes(14);
    cluster.kill('n1');
    cluster.kill('n2');
    const source = new DashboardSource([endpoint('n1'), endpoint('n2')], connect);
    const ticks = source.watch({ node: undefined, ...interval }, new AbortController().signal);

    await expect(settle(untilItThrows(ticks[Symbol.asyncIterator]()))).rejects.toMatchObject({
      code: 'KV_UNREACHABLE',
      message: expect.stringMatching(/.+; .+/) as string,
    });
  });

  it('eventually tries every endpoint, even if the dashboard times out on silent ones', async () => {
    const { cluster, connect, scheduler } = await threeNodes(19);
    for (const name of ['n1', 'n2']) cluster.at(name).process.pause();
    const endpoints = [endpoint('n1'), endpoint('n2'), endpoint('n3')];
    const source = new DashboardSource(endpoints, connect);
    const viewed: string[] = [];

    for (let round = 0; round < 2; round++) {
      const givingUp = new AbortController();
      const ticks = source.watch({ node: undefined, ...interval }, givingUp.signal);
      void firstOf(ticks).then((tick) => {
        if (tick !== undefined) viewed.push(tick.status.viewedFrom);
      });
      // Shorter than two connection timeouts of 2 s.
      await scheduler.advance(3_900);
      givingUp.abort();
    }
    expect(viewed).toEqual(['n3']);
    source.close();
  });

  it('reuses one connection per node', async () => {
    const { connect, count, settle } = await threeNodes(15);
    const source = new DashboardSource([endpoint('n1')], connect);
    for (let i = 0; i < 3; i++) await settle(source.events(10, undefined));

    expect(count()).toBe(1);
    source.close();
  });

  it('sends plan and repair requests to the requested node', async () => {
    const { connect, settle } = await threeNodes(17);
    const source = new DashboardSource([endpoint('n1')], connect);
    const node = { name: 'n3', address: 'n3:7400' };

    expect(await settle(source.topology(node))).toMatchObject({
      ...{ viewedFrom: 'n3', plan: undefined },
    });
    expect((await settle(source.topology(undefined))).viewedFrom).toBe('n1');
    await expect(
      settle(source.changePlan({ action: 'cancel', plan: 99 }, node)),
    ).rejects.toMatchObject({ code: 'KV_EPOCH_CHANGED' });
    expect(await settle(source.jobs(node))).toMatchObject({ repairs: [], others: [] });
    expect(await settle(source.cancelJob({ job: 'r-0001', kind: 'repair' }, node))).toBeUndefined();
    source.close();
  });

  it('lists and cancels a compaction', async () => {
    const { cluster, connect, settle } = await threeNodes(19);
    const source = new DashboardSource([endpoint('n1')], connect);
    const [node, id] = [
      { name: 'n3', address: 'n3:7400' },
      { job: 'compact-n3', kind: 'compact' } as const,
    ];
    cluster.diskDelayMs = (_, step) => (step === 'sync' ? 500 : 0);
    cluster.at('n3').node.admin.upkeep.job({ kind: 'compact', action: 'start', range: undefined });

    await settle(source.cancelJob(id, node));
    await cluster.scheduler.advance(MINUTE_MS);
    expect((await settle(source.jobs(node))).others).toMatchObject([{ ...id, state: 'cancelled' }]);
    source.close();
  });

  it('rejects jobs from a different node at the same address', async () => {
    const { connect, settle } = await threeNodes(18);
    const source = new DashboardSource([endpoint('n1')], connect);

    await expect(settle(source.jobs({ name: 'n2', address: 'n3:7400' }))).rejects.toMatchObject({
      code: 'KV_UNREACHABLE',
      message: 'n3 now has the address n3:7400',
    });
    source.close();
  });

  it('fails for a node with an invalid address', async () => {
    const { connect } = await threeNodes(16);
    const source = new DashboardSource([endpoint('n1')], connect);

    await expect(source.events(10, { name: 'n9', address: '?' })).rejects.toMatchObject({
      code: 'KV_UNREACHABLE',
    });
  });
});

async function untilItThrows(ticks: AsyncIterator<WatchTick>): Promise<void> {
  while ((await ticks.next()).done !== true);
}

async function firstOf(ticks: AsyncIterable<WatchTick>): Promise<WatchTick | undefined> {
  for await (const tick of ticks) return tick;
  return undefined;
}
