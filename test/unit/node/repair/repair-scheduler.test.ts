import { expect, it } from 'vitest';
import { freshProgress } from '../../../../src/node/repair/repair-progress.js';
import {
  RepairScheduler,
  type RepairSchedulerParts,
} from '../../../../src/node/repair/repair-scheduler.js';

it('finds the oldest of many groups, and examines few in each turn', () => {
  const nowMs = 1e9;
  const examined = new Set<number>();
  const oldest = (namespace: number): number => {
    examined.add(namespace);
    return namespace === 3_000 ? 1 : 2;
  };
  const scheduler = new RepairScheduler({
    ownId: 'n1',
    cycleMs: 1_000,
    clock: { monotonicMs: () => nowMs },
    hlc: { ownMs: () => nowMs },
    liveness: { livenessOf: () => undefined },
    repairs: { isAlive: () => true },
    times: { oldest },
  } as unknown as RepairSchedulerParts);
  const known = Array.from({ length: 3_840 }, (_, namespace) =>
    freshProgress(String(namespace), { namespace, owners: ['n1'], ranges: 1, runs: [] }, 0),
  );
  const steps = scheduler.next(known);
  let step;
  do {
    examined.clear();
    step = steps.next();
    expect(examined.size).toBeLessThan(300);
  } while (step.done !== true);
  expect(step.value).toBe(known[3_000]);
});
