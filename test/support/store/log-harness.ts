import { OPEN_KEYS } from '../../../src/core/serial/state-format.js';
import type { Clock } from '../../../src/env/clock.js';
import type { BatchOperation, Disk, KeyBounds, Storage } from '../../../src/env/storage.js';
import type { MemoryDisk } from '../../../src/sim/memory-disk.js';
import { LogRecorder } from '../../../src/sim/recorders.js';
import { SeededRandom } from '../../../src/sim/seeded-random.js';
import { assert } from '../../../src/stdx/assert.js';
import { readU32be, utf8Decode, utf8Encode, writeU32be } from '../../../src/stdx/bytes.js';
import type { Prng } from '../../../src/stdx/prng.js';
import { logBytesOf } from '../../../src/store/log/frame.js';
import { decodeIndexEntry, type Place } from '../../../src/store/log/index-entry.js';
import type { LogLimits } from '../../../src/store/log/log-limits.js';
import type { LogStorage } from '../../../src/store/log/log-storage.js';
import { openLogStorage } from '../../../src/store/log/open-log-storage.js';
import { CHECKPOINT_KEY, decodeCheckpoint } from '../../../src/store/log/own-keys.js';
import { RECORD_RANGES } from '../../../src/store/log/record-keys.js';
import { SegmentTable } from '../../../src/store/log/segment-table.js';
import { segmentName } from '../../../src/store/log/segment.js';
import { unseal, seal } from '../../../src/store/system-keys.js';
import { lowestBudget } from '../cluster/fixed-budget.js';
import { turn } from './store-harness.js';

/** Limits small enough that a few writes roll segments and take checkpoints. */
export const SMALL_LOG: LogLimits = {
  segmentBytes: { max: 16 * 1024, min: 4 * 1024 },
  placeCacheBytes: 256 * 1024,
  checkpoint: { bytes: 8 * 1024, operations: 40, ms: 60_000 },
  garbage: { from: 0.2, to: 0.35, minBytes: 4 * 1024 },
  removals: 0.1,
  moveBytes: 2 * 1024,
  keyFileShare: 0.25,
};

/**
 * A clock that advances on each reading. Short timers fire immediately, long ones when nothing else
 * is pending.
 */
function hastyClock(): Clock {
  let nowMs = 0;
  return {
    wallMs: () => nowMs,
    monotonicMs: () => (nowMs += 1),
    after: (delayMs, run) => {
      let isCancelled = false;
      void (delayMs < 50 ? Promise.resolve() : turn()).then(() => {
        if (!isCancelled) run();
      });
      return {
        cancel: () => {
          isCancelled = true;
        },
      };
    },
  };
}

export const INDEX_OPTIONS = {
  cacheBytes: 1 << 20,
  writeBufferBytes: 1 << 20,
  maxFileBytes: 1 << 20,
};

export async function openLog(
  disk: Disk,
  options: {
    readonly hasLog?: boolean;
    readonly isStarted?: boolean;
    readonly clock?: Clock;
    readonly hasClients?: boolean;
    readonly acceptsLoss?: boolean;
    readonly limits?: LogLimits;
    readonly log?: LogRecorder;
    readonly reserveBytes?: number;
    readonly cacheBytes?: number;
    /** Whether all records are compressed; undefined if that is not known yet. */
    readonly compresses?: () => boolean | undefined;
    readonly lost?: readonly KeyBounds[] | undefined;
  } = {},
): Promise<LogStorage> {
  const { hasLog = true, isStarted = true, cacheBytes = INDEX_OPTIONS.cacheBytes } = options;
  const clock = options.clock ?? hastyClock();
  const env = {
    disk,
    background: lowestBudget(clock, () => options.hasClients === true),
    clock,
    random: new SeededRandom(1),
    log: (options.log ?? new LogRecorder()).logger('log'),
  };
  const compressedNamespaces = (): ReadonlySet<number> | undefined => {
    const isOn = options.compresses?.();
    return isOn === undefined
      ? undefined
      : Object.assign(new Set(isOn ? [0] : []), { has: () => isOn });
  };
  const storage = await openLogStorage({
    env,
    folder: 'index',
    logFolder: 'log',
    options: {
      ...INDEX_OPTIONS,
      cacheBytes,
      reserveBytes: options.reserveBytes,
      compressedNamespaces,
    },
    lost: options.lost,
    hasLog,
    acceptsLoss: options.acceptsLoss,
    limits: options.limits ?? SMALL_LOG,
  });
  if (isStarted) storage.start();
  return storage;
}

/** The start of the key of an open proposal. */
export const PROPOSAL = utf8Decode(OPEN_KEYS.gte);
const PREFIXES = ['d', 'd', 'd', PROPOSAL, 'h', 'm', 'x'];

/** All keys except the log's internal ones. */
const ALL = { gte: Uint8Array.of(0), lt: Uint8Array.of(0xff) };

/** Encodes a test key. Its first letter decides whether its values are stored in the log. */
export function keyOf(name: string): Uint8Array {
  return utf8Encode(name);
}

