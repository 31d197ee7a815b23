import { describe, expect, it } from 'vitest';
import type { BatchOperation } from '../../../../src/env/storage.js';
import { eachTurn } from '../../../../src/host/turn.js';
import { MemoryDisk } from '../../../../src/sim/memory-disk.js';
import { LogRecorder } from '../../../../src/sim/recorders.js';
import { Scheduler } from '../../../../src/sim/scheduler.js';
import { SimProcess } from '../../../../src/sim/sim-process.js';
import { Prng } from '../../../../src/stdx/prng.js';
import { LOG_LIMITS, type LogLimits } from '../../../../src/store/log/log-limits.js';
import type { LogStorage } from '../../../../src/store/log/log-storage.js';
import { keyOf, openLog, valueOf } from '../../../support/store/log-harness.js';

const KEYS = 2_000;
const VALUE_BYTES = 4096;
const BATCH = 10;
const HOUR_MS = 3_600_000;
const NEVER = new AbortController().signal;
/** The production ratios, with sizes scaled down to 8 MB of data. */
const LIMITS: LogLimits = {
  ...LOG_LIMITS,
  segmentBytes: { ...LOG_LIMITS.segmentBytes, min: 64 * 1024 },
  garbage: { ...LOG_LIMITS.garbage, minBytes: 128 * 1024 },
  moveBytes: 16 * 1024,
};

function put(n: number): BatchOperation {
  const key = keyOf(`d${n}`);
  return { type: 'put', key, value: valueOf(key, n, VALUE_BYTES) };
}

function del(n: number): BatchOperation {
  return { type: 'del', key: keyOf(`d${n}`) };
}

/** A loaded log on a disk whose operations take virtual time, so that a writer can outrun the collector. */
class LoadedLog {
  readonly scheduler = new Scheduler(eachTurn);
  readonly log = new LogRecorder();
  stepMs = 1;
  readonly disk = new MemoryDisk({
    hold: () => new Promise((resolve) => this.scheduler.after(this.stepMs, resolve)),
  });
  storage!: LogStorage;

  static async load(): Promise<LoadedLog> {
    const loaded = new LoadedLog();
    await loaded.open();
    await loaded.write(KEYS, (n) => [put(n)]);
    return loaded;
  }

  async open(reserveBytes = 0, cacheBytes = 1 << 20): Promise<void> {
    const clock = new SimProcess('log', this.scheduler);
    this.storage = await this.run(
      openLog(this.disk, { clock, limits: LIMITS, log: this.log, reserveBytes, cacheBytes }),
    );
  }

  run<T>(work: Promise<T>): Promise<T> {
    return this.scheduler.settle(work, HOUR_MS);
  }

  /** Returns the total size of the log files, in multiples of the value size. */
  size(): number {
    return (
      this.disk
        .logFiles('log')
        .list()
        .reduce((sum, { bytes }) => sum + bytes, 0) / VALUE_BYTES
    );
  }

  /** Writes at full speed and returns the peak size. */
  async write(count: number, change: (n: number) => readonly BatchOperation[]): Promise<number> {
    let peak = 0;
    for (let n = 0; n < count; n += BATCH) {
      const batch = Array.from({ length: BATCH }, (_, i) => change(n + i)).flat();
      await this.run(this.storage.write(batch));
      peak = Math.max(peak, this.size());
    }
    return peak;
  }
}

describe('the log stays below 1.5 times its live data', () => {
  const loads: Record<string, (n: number, random: Prng) => readonly BatchOperation[]> = {
    'uniform overwrites': (_, random) => [put(random.int(KEYS))],
    'skewed overwrites': (_, random) => [put(random.int(1 + random.int(1 + random.int(KEYS))))],
    'one hot key': () => [put(0)],
    'new keys while the oldest expire': (n) => [put(KEYS + n), del(n)],
  };

  it.each(Object.entries(loads))('under %s', async (_, load) => {
    const loaded = await LoadedLog.load();
    const random = new Prng(5);
    expect(await loaded.write(3 * KEYS, (n) => load(n, random))).toBeLessThan(1.5 * KEYS);
  });

  it('after deletes only', async () => {
    const loaded = await LoadedLog.load();
    await loaded.write(KEYS, (n) => (n % 4 === 0 ? [] : [del(n)]));
    await loaded.scheduler.advance(60_000);
    expect(loaded.size()).toBeLessThan((1.5 * KEYS) / 4);
  });
});

