import { transientBytes } from '../../../stdx/transient-bytes.js';

/** The newest entry that one table or memtable has for a key. */
export interface FoundEntry {
  /** LevelDB's sequence number. The entry with the highest one is current. */
  readonly sequence: number;
  /** Undefined for a deletion. */
  readonly value: Uint8Array | undefined;
}

/**
 * A position in sorted entries that moves in one direction. A move returns a promise only if it
 * must wait for the disk.
 */
export interface Cursor {
  /** The current key is `key` from `keyAt` to `keyEnd`, until the next move. */
  readonly key: Uint8Array;
  readonly keyAt: number;
  readonly keyEnd: number;
  readonly isDone: boolean;
  sequence(): number;
  isDeletion(): boolean;
  /** Returns a copy of the value, or undefined for a deletion. */
  value(): Uint8Array | undefined;
  /** Moves to the first key at or after the bound, or in reverse to the last key before it. */
  start(bound: Uint8Array): Promise<void> | undefined;
  advance(): Promise<void> | undefined;
}

/** Compares the current key of a cursor with another key. */
export function compareKey(
  cursor: Pick<Cursor, 'key' | 'keyAt' | 'keyEnd'>,
  other: Uint8Array,
): number {
  const { key, keyAt } = cursor;
  const length = cursor.keyEnd - keyAt;
  const shared = length < other.length ? length : other.length;
  for (let i = 0; i < shared; i++)
    if (key[keyAt + i] !== other[i]) return key[keyAt + i]! - other[i]!;
  return length - other.length;
}

/** Longer values get their own memory, because a caller may keep them. */
const TRANSIENT_BYTES = 512;
/** Up to this length, a loop is faster than creating a view. */
const LOOP_BYTES = 64;

export function copyOf(bytes: Uint8Array, at: number, end: number): Uint8Array {
  const length = end - at;
  if (length > TRANSIENT_BYTES) return bytes.slice(at, end);
  const copy = transientBytes(length);
  if (length > LOOP_BYTES) copy.set(bytes.subarray(at, end));
  else for (let i = 0; i < length; i++) copy[i] = bytes[at + i]!;
  return copy;
}
