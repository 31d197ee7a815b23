import { KvError } from '../../core/errors.js';
import type { NodeEnv } from '../../env/env.js';
import type { BatchOperation, KeyRange, Storage } from '../../env/storage.js';
import { NOTE_ENTRIES } from '../feed/note-format.js';
import * as hashTree from '../hash-tree/tree-keys.js';
import {
  CEILING_KEY,
  WATERMARKS,
  INDEXED_KEY,
  LOSS_KEY,
  markerKey,
  MARKERS,
  REPAIR_JOBS,
  REPAIR_TIMES,
  SCRUB_KEY,
  seal,
  sealU48,
  sequenceOf,
  unsealU48,
  WRITER_KEY,
} from '../system-keys.js';

/**
 * How far the batch sequence jumps after a loss. The last number used is unknown, but the jump
 * exceeds years of writes, so the next one is higher than any that peers have seen. Each accepted
 * loss jumps once, however often its reset is interrupted.
 */
const LEAP = 2 ** 40;
const SEQUENCE_END = 2 ** 48;
/** Keys deleted per write. */
const DELETED_AT_ONCE = 1_000;

/** State that cannot be trusted after data loss. */
const FORGOTTEN: readonly Pick<KeyRange, 'gte' | 'lt'>[] = [
  REPAIR_TIMES,
  // This node may have lost the data that these jobs repaired.
  REPAIR_JOBS,
  hashTree.DELTAS,
  hashTree.PAGES,
  hashTree.UNKNOWN_PAGES,
  // A consumer must learn that some may be missing.
  NOTE_ENTRIES,
  MARKERS,
];

export interface AcceptedLoss {
  /** Accepted losses, including this one. The store itself may have no trace of earlier jumps. */
  readonly count: number;
  /**
   * The store is an intact image, so it is still complete up to its purge watermarks. They may be all
   * that shows that the records of an older image are dead.
   */
  readonly isWhole?: boolean;
}

/**
 * Resets a store after data loss, keeping the surviving records. It clears the purge watermarks
 * unless the store is whole, invalidates the hash tree and secondary indexes, picks a new writer id, jumps the batch sequence
 * and records the time of the loss. The reset takes effect when its last write is durable, and is
 * repeated if interrupted before then.
 * @throws KvError KV_STORE_FAILED
 */
export async function resetAfterDataLoss(
  storage: Storage,
  { random, clock }: Pick<NodeEnv, 'random' | 'clock'>,
  { count, isWhole = false }: AcceptedLoss,
): Promise<void> {
  // Only an interrupted reset for this same loss can have left a higher number. Jumping again from
  // there would overtake the next loss's sequence.
  const sequence = Math.max((await lastSequence(storage)) + 1, count * LEAP);
  if (sequence + LEAP >= SEQUENCE_END)
    throw new KvError(
      'KV_STORE_FAILED',
      'this store has lost data too many times; replace the node',
    );
  if (!isWhole) await forget(storage, WATERMARKS);
  for (const range of FORGOTTEN) await forget(storage, range);
  const marker = markerKey(sequence);
  const operations: BatchOperation[] = [
    ...[hashTree.STATE_KEY, INDEXED_KEY, SCRUB_KEY].map((key) => ({ type: 'del', key }) as const),
    ...(await dropDamagedCeiling(storage)),
    { type: 'put', key: WRITER_KEY, value: seal(WRITER_KEY, random.bytes(8)) },
    {
      type: 'put',
      key: LOSS_KEY,
      value: sealU48(LOSS_KEY, Math.max(0, Math.floor(clock.wallMs()))),
    },
    { type: 'put', key: marker, value: sealU48(marker, sequence) },
  ];
  await storage.write(operations, { sync: true });
}

/** Returns how often a store with this batch number has been reset. */
export function lossesBefore(sequence: number): number {
  return Math.floor(sequence / LEAP);
}

/** Whether a store with this batch number has ever been reset. */
export function hasLostData(sequence: number): boolean {
  return sequence >= LEAP;
}

/** Returns the highest batch number found in a marker or delta. */
async function lastSequence(storage: Storage): Promise<number> {
  let last = 0;
  for (const range of [MARKERS, hashTree.DELTAS])
    for await (const { key } of storage.iterate({ ...range, reverse: true, limit: 1 }))
      last = Math.max(last, sequenceOf(key));
  return last;
}

/**
 * Deletes the clock ceiling if it is damaged. This is safe because versions under the new writer id
 * cannot collide with old ones.
 */
async function dropDamagedCeiling(storage: Storage): Promise<readonly BatchOperation[]> {
  const ceiling = await storage.get(CEILING_KEY);
  const isWhole = ceiling === undefined || unsealU48(CEILING_KEY, ceiling) !== undefined;
  return isWhole ? [] : [{ type: 'del', key: CEILING_KEY }];
}

/**
 * Deletes a key range. Every write is synced, because a later synced write does not make earlier
 * ones durable.
 */
async function forget(storage: Storage, range: Pick<KeyRange, 'gte' | 'lt'>): Promise<void> {
  let operations: BatchOperation[] = [];
  for await (const { key } of storage.iterate(range)) {
    operations.push({ type: 'del', key });
    if (operations.length < DELETED_AT_ONCE) continue;
    await storage.write(operations, { sync: true });
    operations = [];
  }
  if (operations.length > 0) await storage.write(operations, { sync: true });
}
