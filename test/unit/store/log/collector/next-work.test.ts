import { expect, it } from 'vitest';
import { Prng } from '../../../../../src/stdx/prng.js';
import {
  fits,
  nextWork,
  type CollectorState,
} from '../../../../../src/store/log/collector/next-work.js';
import {
  admitsUpkeep,
  isBelow,
  thresholdsOf,
  type Space,
} from '../../../../../src/store/log/collector/space.js';
import type { Segment } from '../../../../../src/store/log/segment-table.js';

const MIB = 1024 * 1024;
const IDLE = { freeBytes: 0, borrowedBytes: 0, comingBytes: 0, takenBytes: 0, isPinned: false };

/** A store, from sizes in MiB. */
function storeOf(
  mib: Record<'reserve' | 'log' | 'segment' | 'top' | 'lower' | 'table', number>,
): Space {
  return {
    ...IDLE,
    reserveBytes: mib.reserve * MIB,
    logBytes: mib.log * MIB,
    segmentBytes: Math.max(0, mib.segment - 4) * MIB,
    topBytes: mib.top * MIB,
    lowerBytes: mib.lower * MIB,
    tableBytes: mib.table * MIB,
    largestTableBytes: mib.table * MIB,
  };
}

const TINY = { reserve: 24, log: 48, segment: 4, top: 2, lower: 40, table: 1 };
const USUAL = { reserve: 512, log: 90_000, segment: 128, top: 10, lower: 500, table: 4 };
const LARGE = { reserve: 1024, log: 9e6, segment: 256, top: 10, lower: 50_000, table: 16 };
const STORES = {
  '128 MiB, small values': TINY,
  'the same, compactions owed': { ...TINY, top: 19 },
  '256 MiB, small values': { ...TINY, log: 105, lower: 110 },
  '100 GB, large values': USUAL,
  '100 GB, small values': { ...USUAL, lower: 90_000 },
  '10 TB, large values': LARGE,
  '10 TB, small values': { ...LARGE, lower: 9e6 },
  'a small log, a huge reserve': { ...TINY, reserve: 9_000 },
  'no reserve': { ...USUAL, reserve: 0 },
};

/** Segments 1 to 4 with these live shares, of which the last is active. */
function segmentsOf(mib: number, shares = [0.97, 0.5, 0.9, 0.1]): readonly Segment[] {
  const bytes = mib * MIB;
  return shares.map((share, at) => ({
    number: at + 1,
    seed: 0,
    bytes,
    liveBytes: share * bytes,
    removalBytes: 0,
  }));
}

const QUIET: CollectorState = {
  space: storeOf(TINY),
  segments: segmentsOf(4),
  isPressed: false,
  isCrowded: false,
  pinned: { below: 0, roomBytes: 0 },
  overhead: { bytes: 0, share: 0 },
  removals: { bytes: 0, maxBytes: 5 * MIB },
  holdsDoomed: () => false,
  cleanup: undefined,
  reclaims: [],
  gapBefore: 0,
  isStuck: () => false,
  index: { newBytes: 0, isCompacted: true, isRunning: false },
  previous: 'sleep',
};
const CROWDED = { isPressed: true, isCrowded: true };
const THIN = { segments: segmentsOf(4, [0.97, 0.96, 0.99, 1]) };
const SPENT = { ...QUIET.space, takenBytes: 10 * MIB };
const REMOVING = { holdsDoomed: () => true };
const NEW_ENTRIES = { index: { ...QUIET.index, newBytes: 6 * MIB } };
const LARGE_INDEX = { ...NEW_ENTRIES, space: storeOf({ ...TINY, lower: 400 }) };

