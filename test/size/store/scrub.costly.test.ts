import { beforeEach, describe, expect, it } from 'vitest';
import { STORE_LIMITS } from '../../../src/core/store-limits.js';
import type { CheckedPart, TableCheck } from '../../../src/env/storage.js';
import { TaskGroup } from '../../../src/env/task-group.js';
import { Scrubber } from '../../../src/store/scrub/scrubber.js';
import { StoreUnderTest } from '../../support/store/store-harness.js';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const WEEK_MS = STORE_LIMITS.scrubCycleMs;
const LOG_BYTES = 10e12;
const INDEX = { tables: 80, tableBytes: 1e9 };
/** Few and large, to keep the steps few. */
const SEGMENTS = Array.from({ length: 1_000 }, (_, i) => ({
  number: i + 1,
  seed: 0,
  bytes: LOG_BYTES / 1_000,
}));

let under: StoreUnderTest;
let diskBytesPerSecond: number;

beforeEach(async () => {
  under = await StoreUnderTest.open();
});

function readFromDisk(bytes: number): Promise<void> {
  return new Promise((resolve) => under.clock.after((1000 * bytes) / diskBytesPerSecond, resolve));
}

describe('the scrub of 10 TB', () => {
  let tasks: TaskGroup;
  let read: number[];
  let checkedTables: number;

  function start(cycleMs: number = WEEK_MS): Scrubber {
    const { clock, metrics, store } = under;
    [read, checkedTables] = [[], 0];
    async function* checkTables(): AsyncGenerator<TableCheck> {
      for (let i = 0; i < INDEX.tables; i++) {
        await readFromDisk(INDEX.tableBytes);
        checkedTables += 1;
        yield { name: `${i}.ldb`, bytes: INDEX.tableBytes, damage: undefined, isReadable: true };
      }
    }
    async function* checkSegment(number: number): AsyncGenerator<CheckedPart> {
      const { bytes } = SEGMENTS[number - 1]!;
      await readFromDisk(bytes);
      read.push(number);
      yield { sizeBytes: bytes, position: bytes, suspects: [] };
    }
    tasks = new TaskGroup(clock);
    const scrubber = new Scrubber({
      tasks,
      env: { clock, metrics, log: under.log.logger('scrub') },
      ...{ store, cycleMs, sizeBytes: () => LOG_BYTES, namespaces: () => [1] },
      recordLog: {
        ...{ segments: () => SEGMENTS, checkSegment },
        ...{ isRebuildable: () => true, reportIndexDamage: () => undefined },
      },
      disk: { checkTables },
      events: { emit: () => undefined },
      heal: () => undefined,
    });
    scrubber.start();
    return scrubber;
  }

  it.each([2e9, 30e6])(
    'fits its week, in order, on a disk that reads %d bytes a second',
    async (rate) => {
      diskBytesPerSecond = rate;
      const scrubber = start();
      await under.scheduler.advance(WEEK_MS / 2);
      expect(scrubber.view().progress).toBeCloseTo(0.5, 1);
      await under.scheduler.advance(WEEK_MS / 2 - 1);
      expect(read).toEqual(SEGMENTS.map(({ number }) => number));
      expect(scrubber.report().scrubAgeMs).toBeLessThan(DAY_MS / 2);
    },
  );

  it('checks an index of 80 GB within three hours, and again a cycle later', async () => {
    diskBytesPerSecond = 2e9;
    start();
    await under.scheduler.advance(3 * HOUR_MS);
    expect(checkedTables).toBe(INDEX.tables);
    await under.scheduler.advance(WEEK_MS + 3 * HOUR_MS);
    expect(checkedTables).toBe(2 * INDEX.tables);
  });

  it('is late after days of downtime, and catches up from where it was', async () => {
    diskBytesPerSecond = 2e9;
    const first = start(DAY_MS);
    await under.scheduler.advance(DAY_MS / 2);
    await under.scheduler.settle(tasks.stop(), HOUR_MS);
    const reached = read.length;
    expect(first.report().scrubOverdueMs).toBeUndefined();
    await under.scheduler.advance(2 * DAY_MS);
    const second = start(DAY_MS);
    await under.scheduler.advance(1_000);
    expect(second.report().scrubOverdueMs).toBeGreaterThan(DAY_MS);
    await under.scheduler.advance(DAY_MS / 3);
    const rest = SEGMENTS.slice(reached - 1).map(({ number }) => number);
    expect(read.slice(0, rest.length)).toEqual(rest);
    expect(second.report().scrubOverdueMs).toBeUndefined();
  });
});