describe('a log with recent receipts', () => {
  /** Overwrites most values. The receipts allow half as much garbage again. */
  async function afterSerialWrites(freeBytes?: number): Promise<LoadedLog> {
    const loaded = await LoadedLog.load();
    loaded.disk.setFreeBytes(freeBytes);
    const receipt = (n: number): BatchOperation => {
      const key = keyOf(`p\u0002${n}`);
      return { type: 'put', key, value: valueOf(key, n, 8), isNew: true };
    };
    await loaded.write(1_400, (n) => [put(n), ...[0, 1, 2].map((i) => receipt(3 * n + i))]);
    return loaded;
  }

  it('keeps its garbage until they are 16 minutes old', async () => {
    const loaded = await afterSerialWrites();
    expect(loaded.storage.logFigures().freedSegments).toBe(0);

    await loaded.scheduler.advance(18 * 60_000);
    await loaded.run(loaded.storage.write([put(0)]));
    await loaded.scheduler.advance(60_000);
    expect(loaded.size()).toBeLessThan(1.5 * KEYS);
  });

  it('collects as usual if the disk has little room', async () => {
    const loaded = await afterSerialWrites(KEYS * VALUE_BYTES);
    expect(loaded.storage.logFigures().freedSegments).toBeGreaterThan(0);
  });
});

describe('a reclaim', () => {
  async function withLittleGarbage(): Promise<LoadedLog> {
    const loaded = await LoadedLog.load();
    await loaded.write(KEYS, (n) => (n % 8 === 0 ? [del(n)] : []));
    await loaded.scheduler.advance(60_000);
    expect(loaded.size()).toBeGreaterThan(KEYS);
    return loaded;
  }

  it('frees garbage that is below the threshold of the collector', async () => {
    const loaded = await withLittleGarbage();
    await loaded.run(loaded.storage.reclaim(NEVER));
    expect(loaded.size()).toBeLessThan(0.93 * KEYS);
  });

  it('takes no space for segments that a backup has linked, while space is short', async () => {
    const loaded = await withLittleGarbage();
    const files = loaded.disk.logFiles('log');
    for (const { name } of files.list()) files.linked.add(name);
    await loaded.run(loaded.storage.close());
    loaded.disk.setFreeBytes(KEYS * VALUE_BYTES);
    await loaded.open(2 * KEYS * VALUE_BYTES);
    await loaded.run(loaded.storage.reclaim(NEVER));
    expect(loaded.storage.logFigures().movedBytes).toBe(0);
    files.linked.clear();
    await loaded.run(loaded.storage.reclaim(NEVER));
    expect(loaded.size()).toBeLessThan(0.93 * KEYS);
  });

  it('skips segments whose live records do not fit on the disk', async () => {
    const loaded = await withLittleGarbage();
    loaded.disk.setFreeBytes(4 * VALUE_BYTES);
    await loaded.run(loaded.storage.reclaim(NEVER));
    await loaded.run(loaded.storage.write([del(1)]));
    expect(loaded.storage.logFigures().movedBytes).toBe(0);
  });
});

it('a long rebuild logs its progress and the time left', async () => {
  const loaded = await LoadedLog.load();
  await loaded.run(loaded.storage.close());
  loaded.disk.loseFolder('index');
  loaded.stepMs = 500;
  await loaded.open(0, 32 * 1024);
  const text = JSON.stringify(loaded.log.lines);
  expect(text).toMatch(/rebuilding the index, step 1 of 2: \d+ %, \S+ left/);
  expect(text).toMatch(/rebuilding the index, step 2 of 2: \d+ %, \S+ left/);
});
