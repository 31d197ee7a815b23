import { describe, expect, it } from 'vitest';
import { REPAIR_LIMITS } from '../../../../src/core/repair/repair-limits.js';
import { slotOf } from '../../../../src/core/ring/token.js';
import { SlotReader } from '../../../../src/node/repair/slot-reader.js';
import { SHARD_FOLDER } from '../../../../src/store/format.js';
import { idOf } from '../../../support/metadata/states.js';
import { coordinates, dataKeyOf } from '../../../support/store/store-harness.js';
import { TreeUnderTest } from '../../../support/store/tree-harness.js';

const SEED = { hi: 1, lo: 2 };
const SCOPE = { namespace: 1, deadlineMs: 60_000 };
const LIMITS = { slotRecords: 16, spanRecords: 4 };

interface Case {
  readonly under: TreeUnderTest;
  readonly reader: SlotReader;
  readonly slots: readonly number[];
}

/** Fills one slot for each count. The reader's clock advances `stepMs` whenever it is read. */
async function scenarioOf(counts: readonly number[], stepMs = 0): Promise<Case> {
  const under = await TreeUnderTest.openWithSpans(LIMITS);
  for (const [tag, count] of counts.entries())
    await Promise.all(
      Array.from({ length: count }, (_, i) => under.apply({ key: `{${tag}}${i}`, ms: 5 })),
    );
  await under.split();
  let nowMs = 0;
  const reader = new SlotReader({
    clock: { monotonicMs: () => (nowMs += stepMs) },
    store: under.store,
    hashTree: under.hashTree,
    ownId: idOf(1),
    heal: () => undefined,
  });
  return { under, reader, slots: counts.map((_, tag) => slotOf(coordinates(`{${tag}}`).token)) };
}

describe('slot sums', () => {
  it('cover as many slots as fit in the record limit', async () => {
    const { reader, slots, under } = await scenarioOf([16]);
    const fitting = REPAIR_LIMITS.sumKeys / 16;
    const many = Array.from({ length: fitting + 5 }, () => slots[0]!);
    const sums = reader.sums(SCOPE, { slots: many, seed: SEED });
    expect(await under.scheduler.settle(sums, 60_000)).toHaveLength(fitting);
  });

  it('cover as many slots as fit in the time limit', async () => {
    const { reader, slots } = await scenarioOf([3, 3, 3], REPAIR_LIMITS.sumMs / 2);
    expect(await reader.sums(SCOPE, { slots, seed: SEED })).toHaveLength(2);
  });

  it('are omitted for a large slot, which is not read', async () => {
    const { reader, slots, under } = await scenarioOf([100, 3]);
    const before = under.hashTree.readLimit.total.entries;
    const sums = await reader.sums(SCOPE, { slots, seed: SEED });
    expect(sums.map((of) => of !== undefined)).toEqual([false, true]);
    expect(under.hashTree.readLimit.total.entries - before).toBe(3);
  });
});

it.each([
  ['sums', 3],
  ['list', 3],
  ['list', 100],
] as const)('a %s request fails if the index hides one of %i records', async (kind, count) => {
  const { reader, slots, under } = await scenarioOf([count]);
  const request = { slot: slots[0]!, after: undefined, parts: [], slots, seed: SEED };
  await reader[kind](SCOPE, request);
  under.disk.damage(SHARD_FOLDER, dataKeyOf('{0}1'), () => undefined);
  await expect(reader[kind](SCOPE, request)).rejects.toThrow('the index hides records');
});

it('a listing of long keys ends at the byte limit', async () => {
  const { reader, slots, under } = await scenarioOf([1]);
  const keys = Array.from({ length: 600 }, (_, i) => `{0}${i}`.padEnd(2_000, 'x'));
  await Promise.all(keys.map((key) => under.apply({ key, ms: 5 })));
  await under.split();
  const listing = reader.list(SCOPE, { slot: slots[0]!, after: undefined, parts: [] });
  const { copies, until } = await under.scheduler.settle(listing, 60_000);
  expect(copies.length).toBeLessThan(REPAIR_LIMITS.batchBytes / 1_990);
  expect(until).toEqual(copies.at(-1)?.dataKey);
});

it('a slot scan stops before the request deadline, and reports its position', async () => {
  const { reader, slots } = await scenarioOf([5, 5, 5], REPAIR_LIMITS.sumMs);
  const runs = slots.toSorted((a, b) => a - b).map((slot) => ({ from: slot, to: slot + 1 }));
  const { copies, until } = await reader.scan(1, { runs, after: undefined, pageBytes: 9000 });
  expect(copies).toHaveLength(5);
  expect(until).toEqual(copies[4]?.dataKey);
});
