import { KvError } from '../core/errors.js';
import type { SentCopy } from '../core/repair/repair-messages.js';
import { STORE_LIMITS } from '../core/store-limits.js';
import { decodeDataKey, isStorableKey, type DataKey } from '../core/version/data-key.js';
import { decodeRecord } from '../core/version/record-codec.js';
import type { RecordHead } from '../core/version/record.js';
import { plainRecord } from '../core/version/plain-record.js';
import { type Clock } from '../env/clock.js';
import { pause } from '../env/pause.js';
import type { BatchOperation, HeadEntry, StorageEntry, KeyRange } from '../env/storage.js';
import type {
  ApplyOutcome,
  CheckedRecord,
  ReadOutcome,
  RecordQuery,
  StaleEntry,
  Swap,
  SystemWrite,
} from './mutation.js';
import { garbled, newerFormat } from './store-refusals.js';

/** Retry count and delay for a write while the queue is full. */
const TRIES = 100;
const RETRY_MS = 100;

/** The store operations that background tasks use. */
export interface BackgroundStore {
  scan(range: KeyRange): AsyncIterable<StorageEntry>;
  scanHeads(range: KeyRange): AsyncIterable<HeadEntry>;
  read(query: RecordQuery, done: (outcome: ReadOutcome) => void): void;
  swap(change: Swap, done: (outcome: ApplyOutcome) => void): void;
  writeSystem(write: SystemWrite, done: (outcome: ApplyOutcome) => void): void;
}

/** @throws KvError if the store has failed the operation, or had no room for it */
export function checkServed(outcome: ApplyOutcome | ReadOutcome<RecordHead>): void {
  if (outcome.kind === 'failed') throw outcome.error;
  if (outcome.kind === 'overloaded')
    throw new KvError('KV_OVERLOADED', 'the store queue on this node is full');
}

/** Verifies a record from another store. @throws KvError KV_CORRUPT, KV_FORMAT_UNKNOWN */
export function checkCopy(copy: SentCopy): CheckedRecord {
  const { dataKey } = copy;
  if (!isStorableKey(dataKey)) throw garbled();
  const plain = plainRecord(copy);
  const record = decodeRecord(dataKey, plain);
  if (typeof record === 'string') throw record === 'corrupt' ? garbled() : newerFormat();
  return { dataKey, record, compressed: plain === copy.record ? undefined : copy.record };
}

/** Starts `count` changes, and resolves to their outcomes with one promise for all. */
export function outcomesOf(
  count: number,
  start: (at: number, done: (outcome: ApplyOutcome) => void) => void,
): Promise<readonly ApplyOutcome[]> {
  return new Promise((resolve) => {
    const outcomes = new Array<ApplyOutcome>(count);
    let left = count;
    if (left === 0) resolve(outcomes);
    for (let at = 0; at < count; at++)
      start(at, (outcome) => {
        outcomes[at] = outcome;
        if (--left === 0) resolve(outcomes);
      });
  });
}

/** Reads the local record of a key. Never rejects. */
export function readCopy(
  store: Pick<BackgroundStore, 'read'>,
  key: DataKey,
  deadlineMs: number,
): Promise<ReadOutcome> {
  return new Promise((resolve) => {
    store.read({ deadlineMs, skipsCache: true, ...key }, resolve);
  });
}

/** Swaps a record. Never rejects. */
export function swapCopy(
  store: Pick<BackgroundStore, 'swap'>,
  change: Swap,
): Promise<ApplyOutcome> {
  return new Promise((resolve) => {
    store.swap(change, resolve);
  });
}

/**
 * Removes an index entry unless it belongs to the stored record, in which case that record may be
 * replaced. Never rejects.
 */
export function dropEntry(
  store: Pick<BackgroundStore, 'swap'>,
  dataKey: Uint8Array,
  expected: StaleEntry & Pick<Swap, 'deadlineMs' | 'refuses'>,
): Promise<ApplyOutcome> {
  const { deadlineMs, refuses } = expected;
  const change = { expected, by: undefined, deadlineMs, refuses, ...decodeDataKey(dataKey) };
  return swapCopy(store, change);
}

/** Writes non-record keys. Never rejects. */
export function writeSystemKeys(
  store: Pick<BackgroundStore, 'writeSystem'>,
  write: SystemWrite,
): Promise<ApplyOutcome> {
  return new Promise((resolve) => {
    store.writeSystem(write, resolve);
  });
}

/**
 * Writes non-record keys, retrying while the queue is full. Each attempt calls `operationsNow`
 * again, so a retry cannot undo a later write.
 * @throws KvError KV_STORE_FAILED, KV_NOT_READY, KV_OVERLOADED after 10 s
 */
export async function writeWithRetry(
  store: Pick<BackgroundStore, 'writeSystem'>,
  operationsNow: () => readonly BatchOperation[],
  clock: Pick<Clock, 'after'>,
): Promise<void> {
  for (let left = TRIES; ; left--) {
    const write = { operations: operationsNow(), priority: 'background' } as const;
    const outcome = await writeSystemKeys(store, write);
    if (outcome.kind === 'failed') throw outcome.error;
    if (outcome.kind !== 'overloaded') return;
    if (left === 0)
      throw new KvError('KV_OVERLOADED', 'the store queue is still full after retries');
    await pause(clock, RETRY_MS);
  }
}

/** Returns up to `limit` entries from the start of a range. */
export async function takeEntries(
  store: Pick<BackgroundStore, 'scan'>,
  range: KeyRange & { readonly limit: number },
): Promise<readonly StorageEntry[]> {
  return await Array.fromAsync(store.scan(range));
}

/** Like `takeEntries`, but reads no large values. */
export async function takeHeads(
  store: Pick<BackgroundStore, 'scanHeads'>,
  range: KeyRange & { readonly limit: number },
): Promise<readonly HeadEntry[]> {
  return await Array.fromAsync(store.scanHeads(range));
}

/** Returns the smallest key greater than `key`. */
export function keyAfter(key: Uint8Array): Uint8Array {
  const after = new Uint8Array(key.length + 1);
  after.set(key);
  return after;
}

/** Returns the deadline for a background read or change that starts now. */
export function backgroundDeadline({ clock }: { readonly clock: Clock }): number {
  return clock.monotonicMs() + STORE_LIMITS.backgroundSwapMs;
}
