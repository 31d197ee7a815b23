import { assert } from '../../stdx/assert.js';
import { byteText } from '../../stdx/byte-text.js';
import { concatBytes, readU32be, writeU32be } from '../../stdx/bytes.js';
import { eachIndex, type Steps } from '../../stdx/steps.js';

// docs/internals/storage-format.md describes these bytes.

/** The byte FF, which no UTF-8 text contains, and `kvredis`. */
const MARK = Uint8Array.of(0xff, 0x6b, 0x76, 0x72, 0x65, 0x64, 0x69, 0x73);
const ESCAPED_STRING = 0;
const HASH = 1;
const HEADER_BYTES = MARK.length + 1;
const LENGTH_BYTES = 4;

const STEP_FIELDS = 512;
const INDEXED_BYTES_MIN = 1_024;
/** An index costs about as much as this many searches. It serves commands with few fields. */
const INDEX_SEARCHES = 16;
const INDEXED_FIELDS_MAX = 512;

/**
 * What the successive states of one large hash share while a batch or script works on it, so that a
 * command need not walk over the hash or copy it. No field has moved from one state to the next.
 */
interface HashIndex {
  /** Only this state may be continued. */
  latest: Uint8Array | undefined;
  searches: number;
  /** By `byteText`. A state has the fields that start before its end. */
  offsets?: Map<string, number>;
  /** The memory of `latest`, with any room behind it. */
  room?: Uint8Array;
}

const INDEXES = new WeakMap<Uint8Array, HashIndex>();

/** A hash without fields. It is never stored. */
export const EMPTY_HASH = Uint8Array.of(...MARK, HASH);

/** Whether the stored value is a hash. A malformed one, which another client wrote, is a string. */
export function isHash(stored: Uint8Array): boolean {
  if (stored[MARK.length] !== HASH || !hasAt(stored, 0, MARK)) return false;
  if (INDEXES.has(stored)) return true;
  let at = HEADER_BYTES;
  let parts = 0;
  for (; at + LENGTH_BYTES <= stored.length; parts++) at = after(stored, at);
  const isValid = at === stored.length && parts > 0 && parts % 2 === 0;
  if (isValid) noteHash(stored);
  return isValid;
}

