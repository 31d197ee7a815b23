import { expect, it } from 'vitest';
import { benchReport } from '../../../../src/cli/bench/bench-report.js';
import { runPhases, type Schedule } from '../../../../src/cli/bench/phases.js';
import { Tally } from '../../../../src/cli/bench/tally.js';
import { MIXES } from '../../../../src/cli/bench/workload.js';

const spec = {
  ...MIXES.a,
  namespace: 'b',
  mode: 'lww',
  keys: 1,
  valueBytes: 16,
  isFresh: true,
} as const;

async function report(
  given: Partial<Schedule>,
  fill: (tally: Tally, rate: number, name: string) => void,
  busy = 0,
) {
  const schedule = { duration: 30_000, warmup: 5_000, jobs: 1, ...given };
  const outcome = await runPhases(
    schedule,
    async (name, load) => {
      const tally = new Tally();
      fill(tally, 'rate' in load ? load.rate : 0, name);
      return { tally, elapsedMs: load.durationMs, busy };
    },
    new AbortController().signal,
  );
  return benchReport({ ...outcome, schedule, spec, isComplete: true });
}

it('a search reports only a rate that held for the whole duration', async () => {
  const { result } = await report({ p99: 20 }, (tally, rate, name) =>
    tally.of('read').record(rate <= (name.startsWith('trying') ? 1_000 : 900) ? 15 : 25),
  );
  expect(result).toMatchObject({
    goal: { met: true },
    load: { rate: expect.closeTo(850, -2) as number },
  });
});

it.each([{}, { rate: 5 }])('a missed goal exits with 5: %o', async (load) => {
  expect((await report({ p99: 1, ...load }, (tally) => tally.of('read').record(2))).exit).toBe(5);
});

it.each([
  ['STALE_VALUE', 'warming up', 1],
  ['KV_OVERLOADED', 'warming up', undefined],
  ['KV_OVERLOADED', 'measuring', 75],
])('%s while %s exits with %s', async (code, phase, exit) => {
  const fill = (tally: Tally, _rate: number, name: string): void => {
    if (name === phase) tally.fail(Object.assign(new Error(), { code }));
  };
  expect((await report({}, fill)).exit).toBe(exit);
});

it.each([
  [0.5, 1, 0],
  [0.95, 1, 1],
  [0.5, 9, 1],
])('a generator that is %f busy and %i ms late gets %i warnings', async (busy, lateMs, count) => {
  const { warnings } = await report({}, (tally) => tally.startDelay.record(lateMs), busy);
  expect(warnings).toHaveLength(count);
});
