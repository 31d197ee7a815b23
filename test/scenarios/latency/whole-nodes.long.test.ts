import { describe, expect, it } from 'vitest';
import { expected } from '../../../src/core/errors.js';
import type { LatencyQuery } from '../../../src/core/latency/latency-views.js';
import type { ClientRequest } from '../../../src/core/operations.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { get } from '../../support/coordinator/requests.js';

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
    /** Sends 50 gets a second through n1, and waits for none of them. */
    reads: async (seconds: number, more: Partial<ClientRequest> = {}) => {
      for (let i = 0; i < 50 * seconds; i++) {
        node.execute(
          { ...get(`k${i}`, 'quorum'), ...more } as ClientRequest,
          2_000,
          () => undefined,
        );
        await cluster.scheduler.advance(20);
      }
    },
    freeze: async (name: string, ms: number) => {
      const { process } = cluster.at(name);
      process.pause();
      await cluster.scheduler.advance(ms);
      process.resume();
    },
    view: (query: LatencyQuery = {}) => cluster.run(node.latency.view(query)),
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
    await load(3);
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

  it('says when there are too few requests, and blames no disk for them', async () => {
    const { cluster, view } = await measuredCluster();
    cluster.diskDelayMs = (name) => (name === 'n1' ? 19 : 29);
    for (const key of ['a', 'b', 'c']) await cluster.execute('n1', { kind: 'put', key });
    expect((await view()).findings).toMatchObject([{ cause: 'few-requests', nodes: [] }]);
  });

  it.each([250, 700])(
    'names a hidden disk that delays every tenth sync, with a write every %i ms',
    async (ms) => {
      const { cluster, load, view } = await measuredCluster();
      let syncs = 0;
      cluster.diskDelayMs = (name) => (name === 'n3' && ++syncs % 10 === 0 ? 150 : 0);
      await load(10, () => cluster.scheduler.advance(ms));
      const { findings, writeP99Ms, targetMs } = await view();
      expect(writeP99Ms).toBeLessThan(targetMs);
      expect(findings).toMatchObject([{ cause: 'slow-disk', nodes: ['n3'], ongoing: true }]);
    },
  );

  it('names a node that stood still once, although the quorums hide it', async () => {
    const { load, freeze, view } = await measuredCluster();
    await load(12);
    await freeze('n3', 400);
    await load(12);
    expect((await view()).findings).toMatchObject([
      { cause: 'paused', nodes: ['n3'], ongoing: false },
    ]);
  });

  it.each([
    [900_000, 700],
    [900_000, 331],
    [60_000, 700],
  ])('shows a freeze in the last %i ms beside a later stall of %i ms', async (sinceMs, ms) => {
    const { load, freeze, finding } = await measuredCluster();
    await load(3);
    await freeze('n2', 6_000);
    await load(30);
    await freeze('n2', ms);
    await load(1);
    const first = await finding({ sinceMs });
    expect(first).toMatchObject({ cause: 'paused', nodes: ['n2'], ongoing: true });
    expect(first?.message).toMatch(/ ago, .*\b(5\.9|6\.\d)s/);
  });

  it('ranks the incidents of a long time by their delay', async () => {
    const { cluster, load, freeze, view } = await measuredCluster();
    await load(3);
    await freeze('n2', 1_500);
    await load(20);
    await freeze('n3', 6_000);
    await load(20);
    cluster.diskDelayMs = (name) => (name === 'n2' ? 40 : 0);
    await load(12);
    expect((await view({ sinceMs: 900_000 })).findings).toMatchObject([
      { cause: 'paused', nodes: ['n3'] },
      { cause: 'paused', nodes: ['n2'] },
      { cause: 'slow-disk', nodes: ['n2'], ongoing: true },
    ]);
    expect((await view()).findings[0]).toMatchObject({ cause: 'slow-disk' });
  });

  it('names a frozen node that counts as down, and not the node that holds its hints', async () => {
    const { cluster, load, view } = await measuredCluster();
    await load(3);
    // The replay of its hints has begun when it freezes.
    cluster.kill('n2');
    await load(10);
    await cluster.start('n2');
    cluster.diskDelayMs = (name) => (name === 'n2' ? 1_500 : 0);
    await load(2);
    cluster.at('n2').process.pause();
    await load(8);
    expect(cluster.sees('n1', 'n2')).toBe('down');
    const { findings, nodes } = await view();
    for (const { figures } of nodes) expect(figures?.backgroundShare ?? 0).toBeLessThan(0.02);
    expect(findings).toMatchObject([{ cause: 'down', nodes: ['n2'] }]);
  });
});

describe('failed attempts', () => {
  it('come first, are no traffic, and stay in the history', async () => {
    const { cluster, load, reads, view, status } = await measuredCluster();
    await load(3);
    for (const name of ['n2', 'n3']) cluster.kill(name);
    await cluster.scheduler.advance(15_000);
    await reads(12);
    const failures = { code: 'KV_UNAVAILABLE', share: 1, nodes: ['n1'] };
    const during = await view({ sinceMs: 10_000 });
    expect(during).toMatchObject({ failures, nodes: [{ figures: { reads: 0 } }, {}, {}] });
    expect(during.findings).toMatchObject([
      { cause: 'failures', ongoing: true },
      { cause: 'down' },
    ]);
    expect(during.findings[0]?.nodes.toSorted()).toEqual(['n2', 'n3']);
    const now = await status();
    expect(now).toMatchObject({ failures, reads: { perSecond: 0 } });
    for (const one of [during, now]) expect(one.failures?.perSecond).toBeCloseTo(50, -1);

    for (const name of ['n2', 'n3']) await cluster.start(name);
    await cluster.scheduler.advance(70_000);
    await load(3);
    expect((await status()).failures).toBeUndefined();
    expect((await view()).failures).toBeUndefined();
    const later = await view({ sinceMs: 900_000 });
    expect(later.failures).toMatchObject({
      count: 600,
      share: expect.closeTo(600 / 648) as number,
    });
    expect(later.findings[0]).toMatchObject({ cause: 'failures', ongoing: false });
  });

  it('include timeouts, which also stay in the percentiles', async () => {
    const { cluster, load, reads, view } = await measuredCluster();
    await load(1);
    for (const name of ['n2', 'n3']) cluster.at(name).process.pause();
    await reads(3);
    const { failures, findings, readP99Ms } = await view();
    expect(failures?.code).toBe('KV_READ_TIMEOUT');
    expect(findings[0]?.nodes.toSorted()).toEqual(['n2', 'n3']);
    expect(readP99Ms).toBeGreaterThan(1_000);
  });

  it('are told apart from rejections, which count only if they are many', async () => {
    const { cluster, load, reads, view, status } = await measuredCluster();
    await load(3);
    await cluster.execute('n1', { kind: 'get', key: 'k', namespace: 'none' }).catch(expected);
    expect((await view()).findings).toMatchObject([{ cause: 'outside' }]);
    await reads(2, { namespace: 'none' });
    const rejections = { code: 'KV_NAMESPACE_UNKNOWN', count: 101 };
    expect(await view()).toMatchObject({ rejections, findings: [{ cause: 'rejections' }] });
    expect(await status()).toMatchObject({ rejections, failures: undefined });
  });
});
