import { readU32be, readU48be, writeU32be, writeU48be } from '../stdx/bytes.js';
import { crc32c } from '../stdx/crc32c.js';
import { ownBytes } from '../stdx/transient-bytes.js';
import { decodeKindId, encodeKindId, type TombstoneKind } from './tombstone-kinds.js';

const PREFIX = 0x6d;
const MARKER = 0x62;
const CHECKSUM = 4;

/** The key range of the store's own state. */
export const SYSTEM_KEYS = {
  gte: Uint8Array.of(PREFIX),
  lt: Uint8Array.of(PREFIX + 1),
} as const;

/** System keys have the form `m | kind`. See docs/internals/storage-format.md. */
export const WRITER_KEY = Uint8Array.of(PREFIX, 0x77);
export const CEILING_KEY = Uint8Array.of(PREFIX, 0x63);
/** The expiry watermark, in Unix ms. */
export const EXPIRED_KEY = Uint8Array.of(PREFIX, 0x65);
/** The expiry watermark from before the clocks were set back. */
export const FORMER_EXPIRED_KEY = Uint8Array.of(PREFIX, 0x65, 0x66);
/** A recent wall time and its version time, written while they differ. */
export const LEAD_KEY = Uint8Array.of(PREFIX, 0x76);
export const INDEXED_KEY = Uint8Array.of(PREFIX, 0x69);
export const SCRUB_KEY = Uint8Array.of(PREFIX, 0x73);
/** The scrub's position in the record log. */
export const SCRUB_LOG_KEY = Uint8Array.of(PREFIX, 0x73, 0x6c);
/** The salts of the writer ids in dots, and the number of keys with siblings. */
export const DOT_SALTS_KEY = Uint8Array.of(PREFIX, 0x64);
export const SIBLING_COUNT_KEY = Uint8Array.of(PREFIX, 0x6e);
/** The total size of all records. */
export const SIZE_KEY = Uint8Array.of(PREFIX, 0x7a);
/**
 * When a data loss was accepted, in Unix ms. Present until other replicas have repaired the loss.
 */
export const LOSS_KEY = Uint8Array.of(PREFIX, 0x6c);

/** The key range of batch markers. */
export const MARKERS = {
  gte: Uint8Array.of(PREFIX, MARKER),
  lt: Uint8Array.of(PREFIX, MARKER + 1),
} as const;

const WATERMARK = 0x66;

/** The key range of purge watermarks. */
export const WATERMARKS = {
  gte: Uint8Array.of(PREFIX, WATERMARK),
  lt: Uint8Array.of(PREFIX, WATERMARK + 1),
} as const;

const REPAIRED = 0x74;

/** The key range of slot repair times. */
export const REPAIR_TIMES = {
  gte: Uint8Array.of(PREFIX, REPAIRED),
  lt: Uint8Array.of(PREFIX, REPAIRED + 1),
} as const;

const KEY_COUNT = 0x6b;

/** The key range of key counts. Its first key holds the position of the walk that finds them. */
export const KEY_COUNTS = {
  gte: Uint8Array.of(PREFIX, KEY_COUNT),
  lt: Uint8Array.of(PREFIX, KEY_COUNT + 1),
} as const;

const TOMBSTONE_COUNT = 0x75;

/** Like `KEY_COUNTS`, for tombstones. */
export const TOMBSTONE_COUNTS = {
  gte: Uint8Array.of(PREFIX, TOMBSTONE_COUNT),
  lt: Uint8Array.of(PREFIX, TOMBSTONE_COUNT + 1),
} as const;

/** The key of a namespace's counts: `m | k or u | namespace u32be`. */
export function countKey(counts: { readonly gte: Uint8Array }, namespace: number): Uint8Array {
  return keyOfNumber(counts.gte, namespace);
}

const REPAIR_JOB = 0x6a;

/** The key range of manual repair jobs. */
export const REPAIR_JOBS = {
  gte: Uint8Array.of(PREFIX, REPAIR_JOB),
  lt: Uint8Array.of(PREFIX, REPAIR_JOB + 1),
} as const;

/** The key of a manual repair job: `m | j | number u32be`. */
export function repairJobKey(number: number): Uint8Array {
  return keyOfNumber(REPAIR_JOBS.gte, number);
}

