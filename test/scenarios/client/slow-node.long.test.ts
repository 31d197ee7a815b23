import { describe, expect, it } from 'vitest';
import { NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { pace, through, via } from '../../support/client/paced-load.js';
import {
  booted,
  DISK_MS,
  expectHedgesWithinBudget,
  expectQuickThroughRouters,
  expectRecoveryAfterOverload,
  pause,
  total,
  WARM_UP,
} from '../../support/client/slow-nodes.js';
import type { BootedCluster } from '../../support/cluster/booted-cluster.js';

const MODES = ['lww', 'serial', 'siblings'] as const;

interface Slowdown {
  readonly what: string;
  readonly load: { readonly perSecond: number; readonly forMs: number };
  readonly begin: (cluster: BootedCluster) => void;
  /** Whether n3 can still coordinate quickly. */
  readonly coordinates?: boolean;
}

const TROUBLES: readonly Slowdown[] = [
  {
    what: 'is paused for 1 s',
    load: { perSecond: 500, forMs: 1_200 },
    begin: (cluster) => pause(cluster, { atMs: 50, forMs: 1_000 }),
  },
  {
    what: 'is paused for 10 s',
    load: { perSecond: 60, forMs: 11_000 },
    begin: (cluster) => pause(cluster, { atMs: 50, forMs: 10_000 }),
  },
  {
    what: 'is paused for 30 ms in every 100',
    load: { perSecond: 500, forMs: 1_000 },
    begin: (cluster) => {
      for (let atMs = 0; atMs < 1_000; atMs += 100) pause(cluster, { atMs, forMs: 30 });
    },
  },
  {
    what: 'has a disk that takes 30 ms',
    load: { perSecond: 500, forMs: 1_500 },
    begin: (cluster) => (cluster.diskDelayMs = (name) => (name === 'n3' ? 30 : DISK_MS)),
    coordinates: true,
  },
];

describe.each(MODES)('in %s mode, p99 stays below 10 ms', (mode) => {
  it.each(TROUBLES)('at the coordinators while one node $what', async (slowdown) => {
    const cluster = await booted(mode);
    const names = slowdown.coordinates === true ? ['n1', 'n2', 'n3'] : ['n1', 'n2'];
    slowdown.begin(cluster);
    const operate = through(cluster, names, { namespace: NAMESPACE });
    const { errors, p99Ms } = await pace(cluster, slowdown.load, operate);
    expect(errors).toEqual([]);
    expect(p99Ms).toBeLessThan(10);
    expect(total(cluster, 'kv_coordinator_hedges_won_total')).toBeGreaterThan(0);
  });

  it.each(TROUBLES)('at a client while one node $what', async (slowdown) => {
    const cluster = await booted(mode);
    // A put of a sibling is never hedged, so it waits for a coordinator that pauses.
    const putEvery = mode === 'siblings' && slowdown.coordinates !== true ? Infinity : 5;
    const operate = via(cluster.client('c1').client, { namespace: NAMESPACE, putEvery });
    await pace(cluster, WARM_UP, operate);
    slowdown.begin(cluster);
    const { errors, p99Ms } = await pace(cluster, slowdown.load, operate);
    expect(errors).toEqual([]);
    expect(p99Ms).toBeLessThan(10);
  });
});

it.each(['n3', 'r1'])('through routers, p99 stays below 10 ms while %s pauses', (paused) =>
  expectQuickThroughRouters(paused),
);

describe('a write at quorum', () => {
  // As many bytes as 2,000 writes of 10 KB a second, so the link's queue fills within a second.
  // After two, the first writes have timed out and become hints.
  it.each([200, 3_000])('is not delayed or refused by a pause of %i ms', async (forMs) => {
    const cluster = await booted();
    pause(cluster, { forMs });
    const operate = through(cluster, ['n1'], { putEvery: 1, valueBytes: 500_000 });
    const { errors, maxMs } = await pace(cluster, { perSecond: 40, forMs: forMs + 500 }, operate);
    expect(errors).toEqual([]);
    expect(maxMs).toBeLessThan(3);
  });
});

describe('hedges', () => {
  it('are not sent in a calm cluster', async () => {
    const cluster = await booted();
    await pace(cluster, WARM_UP, through(cluster, ['n1', 'n2', 'n3']));
    expect(total(cluster, 'kv_coordinator_hedges_total')).toBe(0);
    expect(total(cluster, 'kv_coordinator_late_replicas')).toBe(0);
  });

  it('stay within budget when many replies are late', expectHedgesWithinBudget);

  it('let throughput recover within 5 s after an overload', expectRecoveryAfterOverload);
});
