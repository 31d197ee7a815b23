import type { Enclosure, RecordRemoval } from '../../env/storage.js';
import { readU16be, readU32be, readU48be, writeU32be } from '../../stdx/bytes.js';
import { crc32c } from '../../stdx/crc32c.js';
import { HEAD_BYTES, type Place } from './index-entry.js';

/** `magic u32be | flags u16be | number u48be | directory length u32be | body length u32be | crc32c u32be`, then the directory and the body. */
export const FRAME_HEADER = 24;
export const MAGIC = 0x6b766672;
/** The first four bytes of every frame, used to find the next frame after a damaged one. */
export const FRAME_MAGIC = Uint8Array.of(0x6b, 0x76, 0x66, 0x72);
export const CHECKSUM_AT = 20;

/** Flags the first frame of a segment, which repeats all `m` keys and holds no records. */
export const FLAG_FIRST = 1;

/**
 * Fixed bytes at the start of every directory entry: `op u8 | codec u8 | key length u16be`. The key
 * follows.
 */
export const ENTRY = 4;
/**
 * `replaced segment u32be | replaced bytes u32be | length u32be`, followed by the head if the value
 * is large.
 */
export const PUT_FIELDS = 12;

export const PUT = 1;
export const PUT_LARGE = 2;
export const REMOVE = 3;
export const CARRIED = 4;
export const PUT_RAW = 5;
export const REMOVE_RAW = 6;
export const DROP = 7;

/** The codec of a compressed value. Its entry ends with `head | saved bytes u32be`. */
export const SNAPPY = 1;
export const SNAPPY_FIELDS = HEAD_BYTES + 4;

/**
 * The codec of a record that shares the bytes of an open proposal, earlier in the same segment. Its
 * entry ends with `head | position u32be`, and the frame's body has nothing for it.
 */
export const SHARED = 2;
export const SHARED_FIELDS = HEAD_BYTES + 4;

/** Whether a value of a frame lies in an earlier frame. */
export function isShared(frame: Pick<Frame, 'position'>, place: Place): boolean {
  return place.position < frame.position;
}

/** Log bytes that a record occupies, and frees when it is replaced. */
export function logBytesOf(key: Uint8Array, place: Place): number {
  // Count the head of a compressed value as live. The value can be tiny, and its segment would
  // otherwise always look like garbage and be rewritten for ever.
  const headBytes = place.savedBytes > 0 ? SNAPPY_FIELDS : 0;
  return ENTRY + PUT_FIELDS + headBytes + key.length + place.length;
}

/** Log bytes that a record's removal occupies. */
export function removalBytesOf(key: Uint8Array): number {
  return ENTRY + 8 + key.length;
}

/** The segment and size of the record that an operation replaces. Segment 0 means none. */
export interface ReplacedRecord {
  readonly segment: number;
  readonly bytes: number;
}

export const NOTHING_REPLACED: ReplacedRecord = { segment: 0, bytes: 0 };

/** A value in the form in which it is appended. */
export interface StoredValue {
  readonly value: Uint8Array;
  /** Describes the uncompressed value, if `value` is compressed. */
  readonly original?: Pick<Place, 'head' | 'savedBytes'> | undefined;
}

/** One change in a frame. */
export type FrameOperation =
  /**
   * Writes a record or a hint. In a decoded frame, `value` is the head of a large value, or empty
   * for a small one.
   */
  | (StoredValue & {
      readonly kind: 'put';
      readonly isNew?: boolean | undefined;
      readonly within?: Enclosure | undefined;
      /** The position in this segment that already has the value. */
      readonly sharedAt?: number | undefined;
      readonly key: Uint8Array;
    })
  /** `removal` is not stored. */
  | {
      readonly kind: 'remove';
      readonly key: Uint8Array;
      readonly removal?: RecordRemoval | undefined;
    }
  /**
   * Removes a record that may still exist in an older segment. Applies only to records written
   * before `origin`.
   */
  | { readonly kind: 'carried'; readonly key: Uint8Array; readonly origin: Origin }
  /** Writes any other key. These are small and do not count as live bytes. */
  | { readonly kind: 'put-raw'; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly kind: 'remove-raw'; readonly key: Uint8Array }
  /** Declares that the segment has no live data, so its file may be deleted. */
  | { readonly kind: 'drop'; readonly segment: number };

/** Where a removal was first written. */
export interface Origin {
  readonly segment: number;
  readonly position: number;
}

/** A frame that was read and verified, without its body. */
export interface Frame {
  readonly segment: number;
  /** The seed of its segment. */
  readonly seed: number;
  readonly position: number;
  readonly number: number;
  readonly isFirst: boolean;
  readonly directory: Uint8Array;
  /** The position after the body. */
  readonly end: number;
}

export interface FrameHeader {
  readonly directoryBytes: number;
  readonly bodyBytes: number;
}

/**
 * Reads the lengths from a frame header without verifying the checksum. Returns undefined if there
 * is no header.
 */
export function readFrameHeader(bytes: Uint8Array): FrameHeader | undefined {
  if (bytes.length < FRAME_HEADER || readU32be(bytes, 0) !== MAGIC) return undefined;
  return { directoryBytes: readU32be(bytes, 12), bodyBytes: readU32be(bytes, 16) };
}

/** The header and directory of an encoded frame. */
export function headOfFrame(frame: Uint8Array): Uint8Array {
  return frame.subarray(0, FRAME_HEADER + readU32be(frame, 12));
}

/**
 * Decodes a frame's header and directory. Returns undefined if they are damaged or were written at
 * another location.
 */
