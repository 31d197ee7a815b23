import { expect, it } from 'vitest';
import { eachTurn } from '../../../src/host/turn.js';
import { MemoryDisk } from '../../../src/sim/memory-disk.js';
import { LogRecorder } from '../../../src/sim/recorders.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { SimProcess } from '../../../src/sim/sim-process.js';
import { CarriedKeys } from '../../../src/store/log/carried-keys.js';
import { Collector } from '../../../src/store/log/collector/collector.js';
import { KeyFiles } from '../../../src/store/log/key-files.js';
import { LOG_LIMITS as limits } from '../../../src/store/log/log-limits.js';
import { RangeRemovals } from '../../../src/store/log/collector/range-removals.js';
import { SpaceAccount } from '../../../src/store/log/collector/space-account.js';
import { SegmentHolds } from '../../../src/store/log/segment-holds.js';
import { SegmentTable, type Segment } from '../../../src/store/log/segment-table.js';
import { STORE_OPTIONS } from '../../../src/store/store-options.js';

/** Counts how often a segment is taken from the list. */
class CountingTable extends SegmentTable {
  visits = 0;

  override all(): readonly Segment[] {
    return new Proxy(super.all(), {
      get: (target, name): unknown => {
        if (typeof name === 'string' && /^\d/.test(name)) this.visits += 1;
        return Reflect.get(target, name);
      },
    });
  }
}

function fill<T extends SegmentTable>(table: T, segments: number): T {
  for (let number = 1; number <= segments; number++) {
    table.add({ number, seed: 0 }, limits.segmentBytes.max);
    table.count(number, 'liveBytes', 0.9 * limits.segmentBytes.max);
  }
  return table;
}

async function visitsOfIdleCollector(segments: number): Promise<number> {
  const scheduler = new Scheduler(eachTurn);
  const disk = new MemoryDisk();
  const files = await disk.openLog('log');
  const table = fill(new CountingTable(), segments);
  const nothing = (): undefined => undefined;
  const index = await disk.openStorage('index', STORE_OPTIONS);
  const removals = new RangeRemovals({
    ...{ index, table, limits, carried: new CarriedKeys(), onWork: nothing, isShort: () => false },
    log: { end: { segment: segments, position: 0, number: 0 }, sealEarly: async () => undefined },
    write: async () => undefined,
  });
  const env = {
    disk,
    clock: new SimProcess('n1', scheduler),
    log: new LogRecorder().logger('log'),
  };
  const log = { firstBytes: 0, writtenBytes: 0, fitInto: nothing };
  const parts = { env, log, index, table, limits, indexedBytes: () => 0 };
  const account = new SpaceAccount({ ...parts, reserveBytes: 0 });
  // The account looks at every segment once, at startup.
  table.visits = 0;
  const collector = new Collector({
    ...{ ...parts, files, account, removals },
    keyFiles: new KeyFiles({ files, limits, lengths: new Map() }),
    holds: new SegmentHolds(files, table),
    ...{ knownPlace: nothing, onCorrupt: nothing, onIndexDamage: nothing },
    ...{ checkpointed: () => 0, checkpoint: async () => undefined, gapBefore: () => 0 },
    compression: { wants: nothing, converted: nothing },
    swept: { covers: () => false },
    write: async () => undefined,
  });
  collector.start();
  for (let i = 0; i < 3; i++) {
    await scheduler.advance(60_000);
    collector.wake();
  }
  await collector.stop();
  return table.visits;
}

it('a collector without work looks at as few of 37,000 segments as of 3,700', async () => {
  expect(await visitsOfIdleCollector(37_000)).toBe(await visitsOfIdleCollector(3_700));
});

it('the segments are sorted again only when one is added or dropped', () => {
  const table = fill(new SegmentTable(), 3);
  const all = table.all();
  table.count(2, 'liveBytes', -1);
  expect(table.all()).toBe(all);
  table.drop(2);
  table.add({ number: 4, seed: 0 }, 1);
  expect(table.all().map(({ number }) => number)).toEqual([1, 3, 4]);
});