const SITUATIONS: Record<string, Partial<CollectorState>> = {
  'nothing to do': {},
  'much garbage': { isPressed: true },
  'its best segment is stuck': { isPressed: true, isStuck: ({ number }) => number === 2 },
  'a backup pins two segments': { ...CROWDED, pinned: { below: 3, roomBytes: 0 } },
  'thin garbage': { isPressed: true, ...THIN },
  'thin garbage, crowded': { ...CROWDED, ...THIN },
  'thin garbage that is heads': { ...CROWDED, ...THIN, overhead: { bytes: 0, share: 0.05 } },
  'many removals': { isPressed: true, removals: { bytes: 6 * MIB, maxBytes: 5 * MIB } },
  'kv compact': { reclaims: [{ below: 4, converts: false }] },
  'kv compact, thin garbage': { reclaims: [{ below: 4, converts: false }], ...THIN },
  'a conversion': { reclaims: [{ below: 1, converts: true }] },
  'a damaged segment': { gapBefore: 2 },
  'a removal, upkeep has room': REMOVING,
  'a removal, upkeep waits': { ...REMOVING, space: SPENT },
  'a removal, much garbage': { ...REMOVING, isPressed: true },
  'a finished removal': { cleanup: { group: 7, wants: ({ number }) => number > 2 } },
  'a purge waits': { space: SPENT, removals: { bytes: 6 * MIB, maxBytes: 5 * MIB } },
  'new index entries': NEW_ENTRIES,
  'the same, a table of 18 MiB': {
    ...NEW_ENTRIES,
    space: { ...QUIET.space, largestTableBytes: 18 * MIB },
  },
  'the same, much garbage': { ...NEW_ENTRIES, isPressed: true },
  'a large index, much garbage': { ...LARGE_INDEX, isPressed: true },
  'the same, after its turn': { ...LARGE_INDEX, isPressed: true, previous: 'compact-index' },
};
const FREE_MIB = [60, 33, 27, 22, 16, 14, 11, 4];

function row(name: string, cells: readonly (string | number)[], width: number): string {
  return (name.padEnd(30) + cells.map((cell) => `${cell}`.padEnd(width)).join('')).trimEnd();
}

it('the thresholds and the choice of work match their transcript', async () => {
  const lines = [row('MiB that must be free', Object.keys(thresholdsOf(QUIET.space)), 9)];
  for (const [name, store] of Object.entries(STORES)) {
    const bytes = Object.values<number>({ ...thresholdsOf(storeOf(store)) });
    lines.push(
      row(
        name,
        bytes.map((one) => Math.round(one / MIB)),
        9,
      ),
    );
  }
  lines.push('', row('the work, by free MiB', FREE_MIB, 15));
  for (const [name, situation] of Object.entries(SITUATIONS)) {
    const { space, ...rest } = { ...QUIET, ...situation };
    const works = FREE_MIB.map((mib) =>
      nextWork({ ...rest, space: { ...space, freeBytes: mib * MIB } }),
    );
    lines.push(
      row(
        name,
        works.map((work) => ('victim' in work ? `${work.kind} ${work.victim.number}` : work.kind)),
        15,
      ),
    );
  }
  const turns = {
    'at first': {},
    'after 6 MiB': { takenBytes: 6 * MIB },
    'beside a backup': { isPinned: true },
  };
  lines.push('', row('upkeep, by free MiB', FREE_MIB, 15));
  for (const [name, turn] of Object.entries(turns)) {
    const admits = FREE_MIB.map((mib) =>
      admitsUpkeep({ ...QUIET.space, ...turn, freeBytes: mib * MIB }, 0),
    );
    lines.push(
      row(
        name,
        admits.map((one) => (one ? 'runs' : 'waits')),
        15,
      ),
    );
  }
  await expect(`${lines.join('\n')}\n`).toMatchFileSnapshot('golden/next-work.txt');
});

it('the thresholds of any store are in descending order', () => {
  const random = new Prng(1);
  const mib = (): number => random.int(2 ** random.int(16));
  for (let run = 0; run < 2_000; run++) {
    const sizes = {
      reserve: mib(),
      log: mib(),
      segment: mib(),
      top: mib(),
      lower: mib(),
      table: mib(),
    };
    const bytes = Object.values<number>({ ...thresholdsOf(storeOf(sizes)) });
    expect(bytes, JSON.stringify(sizes)).toEqual(bytes.toSorted((a, b) => b - a));
  }
});

it.each(Object.entries(STORES).filter(([name]) => /GB|TB/.test(name)))(
  'deletes and upkeep leave the room to copy a nearly live segment: %s',
  (_, store) => {
    const space = { ...storeOf(store), freeBytes: thresholdsOf(storeOf(store)).upkeep };
    const segments = segmentsOf(store.segment, [0.97, 1]);
    expect(isBelow(space, 'delete')).toBe(true);
    expect(fits({ ...QUIET, space, segments }, segments[0]!)).toBe(true);
  },
);
