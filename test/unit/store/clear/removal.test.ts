import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { SLOT_SIZE } from '../../../../src/core/ring/token.js';
import { LOG_FOLDER, SHARD_FOLDER } from '../../../../src/store/format.js';
import {
  DROPPED_MARKS,
  droppedMarkKey,
  REMOVED_BYTES,
  sealU48,
} from '../../../../src/store/system-keys.js';
import { SMALL_LOG } from '../../../support/store/log-harness.js';
import { dropOf, RemovalUnderTest } from '../../../support/store/removal-harness.js';
import { turn } from '../../../support/store/store-harness.js';

const RECORDS = 200;
const HALF = { from: 0, to: RECORDS / 2 };
/** The headers and hashes of a test's batches alone would exceed the usual limit of garbage. */
const LIMITS = { ...SMALL_LOG, garbage: { from: 0.3, to: 0.35, minBytes: 32 * 1024 } };

let under: RemovalUnderTest;

beforeEach(async () => {
  under = await RemovalUnderTest.open();
  under.limits = LIMITS;
  await under.crash();
});

afterEach(() => {
  expect(under.failures).toEqual([]);
});

it('a removal passes its empty ranges with one seek, and keeps the records between them', async () => {
  await under.fill([1], 10);
  await under.put({ namespace: 1, token: 1_001 * SLOT_SIZE });
  const runs = Array.from({ length: 400 }, (_, i) => ({ from: 5 * i + 4, to: 5 * i + 5 }));
  const seeks = vi.spyOn(under.store, 'scanHeads');
  // The last range lies before the others, as that of a ring that wraps does.
  const request = { namespace: 1, runs: [...runs, { from: 0, to: 1 }], isSerial: true };
  expect(await under.settle(under.announce(request)())).toBe(3);
  expect(under.count(1)).toBe(8);
  expect(seeks.mock.calls.length).toBeLessThan(30);
});

describe('a dropped namespace', () => {
  it('leaves the disk without a lookup or a copy, behind older segments that stay', async () => {
    await under.fill([1], RECORDS);
    const keptBytes = under.figures.bytes;
    await under.fill([2], 3 * RECORDS);
    await under.crash();
    const fullBytes = under.figures.bytes;
    under.lookups = [];
    await under.drop(2);
    await under.collected();
    expect(under.lookups).not.toContain(2);
    // Only the segment in which one namespace ends and the other begins has records to move.
    expect(under.figures.movedBytes).toBeLessThan(2 * SMALL_LOG.segmentBytes.max);
    expect(under.figures.bytes - keptBytes).toBeLessThan((fullBytes - keptBytes) / 20);
    expect([under.count(1), under.count(2)]).toEqual([RECORDS, 0]);
  });

  it('stays removed in a rebuild, also from a segment that was not worth rewriting', async () => {
    await under.fill([1], RECORDS / 2);
    await under.put({ namespace: 2, token: 7 });
    await under.fill([3], RECORDS / 2);
    await under.fill([2], 2 * RECORDS);
    await under.drop(2);
    await under.collected();
    await under.put({ namespace: 2, token: 9, name: 'late' });
    await under.rebuild();
    expect([1, 2, 3].map((id) => under.count(id))).toEqual([RECORDS / 2, 1, RECORDS / 2]);
  });

  it('is never copied by a collector that runs before the removal has reached it', async () => {
    await under.fill([1, 2], RECORDS);
    const remove = under.announce(dropOf(2));
    await turn();
    const before = under.entries(2);
    await under.fill([1], RECORDS / 2, { ms: 6, value: new Uint8Array(1) });
    await under.settle(under.store.engine.logUpkeep().reclaim(new AbortController().signal));
    expect(under.count(2)).toBeLessThan(RECORDS / 2);
    expect(under.figures.movedBytes).toBeGreaterThan(0);
    expect(under.entries(2).filter((entry) => !before.includes(entry))).toEqual([]);
    await under.settle(remove());
    expect([under.count(1), under.count(2)]).toEqual([RECORDS, 0]);
  });

  it('counts no space as freed that a backup has linked', async () => {
    await under.fill([1, 2], RECORDS);
    const files = under.disk.logFiles(LOG_FOLDER);
    for (const { name } of files.list()) files.linked.add(name);
    await under.drop(2);
    await under.collected();
    const { freedBytes, pinnedBytes } = under.removals.outlook(2, 0);
    expect(pinnedBytes).toBeGreaterThan(RECORDS * 600);
    expect(freedBytes).toBeLessThan(pinnedBytes / 10);
  });

  it('keeps no state once the older segments are gone', async () => {
    await under.fill([1, 2], RECORDS);
    await under.drop(2);
    expect(under.disk.rawKeys(SHARD_FOLDER, DROPPED_MARKS)).toHaveLength(1);
    await under.collected();
    for (const ms of [6, 7, 8]) await under.fill([1], RECORDS, { ms });
    await under.settle(under.store.engine.logUpkeep().reclaim(new AbortController().signal));
    for (const range of [DROPPED_MARKS, REMOVED_BYTES])
      expect(under.disk.rawKeys(SHARD_FOLDER, range)).toEqual([]);
  });

  it('does no harm if an earlier release has brought its records back behind the mark', async () => {
    await under.fill([1, 2], RECORDS);
    const key = droppedMarkKey(2);
    const operations = [{ type: 'put', key, value: sealU48(key, 1_000) }] as const;
    await under.writeSystem({ operations, priority: 'live' });
    await under.crash();
    await under.giveAway([HALF]);
    await under.collected();
    expect(under.figures.freedSegments).toBeGreaterThan(0);
    expect([under.count(1), under.count(2)]).toEqual([RECORDS / 2, RECORDS]);
  });
});

