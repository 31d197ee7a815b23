import { describe, expect, it } from 'vitest';
import type { LogFigures } from '../../../src/core/views/log-views.js';
import type { Disk } from '../../../src/env/storage.js';
import { TaskGroup } from '../../../src/env/task-group.js';
import { eachTurn } from '../../../src/host/turn.js';
import { LatencyMeter } from '../../../src/measures/latency-meter.js';
import { MemoryDisk } from '../../../src/sim/memory-disk.js';
import { LogRecorder, MetricsRecorder } from '../../../src/sim/recorders.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { SeededRandom } from '../../../src/sim/seeded-random.js';
import { SimProcess } from '../../../src/sim/sim-process.js';
import { Prng } from '../../../src/stdx/prng.js';
import { DiskReserve } from '../../../src/store/disk-reserve.js';
import { LOG_FOLDER } from '../../../src/store/format.js';
import { LogDisk } from '../../../src/store/log/log-disk.js';
import { LOG_LIMITS, type LogLimits } from '../../../src/store/log/log-limits.js';
import type { ApplyOutcome } from '../../../src/store/mutation.js';
import { STORE_OPTIONS } from '../../../src/store/store-options.js';
import { Store } from '../../../src/store/store.js';
import { mutation, type Shape } from '../../support/store/store-harness.js';

const DISK_BYTES = 12 * 1024 * 1024;
const WRITERS = 8;
const HOUR_MS = 3_600_000;
/** The production ratios, with sizes scaled down. */
const LIMITS: LogLimits = {
  ...LOG_LIMITS,
  segmentBytes: { ...LOG_LIMITS.segmentBytes, min: 128 * 1024 },
  garbage: { ...LOG_LIMITS.garbage, minBytes: 1024 * 1024 },
  moveBytes: 16 * 1024,
};

/** A store and its disk reserve on a small disk. */
class SmallDisk {
  readonly scheduler = new Scheduler(eachTurn);
  readonly clock = new SimProcess('n1', this.scheduler);
  /** Only the collector reads the log, so this delay slows nothing else. */
  readMs = 0;
  readonly disk = new MemoryDisk();
  reserve!: DiskReserve;
  store!: Store;
  diskBytes = DISK_BYTES;
  valueBytes = 8192;
  keys = 0;
  refused = 0;
  #version = 0;

  get log(): LogFigures {
    return this.store.engine.logFigures();
  }

  async fill(liveShare: number): Promise<this> {
    this.disk.setFreeBytes(this.diskBytes);
    const env = {
      clock: this.clock,
      disk: this.#slowDisk(),
      random: new SeededRandom(1),
      log: new LogRecorder().logger('n1'),
      metrics: new MetricsRecorder(),
      buggify: () => false,
    };
    const reserveBytes = this.diskBytes / 25;
    const tasks = new TaskGroup(env.clock);
    this.reserve = new DiskReserve({ tasks, env, events: { emit: () => undefined }, reserveBytes });
    const opening = Store.open({
      env: { ...env, meter: new LatencyMeter(env.clock), records: new LogDisk(env, LIMITS) },
      readiness: { fail: () => undefined },
      options: { ...STORE_OPTIONS, reserveBytes },
      refuses: (use, bytes) => this.reserve.refuse(use, bytes),
    });
    this.store = await this.scheduler.settle(opening, HOUR_MS);
    await this.reserve.start(this.store.engine.logUpkeep());
    this.keys = Math.floor((this.diskBytes * liveShare) / this.valueBytes);
    await this.put(this.keys, (n) => n);
    return this;
  }

  put(count: number, pick: (n: number) => number): Promise<void> {
    const value = new Uint8Array(this.valueBytes);
    return this.change(count, (n) => ({ key: `k${pick(n)}`, value }));
  }

  /** Writes as fast as the store allows. */
  async change(count: number, shapeOf: (n: number) => Omit<Shape, 'ms'>): Promise<void> {
    let next = 0;
    const write = async (): Promise<void> => {
      while (next < count) {
        const change = mutation({ ms: ++this.#version, ...shapeOf(next++) });
        const outcome = await new Promise<ApplyOutcome>((done) => this.store.apply(change, done));
        if (outcome.kind === 'written') continue;
        expect(outcome).toMatchObject({ error: { code: 'KV_DISK_FULL' } });
        this.refused += 1;
        await this.#wait(1);
      }
    };
    await this.scheduler.settle(Promise.all(Array.from({ length: WRITERS }, write)), HOUR_MS);
  }

  #wait(ms: number): Promise<void> {
    return new Promise((resolve) => this.clock.after(ms, resolve));
  }

  #slowDisk(): Disk {
    const disk = this.disk.session((step) => (step === 'read' ? undefined : this.#wait(1)));
    const openLog: Disk['openLog'] = async (folder) => {
      const files = await disk.openLog(folder);
      const read = files.read.bind(files);
      files.read = async (...part) => {
        if (this.readMs > 0) await this.#wait(this.readMs);
        return await read(...part);
      };
      return files;
    };
    return { ...disk, openLog };
  }
}

const LOADS: Record<string, (keys: number, random: Prng) => number> = {
  uniform: (keys, random) => random.int(keys),
  skewed: (keys, random) => random.int(1 + random.int(1 + random.int(keys))),
  'hot-key': () => 0,
};

describe.each([0.65, 0.8, 0.85])('with %f of the disk live', (liveShare) => {
  it.each(Object.entries(LOADS))('no %s overwrite is refused', async (_, pick) => {
    const small = await new SmallDisk().fill(liveShare);
    const random = new Prng(5);
    await small.put(small.keys, () => pick(small.keys, random));
    expect(small.refused).toBe(0);
  });

  it('writers wait for a slow collector, and none is refused', async () => {
    const small = await new SmallDisk().fill(liveShare);
    const random = new Prng(6);
    small.readMs = 150;
    await small.put(small.keys, () => random.int(small.keys));
    expect(small.refused).toBe(0);
  });
});

describe('a disk that live data has filled', () => {
  it('refuses new values, takes deletes, and then takes values again', async () => {
    const small = await new SmallDisk().fill(1);
    expect(small.refused).toBeGreaterThan(0);
    expect(small.log.neededBytes).toBeGreaterThan(0.9 * DISK_BYTES);
    small.refused = 0;
    await small.change(small.keys / 5, (n) => ({ key: `k${5 * n}`, tombstone: true }));
    expect(small.refused).toBe(0);
    await small.scheduler.advance(60_000);
    expect(small.reserve.fullness()).toBeUndefined();
  });

  it('stops moving records once that frees nothing', async () => {
    const small = new SmallDisk();
    // The log repeats the head of each value, which is 5 % of one that is just too large for the index.
    small.valueBytes = 500;
    small.diskBytes /= 4;
    await small.fill(0.85);
    await small.scheduler.advance(10_000);
    const { movedBytes } = small.log;
    await small.scheduler.advance(10_000);
    expect(small.log.movedBytes).toBe(movedBytes);
  });
});

it('a shortage of space does not make the collector copy segments that a backup has linked', async () => {
  const small = await new SmallDisk().fill(0.8);
  const files = small.disk.logFiles(LOG_FOLDER);
  for (const { name } of files.list()) files.linked.add(name);
  await small.put(0.17 * small.keys, (n) => 5 * n);
  await small.scheduler.advance(60_000);
  expect(small.log.movedBytes).toBe(0);
});
