import type { NoteEntry } from '../../core/feed/feed-messages.js';
import { FieldWriter, readFields } from '../../core/fields.js';
import type { BatchOperation, KeyBounds } from '../../env/storage.js';
import { readU32be, readU48be, writeU32be, writeU48be } from '../../stdx/bytes.js';
import { seal, unseal } from '../system-keys.js';

const PREFIX = 0x6e;

/** The key range of all notes. */
export const NOTE_ENTRIES = { gte: Uint8Array.of(PREFIX), lt: Uint8Array.of(PREFIX + 1) } as const;

/** The key range of the chains' ids and oldest entries. As system keys, they survive a rebuild. */
export const CHAIN_KEYS = {
  gte: Uint8Array.of(0x6d, 0x6f),
  lt: Uint8Array.of(0x6d, 0x70),
} as const;

/** An entry as it is stored. `endBytes` is the size of its chain up to it, since the chain began. */
export interface StoredEntry extends NoteEntry {
  readonly endBytes: number;
}

type StoredChain = Readonly<Record<'id' | 'oldest' | 'inherited', number>>;

/** An entry's key and fixed fields. */
export const ENTRY_OVERHEAD = 30;

/** Encodes `n | feed u32be | number u48be`. */
export function entryKey(feed: number, number: number): Uint8Array {
  const key = new Uint8Array(11);
  key[0] = PREFIX;
  writeU32be(key, 1, feed);
  writeU48be(key, 5, number);
  return key;
}

export function entriesOf(feed: number): KeyBounds {
  return { gte: entryKey(feed, 0), lt: entryKey(feed + 1, 0) };
}

export function numberOfEntry(key: Uint8Array): number {
  return readU48be(key, 5);
}

/** Starts an entry. The caller appends its notes, and passes the result to `putEntry`. */
export function beginEntry(entry: Omit<StoredEntry, 'notes' | 'number'>): FieldWriter {
  const fields = new FieldWriter().u16(entry.run).u48(entry.atMs).u48(entry.endBytes);
  return fields.optional(entry.origin, (one) =>
    fields.u32(one.member).u32(one.chain).u48(one.number),
  );
}

export function putEntry(key: Uint8Array, fields: FieldWriter): BatchOperation {
  return { type: 'put', key, value: seal(key, fields.view()) };
}

/** Returns undefined if the entry is missing or damaged. */
export function decodeEntry(key: Uint8Array, value: unknown): StoredEntry | undefined {
  const body = value instanceof Uint8Array ? unseal(key, value) : undefined;
  return (
    body &&
    readFields(body, (fields) => ({
      number: numberOfEntry(key),
      run: fields.u16(),
      atMs: fields.u48(),
      endBytes: fields.u48(),
      origin: fields.optional(() => ({
        member: fields.u32(),
        chain: fields.u32(),
        number: fields.u48(),
      })),
      notes: fields.raw(),
    }))
  );
}

/** Stores a chain's oldest entry. In place of notes, it holds the size of the inherited entries. */
export function putOldest(
  feed: number,
  { number, run, endBytes }: Pick<StoredEntry, 'number' | 'run' | 'endBytes'>,
  inheritedBytes: number,
): BatchOperation {
  return putEntry(
    entryKey(feed, number),
    beginEntry({ run, atMs: 0, endBytes }).u48(inheritedBytes),
  );
}

/** Returns undefined for an oldest entry that was stored without the size. */
export function inheritedBytesOf({ notes }: StoredEntry): number | undefined {
  return notes.length === 0 ? undefined : readU48be(notes, 0);
}

/** Encodes `m | o | feed u32be`. */
export function chainKey(feed: number): Uint8Array {
  return new FieldWriter().raw(CHAIN_KEYS.gte).u32(feed).copy();
}

/** Stores a chain's id, and the numbers of its oldest entry and of the last that it inherited. */
export function putChain(feed: number, { id, oldest, inherited }: StoredChain): BatchOperation {
  const key = chainKey(feed);
  return {
    type: 'put',
    key,
    value: seal(key, new FieldWriter().u32(id).u48(oldest).u48(inherited).view()),
  };
}

/** Reverses `putChain`. A damaged value gives only the feed. */
export function decodeChain(
  key: Uint8Array,
  value: Uint8Array,
): { readonly feed: number } & Partial<StoredChain> {
  const body = unseal(key, value);
  const stored =
    body &&
    readFields(body, (fields) => ({
      id: fields.u32(),
      oldest: fields.u48(),
      inherited: fields.u48(),
    }));
  return { feed: readU32be(key, 2), ...stored };
}
