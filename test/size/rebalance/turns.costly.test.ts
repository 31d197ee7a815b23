import { expect, it, onTestFinished } from 'vitest';
import { applied, largeCluster } from '../../../bench/size/large-cluster.js';
import { largestTurns } from '../../../bench/size/ring-turns.js';
import { StatusCluster } from '../../../bench/size/status-cluster.js';
import { RingCopy, type RingCopyParts } from '../../../src/client/cluster/ring-copy.js';
import { servingView } from '../../../src/core/metadata/cluster-view.js';
import { Placement } from '../../../src/core/ring/placement.js';
import { Ring } from '../../../src/core/ring/ring.js';
import type { Clock } from '../../../src/env/clock.js';
import { inForeground } from '../../../src/pacing/incremental.js';
import { allSteps } from '../../../src/stdx/steps.js';
import { STILL_CLOCK } from '../../support/ring/still-clock.js';

it('no turn of a ring change reads more than a fraction of the 38,400 ranges', async () => {
  let reads = 0;
  for (const [prototype, name] of [
    [Ring.prototype, 'tokenAt'],
    [Ring.prototype, 'ownerAt'],
    [Placement.prototype, 'replicaSetAt'],
  ] as const) {
    const read = Reflect.get(prototype, name) as (at: number) => unknown;
    Reflect.set(prototype, name, function (this: unknown, at: number) {
      reads += 1;
      return read.call(this, at);
    });
    onTestFinished(() => void Reflect.set(prototype, name, read));
  }
  // Work is the only thing that takes time: a microsecond for each read.
  const clock: Clock = { ...STILL_CLOCK, monotonicMs: () => reads / 1_000 };
  const rows = await largestTurns({ members: 300, dcs: 2 }, clock, () => reads);
  expect(reads).toBeGreaterThan(1_000_000);
  expect(rows.filter(({ largest }) => largest > 10_000)).toEqual([]);
});

it('the epoch that begins a plan does not wait for the planned ring', () => {
  const state = largeCluster(30);
  const before = allSteps(servingView(state));
  const { nodeId } = state.members[9]!;
  const begun = applied(
    state,
    { kind: 'stage-leave', nodeId, isDead: false },
    { kind: 'begin-plan' },
  );
  expect([...servingView(begun, before)]).toEqual([]);
});

it('a client keeps a newer ring that overtakes the one that it is still building', async () => {
  const older = new StatusCluster({ members: 300 }, STILL_CLOCK).admin.describe();
  const views = [older, { ...older, epoch: older.epoch + 1, nodes: older.nodes.slice(0, 3) }];
  const clock = { ...STILL_CLOCK, monotonicMs: () => (2 - views.length) * 60_000 };
  const taken: number[] = [];
  const copy = new RingCopy({
    routesByToken: true,
    endpoints: 1,
    clock,
    fetch: () => Promise.resolve({ by: { endpoint: {} }, view: views.shift() }),
    taken: ({ epoch }: { epoch: number }) => taken.push(epoch),
  } as unknown as RingCopyParts);
  copy.renew();
  copy.renew();
  // Computations take turns, so a longer one ends after both refreshes.
  await inForeground(clock, servingView(largeCluster(600)));
  expect(taken).toEqual([older.epoch + 1]);
});