/** Estimates the bytes that a command walks over or copies to use a value. */
export function workBytesOf(stored: Uint8Array): number {
  const isIndexed =
    stored.length >= INDEXED_BYTES_MIN && INDEXES.get(stored)?.offsets !== undefined;
  return isIndexed ? INDEXED_BYTES_MIN : stored.length;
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
export function* valuesOf(
  hash: Uint8Array,
  fields: readonly Uint8Array[],
): Steps<(Uint8Array | null)[]> {
  const { names, found } = yield* locate(hash, fields);
  const copies = new Map<number, Uint8Array>();
  const values: (Uint8Array | null)[] = [];
  yield* eachIndex(names.length, (index) => {
    const start = found.get(names[index]!);
    if (start === undefined) return void values.push(null);
    const at = after(hash, start);
    const copy =
      copies.get(at) ?? new Uint8Array(hash.subarray(at + LENGTH_BYTES, after(hash, at)));
    copies.set(at, copy);
    values.push(copy);
  });
  return values;
}

/**
 * Returns a changed hash, and how many of the distinct fields existed and did not. A field without a
 * value is removed. The given hash stays as it is.
 */
export function* withFields(
  hash: Uint8Array,
  fields: readonly Uint8Array[],
  values: readonly Uint8Array[],
): Steps<{ readonly hash: Uint8Array; readonly existing: number; readonly missing: number }> {
  const { names, found, positions } = yield* locate(hash, fields);
  if (found.size === 0 && values.length === 0)
    return { hash, existing: 0, missing: positions.size };
  const pieces: Uint8Array[] = [];
  const add = (position: number): number => {
    const field = fields[position]!;
    const value = values[position];
    if (value === undefined) return 0;
    pieces.push(lengthOf(field), field, lengthOf(value), value);
    return 2 * LENGTH_BYTES + field.length + value.length;
  };
  let from = 0;
  let moves = 0;
  const existing = [...found];
  yield* eachIndex(existing.length, (index) => {
    const [name, start] = existing[index]!;
    pieces.push(hash.subarray(from, start));
    from = after(hash, after(hash, start));
    const position = positions.get(name);
    assert(position !== undefined, 'only fields that were asked for are found');
    if (add(position) !== from - start) moves += 1;
    positions.delete(name);
  });
  pieces.push(hash.subarray(from));
  const missing = positions.size;
  const index = INDEXES.get(hash);
  const kept = index?.latest === hash && moves === 0 ? index : undefined;
  if (kept !== undefined) kept.latest = undefined;
  let end = hash.length;
  yield* eachIndex(values.length, (at) => {
    const position = positions.get(names[at]!);
    if (position === undefined) return;
    positions.delete(names[at]!);
    kept?.offsets?.set(names[at]!, end);
    end += add(position);
  });
  return { hash: yield* joined(pieces, kept, found.size === 0), existing: found.size, missing };
}

interface Located {
  /** The `byteText` of each field that was asked for, and the last position of each distinct one. */
  readonly names: readonly string[];
  readonly positions: Map<string, number>;
  /** The offsets of those that exist, in the order of the hash. */
  readonly found: ReadonlyMap<string, number>;
}

function* locate(hash: Uint8Array, fields: readonly Uint8Array[]): Steps<Located> {
  const names: string[] = [];
  const positions = new Map<string, number>();
  yield* eachIndex(fields.length, (at) => {
    names.push(byteText(fields[at]!));
    positions.set(names[at]!, at);
  });
  const offsets = fields.length <= INDEXED_FIELDS_MAX ? offsetsOf(hash) : undefined;
  if (offsets !== undefined) {
    const known = names.map((name) => [name, offsets.get(name) ?? Infinity] as const);
    const own = known.filter(([, at]) => at < hash.length).sort((a, b) => a[1] - b[1]);
    return { names, positions, found: new Map(own) };
  }
  if (fields.length === 1) return { names, positions, found: offsetOfOne(hash, fields[0]!) };
  const found = new Map<string, number>();
  for (let at = HEADER_BYTES, count = 1; at < hash.length && found.size < positions.size; count++) {
    if (count % STEP_FIELDS === 0) yield;
    const name = nameAt(hash, at);
    if (positions.has(name) && !found.has(name)) found.set(name, at);
    at = after(hash, after(hash, at));
  }
  return { names, positions, found };
}

/** A search for one field makes no string of the others. */
function offsetOfOne(hash: Uint8Array, field: Uint8Array): ReadonlyMap<string, number> {
  for (let at = HEADER_BYTES; at < hash.length; at = after(hash, after(hash, at)))
    if (readU32be(hash, at) === field.length && hasAt(hash, at + LENGTH_BYTES, field))
      return new Map([[byteText(field), at]]);
  return new Map();
}

/** Counts a search, and returns the offsets of all fields once a hash has had enough to pay for them. */
function offsetsOf(hash: Uint8Array): ReadonlyMap<string, number> | undefined {
  const index = INDEXES.get(hash);
  if (index?.latest !== hash || index.offsets !== undefined) return index?.offsets;
  if (++index.searches < INDEX_SEARCHES) return undefined;
  const offsets = new Map<string, number>();
  for (let at = HEADER_BYTES; at < hash.length; at = after(hash, after(hash, at))) {
    const name = nameAt(hash, at);
    if (!offsets.has(name)) offsets.set(name, at);
  }
  return (index.offsets = offsets);
}

function nameAt(hash: Uint8Array, at: number): string {
  return byteText(hash.subarray(at + LENGTH_BYTES, after(hash, at)));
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

/**
 * Makes the next state of a hash from its pieces. If `isAppend`, the first piece is the previous state,
 * and the others go into the room behind it, where no earlier state can see them.
 */
function* joined(
  pieces: readonly Uint8Array[],
  index: HashIndex | undefined,
  isAppend: boolean,
): Steps<Uint8Array> {
  const length = pieces.reduce((sum, piece) => sum + piece.length, 0);
  const room =
    isAppend && index?.room !== undefined && length <= index.room.length ? index.room : undefined;
  const isGrowing = isAppend && index?.offsets !== undefined;
  const bytes = room ?? new Uint8Array(isGrowing ? 2 * length : length);
  let at = 0;
  yield* eachIndex(pieces.length, (piece) => {
    if (piece > 0 || room === undefined) bytes.set(pieces[piece]!, at);
    at += pieces[piece]!.length;
  });
  const hash = bytes.length === length ? bytes : bytes.subarray(0, length);
  if (index === undefined) noteHash(hash);
  else INDEXES.set(hash, Object.assign(index, { latest: hash, room: bytes }));
  return hash;
}

function noteHash(hash: Uint8Array): void {
  if (hash.length >= INDEXED_BYTES_MIN) INDEXES.set(hash, { latest: hash, searches: 0 });
}