export function decodeFrame(
  bytes: Uint8Array,
  { segment, seed, position }: { segment: number; seed: number; position: number },
): Frame | undefined {
  const header = readFrameHeader(bytes);
  if (header === undefined || bytes.length < FRAME_HEADER + header.directoryBytes) return undefined;
  const whole = bytes.subarray(0, FRAME_HEADER + header.directoryBytes);
  if (readU32be(whole, CHECKSUM_AT) !== checksumOf(whole, seed, position)) return undefined;
  return {
    segment,
    seed,
    position,
    number: readU48be(whole, 6),
    isFirst: (readU16be(whole, 4) & FLAG_FIRST) !== 0,
    directory: whole.subarray(FRAME_HEADER),
    end: position + whole.length + header.bodyBytes,
  };
}

const positionBytes = new Uint8Array(4);

/** Checksums a frame's header, directory and location. */
export function checksumOf(whole: Uint8Array, seed: number, position: number): number {
  writeU32be(positionBytes, 0, position);
  const header = crc32c(whole, crc32c(positionBytes, seed), CHECKSUM_AT);
  return crc32c(whole.subarray(FRAME_HEADER), header);
}

/** A decoded directory entry. */
export interface FrameEntry {
  readonly operation: FrameOperation;
  readonly replaced: ReplacedRecord;
  /** The location of the value, for a put. */
  readonly place: Place | undefined;
}

const NO_VALUE = new Uint8Array(0);

/** Yields the entries of a frame in order, without reading values from the body. */
export function* frameEntries(frame: Frame): Generator<FrameEntry, void, undefined> {
  const cursor = new DirectoryCursor(frame);
  while (cursor.next()) yield cursor.entry();
}

/** Steps through the entries of a frame. It allocates only for those that the caller decodes. */
export class DirectoryCursor {
  readonly frame: Frame;
  /** Offsets of the current key in the directory. */
  keyStart = 0;
  keyEnd = 0;
  #op = 0;
  #codec = 0;
  #end = 0;
  /** The position and length of the current entry's part of the body. */
  #position: number;
  #length = 0;

  constructor(frame: Frame) {
    this.frame = frame;
    this.#position = frame.position + FRAME_HEADER + frame.directory.length;
  }

  get isRaw(): boolean {
    return this.#op === PUT_RAW || this.#op === REMOVE_RAW;
  }

  /** Moves to the next entry. Returns false after the last. */
  next(): boolean {
    const { directory } = this.frame;
    const at = this.#end;
    if (at >= directory.length) return false;
    const op = (this.#op = directory[at]!);
    const codec = (this.#codec = directory[at + 1]!);
    this.keyStart = at + ENTRY;
    const fields = (this.keyEnd = this.keyStart + readU16be(directory, at + 2));
    this.#position += this.#length;
    const hasBody = (op === PUT || op === PUT_LARGE) && codec !== SHARED;
    this.#length = hasBody ? readU32be(directory, fields + 8) : 0;
    if (op === PUT) this.#end = fields + PUT_FIELDS;
    else if (codec === SNAPPY) this.#end = fields + PUT_FIELDS + SNAPPY_FIELDS;
    else if (codec === SHARED) this.#end = fields + PUT_FIELDS + SHARED_FIELDS;
    else if (op === PUT_LARGE) this.#end = fields + PUT_FIELDS + HEAD_BYTES;
    else if (op === PUT_RAW) this.#end = fields + 4 + readU32be(directory, fields);
    else if (op === REMOVE_RAW) this.#end = fields;
    else this.#end = fields + (op === REMOVE || op === CARRIED ? 8 : 4);
    return true;
  }

  entry(): FrameEntry {
    const { directory, segment } = this.frame;
    const op = this.#op;
    const at = this.keyEnd;
    const key = directory.subarray(this.keyStart, at);
    if (op === PUT || op === PUT_LARGE) {
      const headEnd = at + PUT_FIELDS + HEAD_BYTES;
      const head = op === PUT ? undefined : directory.subarray(at + PUT_FIELDS, headEnd);
      const savedBytes = this.#codec === SNAPPY ? readU32be(directory, headEnd) : 0;
      const position = this.#codec === SHARED ? readU32be(directory, headEnd) : this.#position;
      const place = { segment, position, length: readU32be(directory, at + 8), savedBytes, head };
      const operation = { kind: 'put', key, value: head ?? NO_VALUE } as const;
      return { operation, replaced: readReplaced(directory, at), place };
    }
    if (op === REMOVE) {
      const replaced = readReplaced(directory, at);
      return { operation: { kind: 'remove', key }, replaced, place: undefined };
    }
    if (op === PUT_RAW)
      return entryWithoutPlace({
        kind: 'put-raw',
        key,
        value: directory.subarray(at + 4, this.#end),
      });
    if (op === REMOVE_RAW) return entryWithoutPlace({ kind: 'remove-raw', key });
    if (op !== CARRIED)
      return entryWithoutPlace({ kind: 'drop', segment: readU32be(directory, at) });
    const origin = { segment: readU32be(directory, at), position: readU32be(directory, at + 4) };
    return entryWithoutPlace({ kind: 'carried', key, origin });
  }
}

function entryWithoutPlace(operation: FrameOperation): FrameEntry {
  return { operation, replaced: NOTHING_REPLACED, place: undefined };
}

function readReplaced(directory: Uint8Array, at: number): ReplacedRecord {
  return { segment: readU32be(directory, at), bytes: readU32be(directory, at + 4) };
}
