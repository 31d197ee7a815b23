import { beforeEach, expect, it } from 'vitest';
import { expected } from '../../../../src/core/errors.js';
import { STORE_LIMITS } from '../../../../src/core/store-limits.js';
import { eachTurn } from '../../../../src/host/turn.js';
import { ReadLimit, type ReadCost } from '../../../../src/node/store/read-limit.js';
import { Scheduler } from '../../../../src/sim/scheduler.js';
import { SimProcess } from '../../../../src/sim/sim-process.js';

/** What the limit allows in 100 ms. */
const ENTRIES = { entries: STORE_LIMITS.repairReadEntriesPerSecond / 10, bytes: 0 };
const BYTES = { entries: 1, bytes: STORE_LIMITS.repairReadBytesPerSecond / 10 };

let scheduler: Scheduler;
let clock: SimProcess;
let limit: ReadLimit;

beforeEach(() => {
  scheduler = new Scheduler(eachTurn);
  clock = new SimProcess('node', scheduler);
  limit = new ReadLimit(clock, new AbortController().signal);
});

function read(cost: ReadCost, deadlineMs = Infinity): Promise<string> {
  const work = async (spent: ReadCost): Promise<string> => {
    Object.assign(spent, cost);
    return 'read';
  };
  return limit.read(deadlineMs, work).catch((error: unknown) => expected(error).code);
}

/** Returns the virtual seconds that 100 reads take when `callers` share them. */
async function secondsOf(cost: ReadCost, callers: number): Promise<number> {
  const startMs = clock.monotonicMs();
  const call = async (): Promise<void> => {
    for (let i = 0; i < 100 / callers; i++) await read(cost);
  };
  await scheduler.settle(Promise.all(Array.from({ length: callers }, call)), 600_000);
  return (clock.monotonicMs() - startMs) / 1000;
}

it.each([1, 100])('%i callers together read no faster than the limit', async (callers) => {
  for (const cost of [ENTRIES, BYTES]) {
    const seconds = await secondsOf(cost, callers);
    expect(seconds).toBeGreaterThan(9);
    expect(seconds).toBeLessThan(10.5);
  }
});

it('small reads do not wait', async () => {
  expect(await secondsOf({ entries: 10, bytes: 1_000 }, 1)).toBe(0);
});

it('reading slows down while clients wait', async () => {
  limit.yieldTo(() => ({ state: 'late', pressure: 1 }));
  expect(await secondsOf(ENTRIES, 1)).toBeGreaterThan(70);
});

it('a read whose turn would come too late is refused without reading', async () => {
  const deadlineMs = clock.monotonicMs() + 1_000;
  const reads = Array.from({ length: 100 }, () => read(ENTRIES, deadlineMs));
  const ends = await scheduler.settle(Promise.all(reads), 1_001);
  const done = ends.filter((end) => end === 'read').length;
  expect(done).toBeLessThan(20);
  expect(new Set(ends)).toEqual(new Set(['read', 'KV_OVERLOADED']));
  expect(limit.total.entries).toBe(done * ENTRIES.entries);
});
