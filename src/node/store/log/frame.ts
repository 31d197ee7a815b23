import { readU16be, readU32be, readU48be, writeU32be } from '../../../stdx/bytes.js';
import { crc32c } from '../../../stdx/crc32c.js';
import { HEAD_BYTES, type Place } from './index-entry.js';

/** `magic u32be | flags u16be | number u48be | directory length u32be | body length u32be | crc32c u32be`, then the directory and the body. */
export const FRAME_HEADER = 24;
export const MAGIC = 0x6b766672;
/** The first four bytes of every frame, by which later ones are looked for behind a damaged one. */
export const FRAME_MAGIC = Uint8Array.of(0x6b, 0x76, 0x66, 0x72);
export const CHECKSUM_AT = 20;

/** All `m` keys are in this frame, and only those: it begins a segment. */
export const FLAG_FIRST = 1;

/** `op u8 | codec u8 | key length u16be | key`, with which every entry of a directory begins. */
export const ENTRY = 4;
/** `replaced segment u32be | replaced bytes u32be | length u32be`, before a value or its head. */
export const PUT_FIELDS = 12;

export const PUT = 1;
export const PUT_LARGE = 2;
export const REMOVE = 3;
export const CARRIED = 4;
export const PUT_RAW = 5;
export const REMOVE_RAW = 6;
export const DROP = 7;

/** Bytes of the log that a copy takes, and gives back when it is replaced. */
export function logBytesOf(key: Uint8Array, place: Place): number {
  return ENTRY + PUT_FIELDS + key.length + place.length;
}

/** Bytes that the removal of a record takes. */
export function removalBytesOf(key: Uint8Array): number {
  return ENTRY + 8 + key.length;
}

/** A copy that an operation replaces: how many bytes become free, and where; segment 0 means none. */
export interface Replaced {
  readonly segment: number;
  readonly bytes: number;
}

export const NOTHING_REPLACED: Replaced = { segment: 0, bytes: 0 };

/** One change, as a frame records it. */
export type FrameOperation =
  /** A value of a record or a hint. In a frame that was read it is the head of a large value, and nothing of a small one. */
  | { readonly kind: 'put'; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly kind: 'remove'; readonly key: Uint8Array }
  /** The removal of a copy that may still lie in an older segment; it counts against copies from before its origin only. */
  | { readonly kind: 'carried'; readonly key: Uint8Array; readonly origin: Origin }
  /** Everything else that the store keeps: small, and not counted. */
  | { readonly kind: 'put-raw'; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly kind: 'remove-raw'; readonly key: Uint8Array }
  /** Nothing in this segment is needed any more; its file may be gone. */
  | { readonly kind: 'drop'; readonly segment: number };

/** Where a removal was written first. */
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
  /** Position behind its body. */
  readonly end: number;
}

export interface FrameHeader {
  readonly directoryBytes: number;
  readonly bodyBytes: number;
}

/** The lengths that the header of a frame gives, before its checksum is known to be right; undefined when there is none. */
export function readFrameHeader(bytes: Uint8Array): FrameHeader | undefined {
  if (bytes.length < FRAME_HEADER || readU32be(bytes, 0) !== MAGIC) return undefined;
  return { directoryBytes: readU32be(bytes, 12), bodyBytes: readU32be(bytes, 16) };
}

/** The header and directory of an encoded frame. */
export function headOfFrame(frame: Uint8Array): Uint8Array {
  return frame.subarray(0, FRAME_HEADER + readU32be(frame, 12));
}

/** The frame whose header and directory `bytes` are, or undefined when they are not those that were written there. */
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

/** Covers header and directory, and where the frame lies. */
export function checksumOf(whole: Uint8Array, seed: number, position: number): number {
  const place = new Uint8Array(4);
  writeU32be(place, 0, position);
  const header = crc32c(whole.subarray(0, CHECKSUM_AT), crc32c(place, seed));
  return crc32c(whole.subarray(FRAME_HEADER), header);
}

/** What a frame says of one change. */
export interface FrameEntry {
  readonly operation: FrameOperation;
  readonly replaced: Replaced;
  /** Of a put: where its value lies. */
  readonly place: Place | undefined;
}

const NO_VALUE = new Uint8Array(0);

/** Gives the entries of a frame in their order. Values are in its body, which was not read. */
export function* frameEntries(frame: Frame): Generator<FrameEntry, void, undefined> {
  const { directory, segment } = frame;
  const directoryAt = frame.position + FRAME_HEADER;
  let bodyAt = directoryAt + directory.length;
  let at = 0;
  while (at < directory.length) {
    const op = directory[at]!;
    const keyEnd = at + ENTRY + readU16be(directory, at + 2);
    const key = directory.subarray(at + ENTRY, keyEnd);
    at = keyEnd;
    if (op === PUT || op === PUT_LARGE) {
      const replaced = readReplaced(directory, at);
      const length = readU32be(directory, at + 8);
      at += PUT_FIELDS;
      const head = op === PUT ? undefined : directory.subarray(at, at + HEAD_BYTES);
      at += head?.length ?? 0;
      const place = { segment, position: bodyAt, length, head };
      bodyAt += length;
      yield { operation: { kind: 'put', key, value: head ?? NO_VALUE }, replaced, place };
    } else if (op === REMOVE) {
      yield {
        operation: { kind: 'remove', key },
        replaced: readReplaced(directory, at),
        place: undefined,
      };
      at += 8;
    } else if (op === PUT_RAW) {
      const length = readU32be(directory, at);
      const value = directory.subarray(at + 4, at + 4 + length);
      at += 4 + length;
      yield plain({ kind: 'put-raw', key, value });
    } else if (op === REMOVE_RAW) yield plain({ kind: 'remove-raw', key });
    else if (op === CARRIED) {
      const origin = { segment: readU32be(directory, at), position: readU32be(directory, at + 4) };
      at += 8;
      yield plain({ kind: 'carried', key, origin });
    } else {
      yield plain({ kind: 'drop', segment: readU32be(directory, at) });
      at += 4;
    }
  }
}

function plain(operation: FrameOperation): FrameEntry {
  return { operation, replaced: NOTHING_REPLACED, place: undefined };
}

function readReplaced(directory: Uint8Array, at: number): Replaced {
  return { segment: readU32be(directory, at), bytes: readU32be(directory, at + 4) };
}