/** Builds a value that, like a record, ends with a checksum of its key and body. */
export function valueOf(key: Uint8Array, version: number, length: number): Uint8Array {
  const body = new Uint8Array(Math.max(4, length)).fill(version % 251);
  writeU32be(body, 0, version);
  return seal(key, body);
}

/** Returns the version in a value, or undefined if the value is corrupt. */
function versionOf(key: Uint8Array, value: Uint8Array): number | undefined {
  const body = unseal(key, value);
  return body && readU32be(body, 0);
}

/** Returns every key in a storage with the version of its value. */
export async function contentOf(
  storage: Pick<LogStorage, 'iterate'>,
): Promise<Map<string, number>> {
  const content = new Map<string, number>();
  for await (const { key, value } of storage.iterate(ALL))
    content.set(utf8Decode(key), versionOf(key, value) ?? NaN);
  return content;
}

/**
 * Draws a batch of small and large changes to a few keys, with a function that applies it to a
 * model.
 */
export function drawBatch(
  random: Prng,
  version: number,
  prefixes = PREFIXES,
): {
  readonly operations: readonly BatchOperation[];
  readonly apply: (to: Map<string, number>) => void;
} {
  const operations: BatchOperation[] = [];
  const changes: [string, number | undefined][] = [];
  const count = 1 + random.int(6);
  for (let i = 0; i < count; i++) {
    const name = `${prefixes[random.int(prefixes.length)]!}${random.int(12)}`;
    const key = keyOf(name);
    const isLarge = /^[dhp]/.test(name) && random.int(2) === 0;
    if (random.int(4) === 0) {
      operations.push({ type: 'del', key });
      changes.push([name, undefined]);
    } else {
      const length = isLarge ? 2040 + random.int(900) : random.int(20);
      operations.push({ type: 'put', key, value: valueOf(key, version + i, length) });
      changes.push([name, version + i]);
    }
  }
  const apply = (to: Map<string, number>): void => {
    for (const [name, value] of changes)
      if (value === undefined) to.delete(name);
      else to.set(name, value);
  };
  return { operations, apply };
}

/**
 * Returns the live bytes per segment of a closed storage, as the log counted them and as recounted
 * from the index.
 */
export async function countsOf(disk: Disk): Promise<{
  readonly counted: ReadonlyMap<number, number>;
  readonly recounted: ReadonlyMap<number, number>;
  readonly totalBytes: number;
}> {
  const index = await disk.openStorage('index', INDEX_OPTIONS);
  const sealed = await index.get(CHECKPOINT_KEY);
  const checkpoint = sealed && decodeCheckpoint(sealed);
  assert(checkpoint !== undefined, 'a clean stop leaves a checkpoint');
  const table = SegmentTable.decode(checkpoint.table);
  const recounted = new Map(table.all().map(({ number }) => [number, 0]));
  for (const range of RECORD_RANGES)
    for await (const { key, value } of index.iterate(range)) {
      const place = decodeIndexEntry(key, value)?.place;
      assert(place !== undefined, 'the index entry decodes');
      recounted.set(place.segment, (recounted.get(place.segment) ?? 0) + logBytesOf(key, place));
    }
  await index.close();
  const counted = new Map(table.all().map(({ number, liveBytes }) => [number, liveBytes]));
  return { counted, recounted, totalBytes: table.totals.bytes };
}

export const LARGE = 2500;

/** Writes a version of a value. The value is large unless its key is `dsmall`. */
export async function put(storage: Storage, name: string, version: number): Promise<void> {
  const key = keyOf(name);
  const value = valueOf(key, version, name === 'dsmall' ? 200 : LARGE);
  await storage.write([{ type: 'put', key, value }], { sync: true });
}

/** Writes a derived key. Only values are live in the log, so this is garbage immediately. */
export async function putGarbage(storage: LogStorage): Promise<void> {
  await storage.write([{ type: 'put', key: keyOf('x'), value: new Uint8Array(4 * LARGE) }]);
}

/** Overwrites other keys until the collector has processed every segment worth collecting. */
export async function fillWithGarbage(storage: Storage): Promise<void> {
  for (let i = 0; i < 60; i++) await put(storage, `dother${i % 3}`, i);
  for (let i = 0; i < 50; i++) await turn();
}

/** Returns a value's location according to the index. */
export function placeOf(disk: MemoryDisk, name: string): Place {
  const key = keyOf(name);
  const held = disk.rawValue('index', key);
  const place = held && decodeIndexEntry(key, held)?.place;
  assert(place !== undefined, 'the value is in the log');
  return place;
}

/** Flips a bit of a value or, with a negative offset, of its frame's directory. */
export function changeInLog(disk: MemoryDisk, name: string, offset = 100): void {
  const { segment, position } = placeOf(disk, name);
  const part = { name: segmentName(segment), position: position + offset, length: 1 };
  disk.logFiles('log').damage(part, ([byte = 0]) => Uint8Array.of(byte ^ 1));
}
