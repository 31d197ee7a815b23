import type { Random } from '../env/random.js';
import type { BatchOperation, Storage } from '../env/storage.js';
import { StoreDamage } from '../env/store-damage.js';
import { readU32be } from '../stdx/bytes.js';
import { INDEXES } from './indexes/index-builder.js';
import { damaged, readMarkers, SequenceMarkers, type MarkerWindow } from './sequence-markers.js';
import type { StoredSiblingState } from './siblings/shard-siblings.js';
import {
  CEILING_KEY,
  EXPIRED_KEY,
  FORMER_EXPIRED_KEY,
  INDEXED_KEY,
  LOSS_KEY,
  seal,
  sealU48,
  unseal,
  unsealU48,
  WRITER_KEY,
  DOT_SALTS_KEY,
  SIBLING_COUNT_KEY,
} from './system-keys.js';

/**
 * Identifies the shard that issued a version. It is 64 random bits, never reused by another shard
 * or after data loss.
 */
export interface WriterId {
  readonly hi: number;
  readonly lo: number;
}

/** Shard state recovered from earlier runs. */
export interface RecoveredShard {
  readonly markers: MarkerWindow;
  readonly writerId: WriterId;
  /** Zero when no ceiling was ever reserved. */
  readonly ceilingMs: number;
  /** The expiry watermark, unless it is missing or damaged. Only a wrong clock needs it. */
  readonly expiredMs?: number | undefined;
  readonly formerExpiredMs?: number | undefined;
  /** When an unrepaired data loss was accepted, in Unix ms. Undefined if there is none. */
  readonly lossMs: number | undefined;
  readonly siblings?: StoredSiblingState | undefined;
}

/**
 * Recovers a shard's state from an open storage. A new shard gets its writer id in batch 1. With
 * `isExpected`, the shard must already exist.
 * @throws StoreDamage when data is damaged or missing
 */
export async function recoverShard(
  storage: Storage,
  random: Random,
  isExpected = false,
): Promise<RecoveredShard> {
  const markers = await readMarkers(storage);
  const [writer, ceiling, loss, salts, count, expired, former] = await storage.getMany([
    WRITER_KEY,
    CEILING_KEY,
    LOSS_KEY,
    DOT_SALTS_KEY,
    SIBLING_COUNT_KEY,
    EXPIRED_KEY,
    FORMER_EXPIRED_KEY,
  ]);
  if (markers.last === 0 && writer === undefined) {
    // Batch 1 is durable before a node asks to join.
    if (isExpected) throw new StoreDamage("This node's store is missing");
    return await beginShard(storage, random);
  }
  // Batch 1 writes both the writer id and a marker, and the newest marker is never deleted.
  if (markers.last === 0) throw damaged('batch sequence');
  const body = writer && unseal(WRITER_KEY, writer);
  if (body?.length !== 8) throw damaged('writer id');
  const ceilingMs = ceiling === undefined ? 0 : unsealU48(CEILING_KEY, ceiling);
  if (ceilingMs === undefined) throw damaged('clock ceiling');
  const lossMs = loss === undefined ? undefined : unsealU48(LOSS_KEY, loss);
  if (loss !== undefined && lossMs === undefined) throw damaged('data loss marker');
  return {
    markers,
    writerId: { hi: readU32be(body, 0), lo: readU32be(body, 4) },
    ceilingMs,
    expiredMs: expired && unsealU48(EXPIRED_KEY, expired),
    formerExpiredMs: former && unsealU48(FORMER_EXPIRED_KEY, former),
    lossMs,
    siblings: (salts ?? count) && { salts, count },
  };
}

async function beginShard(storage: Storage, random: Random): Promise<RecoveredShard> {
  const id = random.bytes(8);
  const first = new SequenceMarkers({ low: 0, last: 0 });
  const begun: readonly BatchOperation[] = [
    { type: 'put', key: WRITER_KEY, value: seal(WRITER_KEY, id) },
    { type: 'put', key: INDEXED_KEY, value: sealU48(INDEXED_KEY, INDEXES) },
  ];
  await storage.write([...begun, ...first.stamp()], { sync: true });
  const writerId = { hi: readU32be(id, 0), lo: readU32be(id, 4) };
  return { markers: { low: 1, last: first.last }, writerId, ceilingMs: 0, lossMs: undefined };
}
