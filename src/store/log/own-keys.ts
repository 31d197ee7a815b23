import { StoreDamage } from '../../env/store-damage.js';
import { equalBytes, readU32be, readU48be, writeU32be, writeU48be } from '../../stdx/bytes.js';
import { seal, unseal, unsealU48 } from '../system-keys.js';
import { SegmentTable } from './segment-table.js';

/** Builds one of the log's internal keys, which sort after all of the store's key ranges. */
const ownKey = (letter: number): Uint8Array => Uint8Array.of(0xff, 0xff, letter);

/** The position from which frames are replayed after a crash. */
export const CHECKPOINT_KEY = ownKey(0x63);
/** The number of the last frame applied to the index. */
export const APPLIED_KEY = ownKey(0x6e);
/** The segment table at the start of a segment, stored in that segment's first frame. */
export const SEGMENTS_KEY = ownKey(0x73);

/** The progress of an unfinished rebuild. */
export const REBUILD_KEY = ownKey(0x72);

/** All keys except the log's internal ones. */
export const STORE_KEYS = { gte: new Uint8Array(0), lt: Uint8Array.of(0xff, 0xff) } as const;

/** Whether the key says how far the index has followed the log. The log holds no such key. */
export function isPositionKey(key: Uint8Array): boolean {
  return [CHECKPOINT_KEY, APPLIED_KEY, REBUILD_KEY].some((own) => equalBytes(own, key));
}

/** Present when every record is in the log, so that the index can be rebuilt from the log alone. */
export const WHOLE_KEY = ownKey(0x77);

/** The bytes that compression saves in the live records. Absent until it is first used. */
export const SAVED_KEY = ownKey(0x7a);

/** A segment number before which frames were lost. While an older segment exists, a rebuild could revive what those frames removed. */
export const GAP_KEY = ownKey(0x67);

/** The segment number under `GAP_KEY`; 0 when the log has no gap. @throws StoreDamage */
export function decodeGap(sealed: Uint8Array | undefined): number {
  const number = sealed === undefined ? 0 : unsealU48(GAP_KEY, sealed);
  if (number === undefined) throw new StoreDamage('The log gap marker is damaged');
  return number;
}

/** Whether this is one of the log's internal keys. */
export function isOwnKey(key: Uint8Array): boolean {
  return key[0] === 0xff;
}

/** A log position up to which all frames are in synced index tables. */
export interface Checkpoint {
  readonly segment: number;
  readonly position: number;
  /** The last frame before this position. */
  readonly number: number;
  /** The encoded segment table at this position. */
  readonly table: Uint8Array;
}

const FIXED = 14;

export function encodeCheckpoint({ segment, position, number, table }: Checkpoint): Uint8Array {
  const body = new Uint8Array(FIXED + table.length);
  writeU32be(body, 0, segment);
  writeU32be(body, 4, position);
  writeU48be(body, 8, number);
  body.set(table, FIXED);
  return seal(CHECKPOINT_KEY, body);
}

/** Decodes a checkpoint. Returns undefined if it is damaged. */
export function decodeCheckpoint(sealed: Uint8Array): Checkpoint | undefined {
  const body = unseal(CHECKPOINT_KEY, sealed);
  if (body === undefined || body.length < FIXED) return undefined;
  return {
    segment: readU32be(body, 0),
    position: readU32be(body, 4),
    number: readU48be(body, 8),
    table: body.subarray(FIXED),
  };
}

/** Decodes the segment table in a first frame. */
export function decodeSegments(sealed: Uint8Array): SegmentTable | undefined {
  const body = unseal(SEGMENTS_KEY, sealed);
  return body && SegmentTable.decode(body);
}