/** Reverses `repairJobKey`. */
export function numberOfRepairJob(key: Uint8Array): number {
  return readU32be(key, 2);
}

/** The key of a namespace's cut-offs of one kind: `m | f | kind and namespace u32be`. */
export function watermarkKey(namespace: number, kind: TombstoneKind = 'deleted'): Uint8Array {
  return keyOfNumber(WATERMARKS.gte, encodeKindId(namespace, kind));
}

/** Reverses `watermarkKey`. */
export function readWatermarkKey(key: Uint8Array): ReturnType<typeof decodeKindId> {
  return decodeKindId(namespaceOfKey(key));
}

/** The key of a namespace's repair times: `m | t | namespace u32be`. */
export function repairTimesKey(namespace: number): Uint8Array {
  return keyOfNumber(REPAIR_TIMES.gte, namespace);
}

/** The progress of the running plan, and of the one that it interrupted. */
export const PLAN_PROGRESS_KEY = Uint8Array.of(PREFIX, 0x70);

/** The key of the slots that were cleared for a plan: `m | p | namespace u32be`. */
export function clearedSlotsKey(namespace: number): Uint8Array {
  return keyOfNumber(Uint8Array.of(PREFIX, 0x70), namespace);
}

/** The key range of the garbage that cleanups have left in the log, in bytes. */
export const REMOVED_BYTES = {
  gte: Uint8Array.of(PREFIX, 0x78),
  lt: Uint8Array.of(PREFIX, 0x79),
} as const;

/** The key of one cleanup's garbage: `m | x | group u32be`. */
export function removedBytesKey(group: number): Uint8Array {
  return keyOfNumber(REMOVED_BYTES.gte, group);
}

/** The key range of the marks of dropped namespaces. */
export const DROPPED_MARKS = {
  gte: Uint8Array.of(PREFIX, 0x79),
  lt: Uint8Array.of(PREFIX, 0x7a),
} as const;

/** The key of a dropped namespace's mark: `m | y | namespace u32be`. */
export function droppedMarkKey(namespace: number): Uint8Array {
  return keyOfNumber(DROPPED_MARKS.gte, namespace);
}

function keyOfNumber(prefix: Uint8Array, number: number): Uint8Array {
  const key = new Uint8Array(6);
  key.set(prefix);
  writeU32be(key, 2, number);
  return key;
}

/** Reads the namespace or group of a key such as `countKey`. */
export function namespaceOfKey(key: Uint8Array): number {
  return readU32be(key, 2);
}

/** The key of a batch's marker: `m | b | sequence u48be`. */
export function markerKey(sequence: number): Uint8Array {
  const key = new Uint8Array(8);
  key.set(MARKERS.gte);
  writeU48be(key, 2, sequence);
  return key;
}

/** Reverses `markerKey`. */
export function sequenceOf(key: Uint8Array): number {
  return readU48be(key, 2);
}

/** Appends a checksum that covers both the key and `body`. */
export function seal(key: Uint8Array, body: Uint8Array, allocate = ownBytes): Uint8Array {
  const sealed = allocate(body.length + CHECKSUM);
  sealed.set(body);
  writeU32be(sealed, body.length, crc32c(body, crc32c(key)));
  return sealed;
}

/** Returns the body of a sealed value, or undefined if it is damaged or belongs to another key. */
export function unseal(key: Uint8Array, sealed: Uint8Array): Uint8Array | undefined {
  if (sealed.length < CHECKSUM) return undefined;
  const body = sealed.subarray(0, sealed.length - CHECKSUM);
  return readU32be(sealed, body.length) === crc32c(body, crc32c(key)) ? body : undefined;
}

/** Seals a 48-bit number. */
export function sealU48(key: Uint8Array, value: number): Uint8Array {
  const body = new Uint8Array(6);
  writeU48be(body, 0, value);
  return seal(key, body);
}

/** Reverses `sealU48`. Returns undefined if the value is damaged. */
export function unsealU48(key: Uint8Array, sealed: Uint8Array): number | undefined {
  const body = unseal(key, sealed);
  return body?.length === 6 ? readU48be(body, 0) : undefined;
}
