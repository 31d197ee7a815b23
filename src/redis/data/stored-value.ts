import { byteText } from '../../stdx/byte-text.js';
import { concatBytes, readU32be, writeU32be } from '../../stdx/bytes.js';

// docs/internals/storage-format.md describes these bytes.

/** The byte FF, which no UTF-8 text contains, and `kvredis`. */
const MARK = Uint8Array.of(0xff, 0x6b, 0x76, 0x72, 0x65, 0x64, 0x69, 0x73);
const ESCAPED_STRING = 0;
const HASH = 1;
const HEADER_BYTES = MARK.length + 1;
const LENGTH_BYTES = 4;

/** A hash without fields. It is never stored. */
export const EMPTY_HASH = Uint8Array.of(...MARK, HASH);

/** Whether the stored value is a hash. A malformed one, which another client wrote, is a string. */
export function isHash(stored: Uint8Array): boolean {
  if (stored[MARK.length] !== HASH || !hasAt(stored, 0, MARK)) return false;
  let at = HEADER_BYTES;
  let parts = 0;
  for (; at + LENGTH_BYTES <= stored.length; parts++) at = after(stored, at);
  return at === stored.length && parts > 0 && parts % 2 === 0;
}

/** Returns the bytes to store for a string. They differ only if it starts with the mark. */
export function storeString(value: Uint8Array): Uint8Array {
  return hasAt(value, 0, MARK) ? concatBytes(MARK, Uint8Array.of(ESCAPED_STRING), value) : value;
}

/** Reverses `storeString`. Returns undefined for a hash. */
export function stringIn(stored: Uint8Array): Uint8Array | undefined {
  if (!hasAt(stored, 0, MARK)) return stored;
  if (stored[MARK.length] === ESCAPED_STRING && hasAt(stored, HEADER_BYTES, MARK))
    return stored.subarray(HEADER_BYTES);
  return isHash(stored) ? undefined : stored;
}

/** Returns the fields and values of a hash in turn, as views, oldest field first. */
export function itemsOf(hash: Uint8Array): Uint8Array[] {
  const items: Uint8Array[] = [];
  for (let at = HEADER_BYTES; at < hash.length; at = after(hash, at))
    items.push(hash.subarray(at + LENGTH_BYTES, after(hash, at)));
  return items;
}

export function fieldCountOf(hash: Uint8Array): number {
  let count = 0;
  for (let at = HEADER_BYTES; at < hash.length; at = after(hash, after(hash, at))) count++;
  return count;
}

/** Returns the value of each field. They are copies, so a small reply keeps no large hash alive. */
export function valuesOf(
  hash: Uint8Array,
  fields: readonly Uint8Array[],
): (Uint8Array | undefined)[] {
  const values = new Map<string, Uint8Array>();
  for (const [name, start] of locate(hash, fields)) {
    const at = after(hash, start);
    values.set(name, new Uint8Array(hash.subarray(at + LENGTH_BYTES, after(hash, at))));
  }
  return fields.map((field) => values.get(byteText(field)));
}

/** A new value of a field. Undefined removes the field. */
export type FieldUpdate = readonly [field: Uint8Array, value: Uint8Array | undefined];

/** Returns a changed copy of a hash, and how many of the distinct fields existed and did not. */
export function withFields(
  hash: Uint8Array,
  updates: readonly FieldUpdate[],
): { readonly hash: Uint8Array; readonly existing: number; readonly missing: number } {
  const remaining = new Map(updates.map((update) => [byteText(update[0]), update]));
  const found = locate(
    hash,
    updates.map(([field]) => field),
  );
  const pieces: Uint8Array[] = [];
  const add = (update: FieldUpdate | undefined): void => {
    if (update?.[1] !== undefined)
      pieces.push(lengthOf(update[0]), update[0], lengthOf(update[1]), update[1]);
  };
  let from = 0;
  for (const [name, start] of found) {
    pieces.push(hash.subarray(from, start));
    add(remaining.get(name));
    remaining.delete(name);
    from = after(hash, after(hash, start));
  }
  pieces.push(hash.subarray(from));
  for (const update of remaining.values()) add(update);
  return { hash: joined(pieces), existing: found.size, missing: remaining.size };
}

/** Returns the offsets of those fields that exist, by `byteText` and in the order of the hash. */
function locate(hash: Uint8Array, fields: readonly Uint8Array[]): Map<string, number> {
  const only = fields.length === 1 ? fields[0] : undefined;
  const wanted = new Set(fields.map(byteText));
  const found = new Map<string, number>();
  for (let at = HEADER_BYTES; at < hash.length && wanted.size > 0;) {
    const start = at + LENGTH_BYTES;
    const end = after(hash, at);
    // A search for one field makes no string of the others.
    if (only === undefined || (end - start === only.length && hasAt(hash, start, only))) {
      const name = byteText(hash.subarray(start, end));
      if (wanted.delete(name)) found.set(name, at);
    }
    at = after(hash, end);
  }
  return found;
}

/** Returns the offset after the length and bytes that start at `at`. */
function after(hash: Uint8Array, at: number): number {
  return at + LENGTH_BYTES + readU32be(hash, at);
}

function hasAt(bytes: Uint8Array, at: number, part: Uint8Array): boolean {
  if (bytes.length < at + part.length) return false;
  for (let i = 0; i < part.length; i++) if (bytes[at + i] !== part[i]) return false;
  return true;
}

function lengthOf({ length }: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(LENGTH_BYTES);
  writeU32be(bytes, 0, length);
  return bytes;
}

/** Unlike `concatBytes`, this takes more pieces than a call can have arguments. */
function joined(pieces: readonly Uint8Array[]): Uint8Array {
  const bytes = new Uint8Array(pieces.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const piece of pieces) {
    bytes.set(piece, at);
    at += piece.length;
  }
  return bytes;
}
