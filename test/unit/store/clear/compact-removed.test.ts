import { expect, it } from 'vitest';
import type { SlotRun } from '../../../../src/core/repair/slot-map.js';
import { SLOT_COUNT } from '../../../../src/core/ring/token.js';
import type { KeyBounds } from '../../../../src/env/storage.js';
import { Pacer } from '../../../../src/pacing/pacer.js';
import { replacing } from '../../../../src/sim/run/replacing.js';
import { compactRemoved } from '../../../../src/store/clear/compact-removed.js';
import { dataOfSlots } from '../../../../src/store/data-range.js';
import { StoreUnderTest } from '../../../support/store/store-harness.js';

/** Returns the first range that is compacted after a removal. */
async function compacted(
  records: number,
  runs: readonly SlotRun[],
): Promise<KeyBounds | undefined> {
  const { store, clock, scheduler } = await StoreUnderTest.open();
  const ranges: KeyBounds[] = [];
  const engine = replacing(store.engine, {
    compact: async ({ gte, lt }) => void ranges.push({ gte, lt }),
  });
  const parts = { engine, clock, pace: new Pacer({ clock }, {}) };
  const { signal } = new AbortController();
  await scheduler.settle(compactRemoved(parts, { namespace: 2, runs, records }, signal), 60_000);
  return ranges[0];
}

const WHOLE = { from: 0, to: SLOT_COUNT };

it.each([
  ['a whole namespace', [WHOLE], WHOLE],
  ['the end of the ring', [{ from: 9, to: SLOT_COUNT }], { from: 9, to: SLOT_COUNT }],
  [
    'runs that lie close together',
    [
      { from: 0, to: 10 },
      { from: 30, to: 40 },
    ],
    { from: 0, to: 40 },
  ],
])('compacts %s', async (_, runs, stretch) => {
  expect(await compacted(1e6, runs)).toEqual(dataOfSlots(2, stretch));
});

it('leaves few records, and runs that lie far apart, to LevelDB', async () => {
  expect(await compacted(1_000, [WHOLE])).toBeUndefined();
  expect(
    await compacted(1e6, [
      { from: 0, to: 10 },
      { from: 900, to: 910 },
    ]),
  ).toBeUndefined();
});
