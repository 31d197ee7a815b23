import type { Disk, RecordDisk } from '../../../src/env/storage.js';
import { LatencyMeter } from '../../../src/measures/latency-meter.js';
import type { MeasuredEnv } from '../../../src/measures/thread-sampler.js';
import { LogRecorder, MetricsRecorder } from '../../../src/sim/recorders.js';
import { SeededRandom } from '../../../src/sim/seeded-random.js';
import { LogDisk } from '../../../src/store/log/log-disk.js';
import { LOG_LIMITS } from '../../../src/store/log/log-limits.js';
import { openStore, type OpenedStore } from '../../../src/store/open-store.js';
import { Store } from '../../../src/store/store.js';
import { formatOneRecords } from './format-one.js';

/** Tests open thousands of stores, and V8 runs a full collection for every 64 MiB of buffers. */
export const SMALL_CACHE = { ...LOG_LIMITS, placeCacheBytes: 256 * 1024 };

/** Small buffers, so that LevelDB switches its logs and writes tables within a test. */
const SMALL = { cacheBytes: 1 << 20, writeBufferBytes: 128 * 1024, maxFileBytes: 1 << 20 };

/** Each open gets a different seed, as a new process would. */
let seed = 1;

type StoreEnv = Pick<
  MeasuredEnv,
  'clock' | 'random' | 'disk' | 'records' | 'meter' | 'metrics' | 'log' | 'buggify'
>;

/** Returns the environment for a store, with the real disk and clock. */
export function storeEnv(disk: Disk): StoreEnv {
  const clock = {
    wallMs: () => Date.now(),
    monotonicMs: () => performance.now(),
    after: (delayMs: number, run: () => void) => {
      const timer = setTimeout(run, delayMs);
      return { cancel: () => clearTimeout(timer) };
    },
  };
  const log = new LogRecorder().logger('store');
  const [metrics, random] = [new MetricsRecorder(), new SeededRandom(seed++)];
  const records = new LogDisk({ clock, disk, log, random }, SMALL_CACHE);
  const meter = new LatencyMeter(clock);
  return { clock, meter, disk, records, log, metrics, random, buggify: () => false };
}

/** A disk failure fails the test. */
const readiness = {
  fail: (error: Error) => {
    throw error;
  },
};

/** Opens a store with small buffers. A disk failure fails the test. */
export async function openSmall(disk: Disk, records?: RecordDisk): Promise<Store> {
  const env = { ...storeEnv(disk), ...(records && { records }) };
  return await Store.open({ env, readiness, options: SMALL });
}

/** Opens a store with small buffers and its hash tree, as a node does. */
export async function openSmallWithTree(
  disk: Disk,
  acceptLoss?: (what: string) => void,
): Promise<OpenedStore> {
  return await openStore({ env: storeEnv(disk), readiness, options: SMALL, acceptLoss });
}

/** Like `openSmallWithTree`, but the store writes format 1. */
export async function openFormatOne(disk: Disk): Promise<OpenedStore> {
  const env = { ...storeEnv(disk), records: formatOneRecords(disk) };
  return await openStore({ env, readiness, options: SMALL });
}
