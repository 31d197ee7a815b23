import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { STORE_LIMITS } from '../../../../src/core/store-limits.js';
import { encodeDataKey, type DataKey } from '../../../../src/core/version/data-key.js';
import { encodeRecord } from '../../../../src/core/version/record-codec.js';
import type { KeyRange } from '../../../../src/env/storage.js';
import { StoreDamage } from '../../../../src/env/store-damage.js';
import { TaskGroup } from '../../../../src/env/task-group.js';
import { compareBytes, utf8Decode } from '../../../../src/stdx/bytes.js';
import type { BackgroundStore } from '../../../../src/store/background-store.js';
import { dataBound } from '../../../../src/store/data-range.js';
import { SHARD_FOLDER } from '../../../../src/store/format.js';
import { Scrubber } from '../../../../src/store/scrub/scrubber.js';
import {
  coordinates,
  copyOf,
  dataKeyOf,
  StoreUnderTest,
} from '../../../support/store/store-harness.js';

const CYCLE_MS = 600_000;
const RECORDS = 2_000;

let under: StoreUnderTest;
let scrubber: Scrubber;
let tasks: TaskGroup;
let healed: string[];
let messages: string[];
let namespaces: number[];

beforeEach(async () => {
  under = await StoreUnderTest.open();
  for (let i = 0; i < RECORDS; i += 100)
    await Promise.all(
      Array.from({ length: 100 }, (_, k) => under.apply({ key: `k${i + k}`, ms: 1 })),
    );
  [healed, messages, namespaces] = [[], [], [1]];
  scrubber = scrubberOf(under.store);
});
afterEach(async () => {
  const stopped = tasks.stop();
  await under.scheduler.settle(stopped, 60_000);
});

function scrubberOf(store: BackgroundStore): Scrubber {
  const { clock, metrics, log, store: kept } = under;
  tasks = new TaskGroup(clock);
  const opened = new Scrubber({
    tasks,
    env: { clock, metrics, log: log.logger('scrub') },
    store: {
      watermarks: kept.watermarks,
      scan: (range) => store.scan(range),
      scanHeads: (range) => store.scanHeads(range),
      read: (query, done) => {
        kept.read(query, done);
      },
      swap: (change, done) => {
        kept.swap(change, done);
      },
      writeSystem: (write, done) => {
        kept.writeSystem(write, done);
      },
    },
    events: { emit: ({ message }) => messages.push(message) },
    recordLog: kept.engine.logUpkeep(),
    cycleMs: CYCLE_MS,
    sizeBytes: () => 0,
    namespaces: () => namespaces,
    heal: ({ key }: DataKey) => healed.push(utf8Decode(key)),
  });
  opened.start();
  return opened;
}

function corrupt(name: string): void {
  under.disk.damage(SHARD_FOLDER, dataKeyOf(name), (record) => {
    record[record.length - 5]! ^= 1;
    return record;
  });
}

describe('a scrub', () => {
  it('spreads a read of every record over one cycle, and covers new records in the next', async () => {
    await under.scheduler.advance(CYCLE_MS / 2);
    const { progress, records } = scrubber.view();
    expect(progress).toBeGreaterThan(0.3);
    expect(records).toBeLessThan(RECORDS);
    await under.scheduler.advance(CYCLE_MS / 2 + 60_000);
    expect(scrubber.view()).toMatchObject({ endedRecords: RECORDS, rotten: 0, unreadable: 0 });
    await under.apply({ key: 'new', ms: 1 });
    await under.scheduler.advance(2 * CYCLE_MS);
    expect(scrubber.view().endedRecords).toBe(RECORDS + 1);
    expect(under.metrics.value('kv_store_scrubbed_records_total')).toBeGreaterThan(2 * RECORDS);
  });

  it('still counts as finished after the clock is set back', async () => {
    const age = (): number => under.metrics.value('kv_store_scrub_age_seconds');
    expect(age()).toBe(-1);
    await under.scheduler.advance(CYCLE_MS + 60_000);
    expect(age()).toBeGreaterThan(0);
    under.clock.jumpClock(-2 * CYCLE_MS);
    expect(age()).toBe(0);
  });

  it('requests healing of a corrupt record until it is healed', async () => {
    corrupt('k7');
    corrupt('k1234');
    await under.scheduler.advance(CYCLE_MS + 60_000);
    expect(new Set(healed)).toEqual(new Set(['k7', 'k1234']));
    expect(scrubber.view().rotten).toBe(2);
    await under.apply({ key: 'k7', ms: 1, repair: true });
    await under.apply({ key: 'k1234', ms: 1, repair: true });
    await under.scheduler.advance(STORE_LIMITS.scrubAgainMs);
    healed = [];
    await under.scheduler.advance(CYCLE_MS);
    expect(healed).toEqual([]);
  });

  it('resets the watermark of a slot with a corrupt record', async () => {
    const { namespace, token } = coordinates('k7');
    const slot = token >>> 12;
    const run = { from: slot, to: slot + 1 };
    await under.scheduler.settle(
      under.store.watermarks.raise(namespace, [run], { deletedMs: 5 }),
      60_000,
    );
    corrupt('k7');
    await under.scheduler.advance(CYCLE_MS + 60_000);
    expect(under.store.watermarks.within(namespace, run)).toEqual([{ ...run, value: 0 }]);
  });

  it('resumes from its position after a restart', async () => {
    await under.scheduler.advance(CYCLE_MS / 2);
    await under.scheduler.settle(tasks.stop(), 60_000);
    const { progress } = scrubber.view();
    scrubber = scrubberOf(under.store);
    await under.scheduler.advance(CYCLE_MS / 50);
    expect(scrubber.view().progress).toBeGreaterThanOrEqual(progress);
    expect(scrubber.view().records).toBeLessThan(RECORDS / 2);
    await under.scheduler.advance(CYCLE_MS);
    expect(scrubber.view().endedRecords).toBe(RECORDS);
  });

  it('skips an unreadable region, reports it and resets its watermarks', async () => {
    await under.ruleOutRebuild();
    const broken = { gte: dataBound(1, 0x40000000), lt: dataBound(1, 0x48000000) };
    await under.scheduler.settle(tasks.stop(), 60_000);
    scrubber = scrubberOf(withBadBlock(under.store, broken));
    const run = { from: 0, to: 2 ** 20 };
    await under.scheduler.settle(under.store.watermarks.raise(1, [run], { deletedMs: 5 }), 60_000);
    await under.scheduler.advance(CYCLE_MS + 120_000);
    expect(scrubber.view().unreadable).toBe(1);
    expect(scrubber.view().endedRecords).toBeGreaterThan(RECORDS * 0.9);
    expect(messages).toHaveLength(1);
    expect(messages[0]).toContain('--accept-loss');
    const zero = under.store.watermarks.within(1, run).filter(({ value }) => value === 0);
    expect(zero).toHaveLength(1);
    expect(zero[0]?.from).toBeLessThanOrEqual(0x40000);
    expect(zero[0]?.to).toBeLessThanOrEqual(0x48000);
    expect(zero[0]?.to).toBeGreaterThan(0x47000);
    expect(zero[0]?.from).toBeGreaterThan(0x30000);
  });
});

