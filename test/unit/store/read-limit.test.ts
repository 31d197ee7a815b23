import { beforeEach, expect, it } from 'vitest';
import { expected } from '../../../src/core/errors.js';
import { PACE } from '../../../src/core/pace-limits.js';
import { eachTurn } from '../../../src/host/turn.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { SimProcess } from '../../../src/sim/sim-process.js';
import { hashHeads } from '../../../src/store/hash-tree/range-scan.js';
import { ReadLimit, type ReadCost } from '../../../src/store/read-limit.js';
import { lowestBudget } from '../../support/cluster/fixed-budget.js';

/** What the limit allows in 100 ms. */
const ENTRIES = { entries: PACE.repairRead.entriesPerSecond / 10, bytes: 0 };
const BYTES = { entries: 1, bytes: PACE.repairRead.bytesPerSecond / 10 };

let scheduler: Scheduler;
let clock: SimProcess;
let hasClients: boolean;
let limit: ReadLimit;

beforeEach(() => {
  hasClients = false;
  scheduler = new Scheduler(eachTurn);
  clock = new SimProcess('node', scheduler);
  limit = new ReadLimit(
    { clock, background: lowestBudget(clock, () => hasClients) },
    new AbortController().signal,
  );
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

it('a read whose turn would come too late is refused without reading', async () => {
  const deadlineMs = clock.monotonicMs() + 1_000;
  const reads = Array.from({ length: 100 }, () => read(ENTRIES, deadlineMs));
  const ends = await scheduler.settle(Promise.all(reads), 1_001);
  const done = ends.filter((end) => end === 'read').length;
  expect(done).toBeLessThan(20);
  expect(new Set(ends)).toEqual(new Set(['read', 'KV_OVERLOADED']));
  expect(limit.total.entries).toBe(done * ENTRIES.entries);
});

it('beside clients, small reads that arrive together are spread out', async () => {
  hasClients = true;
  const reads = Array.from({ length: 24 }, () =>
    limit.read(Infinity, async () => clock.monotonicMs()),
  );
  // The first few spend the time that their class has saved.
  expect(new Set((await scheduler.settle(Promise.all(reads), 1_000)).slice(8)).size).toBe(16);
});

it('beside clients, a span takes many turns, and a billion entries less than a cycle', async () => {
  hasClients = true;
  let [inTurn, most] = [0, 0];
  async function* span() {
    for (let i = 0; i < 1_000; i++) {
      if (inTurn === 0) clock.after(0, () => (inTurn = 0));
      most = Math.max(most, ++inTurn);
      yield { key: new Uint8Array(16), head: { length: 0, bytes: new Uint8Array(0) } };
    }
  }
  await scheduler.settle(
    limit.read(Infinity, (cost) => hashHeads(span(), cost)),
    1_000,
  );
  expect(most).toBe(PACE.repairRead.turnEntries);
  expect((await secondsOf({ entries: 1_000, bytes: 0 }, 1)) * 10_000).toBeLessThan(24 * 3_600);
});
