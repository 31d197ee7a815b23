import { describe, expect, it } from 'vitest';
import type { LatencyQuery } from '../../../src/core/latency/latency-views.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';

/** Three nodes with a probe. The test keeps the system's accounts of n2. */
async function measuredCluster() {
  const none = { cpuMs: 0, waitMs: 0, throttledMs: 0, stolenMs: 0 };
  const accounts = { ...none, reads: 0 };
  const cluster = await BootedCluster.of(3, 1, (one) => {
    one.observer = {
      up: () => undefined,
      failed: () => undefined,
      launched: ({ machine }, env) => {
        const read = () => {
          accounts.reads++;
          const own = machine.name === 'n2' ? accounts : none;
          return { ...own, cpuMs: own.cpuMs + env.clock.monotonicMs() / 50 };
        };
        return {
          ...env,
          probe: { thread: read, withheld: read, onCollection: () => () => undefined },
        };
      },
    };
  });
  const { node } = cluster.at('n1');
  return {
    cluster,
    accounts,
    node,
    /** Writes about eight times a second through n1. */
    load: async (seconds: number, between = () => cluster.scheduler.advance(120)) => {
      for (let i = 0; i < 8 * seconds; i++) {
        await cluster.execute('n1', { kind: 'put', key: `k${i}`, value: 'v' });
        await between();
      }
    },
    finding: async (query: LatencyQuery = {}) =>
      (await cluster.run(node.latency.view(query))).findings[0],
    status: () => cluster.run(node.admin.status()),
  };
}

describe('the latency of whole nodes', () => {
  it('names slow disks, alerts while they last, and remembers them', async () => {
    const { cluster, node, load, finding, status } = await measuredCluster();
    await load(3);
    expect(await finding()).toMatchObject({ cause: 'outside' });

    cluster.diskDelayMs = (name) => (name === 'n2' ? 40 : 0);
    await load(12);
    expect(await finding()).toMatchObject({ cause: 'slow-disk', nodes: ['n2'], ongoing: true });
    expect((await status()).alerts).toEqual([]);
    await load(14);
    expect(await status()).toMatchObject({
      health: 'HEALTHY',
      alerts: [{ code: 'KV_NODE_SLOW', node: 'n2' }],
    });

    cluster.diskDelayMs = (name) => (name === 'n1' ? 0 : 40);
    await load(25, () => cluster.scheduler.advance(1));
    expect((await finding())?.nodes).toEqual(['n2', 'n3']);
    const { health, alerts } = await status();
    expect([health, alerts.at(-1)?.code]).toEqual(['HEALTHY', 'KV_LATENCY_HIGH']);

    await cluster.scheduler.advance(90_000);
    expect((await status()).alerts).toEqual([]);
    const events = node.admin
      .events({ limit: 50 })
      .filter(({ message }) => /slow|p99/.test(message));
    expect(events.map(({ severity }) => severity).sort()).toEqual(['info', 'info', 'warn', 'warn']);
    expect(await finding()).toMatchObject({ cause: 'no-requests' });
    expect(await finding({ sinceMs: 3_600_000 })).toMatchObject({
      cause: 'slow-disk',
      ongoing: false,
    });
  });

  it.each([
    ['paused', []],
    ['thread-full', ['cpuMs']],
    ['cpu-shortage', ['waitMs']],
    ['cpu-quota', ['throttledMs']],
    ['cpu-quota', ['throttledMs', 'waitMs']],
    ['cpu-steal', ['stolenMs']],
  ] as const)('says %s if the system books the stalls as %j', async (cause, booked) => {
    const { cluster, accounts, load, finding } = await measuredCluster();
    const { process } = cluster.at('n2');
    await load(6, async () => {
      process.pause();
      await cluster.scheduler.advance(70);
      for (const name of booked) accounts[name] += 70;
      process.resume();
      await cluster.scheduler.advance(50);
    });
    expect(await finding()).toMatchObject({ cause, nodes: ['n2'] });
  });

  it('neither watches nor blames an idle node that sleeps', async () => {
    const { cluster, accounts, load, finding, status } = await measuredCluster();
    await load(1);
    await cluster.scheduler.advance(5_000);
    accounts.reads = 0;
    const { process } = cluster.at('n2');
    for (let i = 0; i < 40; i++) {
      process.pause();
      await cluster.scheduler.advance(400);
      process.resume();
      await cluster.scheduler.advance(400);
    }
    expect(accounts.reads).toBe(0);
    expect((await status()).alerts).toEqual([]);
    expect(await finding()).toMatchObject({ cause: 'outside' });
  });
});