describe('the garbage of unowned ranges', () => {
  beforeEach(async () => {
    await under.fill([1], 2 * RECORDS);
  });

  it('is collected with lookups of the remaining records only', async () => {
    await under.crash();
    const fullBytes = under.figures.bytes;
    under.lookups = [];
    await under.giveAway([
      { from: 0, to: 50 },
      { from: 55, to: 205 },
    ]);
    await under.collected();
    expect(under.lookups.length).toBeLessThan(RECORDS / 4);
    expect(under.figures.bytes).toBeLessThan(0.6 * fullBytes);
    await under.rebuild();
    expect(under.count(1)).toBe(RECORDS);
  });

  /** Returns the virtual time that 40 new records take while the collector has most of the log to do. */
  async function writingMs(): Promise<number> {
    const fromMs = under.scheduler.nowMs();
    for (let i = 0; i < 40; i++)
      await under.settle(
        under.put({ namespace: 3, token: i * SLOT_SIZE, value: new Uint8Array(2_000) }),
      );
    return under.scheduler.nowMs() - fromMs;
  }

  const MOST = Array.from({ length: 40 }, (_, i) => ({ from: 10 * i, to: 10 * i + 8 }));

  it('waits for its turn beside clients and slows no writer, also after a restart', async () => {
    under.hasClients = true;
    await under.giveAway(MOST);
    await under.crash();
    under.removals.collect('unowned');
    expect(await writingMs()).toBe(0);
    expect(under.store.engine.logUpkeep().excessBytes()).toBe(0);
    expect(under.removals.groups()[0]?.bytes).toBeGreaterThan(under.figures.bytes / 3);
    await under.collected();
    expect(under.figures.neededBytes).toBeGreaterThan(0.65 * under.figures.bytes);
  });

  it('is collected at once when the disk is short, although the removal is unfinished', async () => {
    under.hasClients = true;
    under.disk.setFreeBytes(under.figures.bytes / 8);
    under.announce(dropOf(2));
    await under.giveAway(MOST);
    await under.scheduler.advance(1_000);
    expect(under.figures.freedSegments).toBeGreaterThan(0);
  });

  it('waits for the end of all removals while there is room', async () => {
    under.disk.setFreeBytes(under.figures.bytes / 2);
    const remove = under.announce(dropOf(2));
    await under.giveAway(MOST);
    await under.scheduler.advance(60_000);
    expect(under.figures.freedSegments).toBe(0);
    await under.settle(remove());
    await under.collected();
    expect(under.figures.freedSegments).toBeGreaterThan(0);
  });

  it('is left to the usual collection if there is little of it', async () => {
    await under.giveAway([{ from: 0, to: 10 }]);
    await under.scheduler.advance(60_000);
    expect(under.removals.groups()).toEqual([]);
    expect(under.figures.freedSegments).toBe(0);
  });
});
