import { StoreDamage } from '../../../env/store-damage.js';
import { readU32be, readU48be, writeU32be, writeU48be } from '../../../stdx/bytes.js';
import { seal, unseal, unsealU48 } from '../system-keys.js';
import { SegmentTable } from './segment-table.js';

/** What the log keeps in its index for itself; ranges of a store end before these keys. */
const ownKey = (letter: number): Uint8Array => Uint8Array.of(0xff, 0xff, letter);

/** From where on frames are to be applied to the index after a crash. */
export const CHECKPOINT_KEY = ownKey(0x63);
/** Number of the last frame that was applied to the index. */
export const APPLIED_KEY = ownKey(0x6e);
/** All segments, as they were when a segment was begun; it is in the first frame of each. */
export const SEGMENTS_KEY = ownKey(0x73);

/** There when every record of the store is in the log, so that its index can be made from that alone. */
export const WHOLE_KEY = ownKey(0x77);

/** A segment number before which frames were lost. While an older segment exists, a rebuild could revive what those frames removed. */
export const GAP_KEY = ownKey(0x67);

/** The segment number under `GAP_KEY`; 0 when the log has no gap. @throws StoreDamage */
export function decodeGap(sealed: Uint8Array | undefined): number {
  const number = sealed === undefined ? 0 : unsealU48(GAP_KEY, sealed);
  if (number === undefined) throw new StoreDamage('The note of a gap in the log is damaged');
  return number;
}

/** Whether the log keeps something for itself under this key. */
export function isOwnKey(key: Uint8Array): boolean {
  return key[0] === 0xff;
}

/** Up to here the log is in tables of the index, which a crash cannot take. */
export interface Checkpoint {
  readonly segment: number;
  readonly position: number;
  /** Number of the last frame before. */
  readonly number: number;
  /** The segments at that moment, encoded. */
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

/** The checkpoint, or undefined when its bytes are damaged. */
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

/** The segments that a first frame names. */
export function decodeSegments(sealed: Uint8Array): SegmentTable | undefined {
  const body = unseal(SEGMENTS_KEY, sealed);
  return body && SegmentTable.decode(body);
}