it('a scrub stops the store at an unreadable region if the index can be rebuilt', async () => {
  await under.scheduler.settle(tasks.stop(), 60_000);
  scrubber = scrubberOf(withBadBlock(under.store, { gte: dataBound(1, 0), lt: dataBound(2, 0) }));
  await under.scheduler.until(() => under.store.isIndexDamaged, CYCLE_MS);
  expect(scrubber.view().unreadable).toBe(0);
});

describe('a scrub of several namespaces', () => {
  beforeEach(async () => {
    namespaces = [1, 4, 9];
    const copy = copyOf({ ms: 1 });
    for (const namespace of [4, 9])
      await Promise.all(
        Array.from({ length: RECORDS }, (_, i) => {
          const at = { ...coordinates(`k${i}`), namespace };
          const record = encodeRecord(encodeDataKey(at), copy);
          return new Promise((done) =>
            under.store.apply({ ...at, record, repair: false, priority: 'live' }, done),
          );
        }),
      );
  });

  it('gives each its share of the cycle', async () => {
    await under.scheduler.advance(0.46 * CYCLE_MS);
    expect(scrubber.view().records / (3 * RECORDS)).toBeCloseTo(0.5, 1);
    expect(scrubber.view().progress).toBeCloseTo(0.5, 1);
    await under.scheduler.advance(0.53 * CYCLE_MS);
    expect(scrubber.view().endedRecords).toBe(3 * RECORDS);
  });

  it('resets the watermarks of one that lies inside an unreadable region', async () => {
    await under.ruleOutRebuild();
    const broken = { gte: dataBound(1, 0xc0000000), lt: dataBound(9, 0x40000000) };
    await under.scheduler.settle(tasks.stop(), 60_000);
    scrubber = scrubberOf(withBadBlock(under.store, broken));
    const run = { from: 0, to: 2 ** 20 };
    await under.scheduler.settle(under.store.watermarks.raise(4, [run], { deletedMs: 5 }), 60_000);
    await under.scheduler.advance(CYCLE_MS);
    expect(under.store.watermarks.within(4, run)).toEqual([{ ...run, value: 0 }]);
  });
});

/** Fails any scan that reaches the given range, as LevelDB does at a bad block. */
function withBadBlock(
  store: BackgroundStore,
  { gte, lt }: Pick<KeyRange, 'gte' | 'lt'>,
): BackgroundStore {
  async function* upToDamage<T extends { key: Uint8Array }>(
    entries: AsyncIterable<T>,
  ): AsyncGenerator<T> {
    for await (const entry of entries) {
      if (compareBytes(entry.key, gte) >= 0 && compareBytes(entry.key, lt) < 0)
        throw new StoreDamage('a bad block');
      yield entry;
    }
  }
  return {
    scan: (range) => upToDamage(store.scan(range)),
    scanHeads: (range) => upToDamage(store.scanHeads(range)),
    read: store.read.bind(store),
    swap: store.swap.bind(store),
    writeSystem: store.writeSystem.bind(store),
  };
}
