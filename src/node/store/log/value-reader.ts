import type { HeadEntry, LogFolder, StorageEntry, ValueHead } from '../../../env/storage.js';
import { StoreDamage } from '../../../env/store-damage.js';
import {
  decodeIndexEntry,
  isInline,
  isPlainValue,
  type IndexEntry,
  type Place,
} from './index-entry.js';
import { isRecordKey, isWholeValue } from './record-keys.js';
import { segmentName } from './segment.js';

/** Maximum concurrent log reads per call. Reads share the process's thread pool with syncs. */
const READS_AT_ONCE = 16;

export interface ValueReaderParts {
  readonly files: Pick<LogFolder, 'read'>;
  /** Reads a key's current index entry. */
  readonly current: (key: Uint8Array) => Promise<Uint8Array | undefined>;
}

/** A key's bytes in the index, or the cached location of its large value. */
export type Stored = Uint8Array | Place | undefined;

interface FarValue {
  readonly index: number;
  readonly key: Uint8Array;
  readonly place: Place;
}

/** Resolves index entries to values. */
export class ValueReader {
  readonly #parts: ValueReaderParts;

  constructor(parts: ValueReaderParts) {
    this.#parts = parts;
  }

  /**
   * Returns the values of the keys in order. An unreadable value is returned as an empty array. No
   * record or hint is empty, so the caller sees it as corrupt and other replicas heal it. Calls
   * `met` for each index entry of a large value.
   */
  async values(
    keys: readonly Uint8Array[],
    stored: readonly Stored[],
    met?: (key: Uint8Array, place: Place) => void,
  ): Promise<(Uint8Array | undefined)[]> {
    const values: (Uint8Array | undefined)[] = [];
    const far: FarValue[] = [];
    for (const [index, key] of keys.entries()) {
      const held = stored[index];
      const entry = held instanceof Uint8Array ? entryOf(key, held) : held;
      if (entry === undefined || entry instanceof Uint8Array) values.push(entry);
      else if ('place' in entry && entry.value !== undefined) values.push(entry.value);
      else {
        values.push(undefined);
        far.push({ index, key, place: 'place' in entry ? entry.place : entry });
        if ('place' in entry) met?.(key, entry.place);
      }
    }
    if (far.length === 1) values[far[0]!.index] = await this.#read(far[0]!);
    else if (far.length > 1) await this.#readAll(far, values);
    return values;
  }

  /** Resolves a page of index entries. */
  async entries(page: readonly StorageEntry[]): Promise<StorageEntry[]> {
    const keys = page.map(({ key }) => key);
    const values = await this.values(
      keys,
      page.map(({ value }) => value),
    );
    const resolved: StorageEntry[] = [];
    // Skip records that were removed, along with their segment, after the snapshot.
    for (const [at, value] of values.entries())
      if (value !== undefined) resolved.push({ key: keys[at]!, value });
    return resolved;
  }

  async #readAll(far: readonly FarValue[], values: (Uint8Array | undefined)[]): Promise<void> {
    for (let i = 0; i < far.length; i += READS_AT_ONCE) {
      const part = far.slice(i, i + READS_AT_ONCE);
      const read = await Promise.all(part.map((value) => this.#read(value)));
      for (const [at, { index }] of part.entries()) values[index] = read[at];
    }
  }

  /**
   * Reads a large value. On failure it rereads the index once, because the collector may have moved
   * the value and deleted its segment.
   */
  async #read({ key, place }: FarValue): Promise<Uint8Array | undefined> {
    const { files } = this.#parts;
    const value = await readAt(files, place);
    if (value !== UNREADABLE) return value;
    const held = await this.#parts.current(key);
    const entry = held && entryOf(key, held);
    if (entry === undefined || entry instanceof Uint8Array) return entry;
    if (entry.value !== undefined) return entry.value;
    return entry.place.segment === place.segment ? UNREADABLE : await readAt(files, entry.place);
  }
}

async function readAt(
  files: ValueReaderParts['files'],
  { segment, position, length }: Place,
): Promise<Uint8Array> {
  try {
    const value = await files.read(segmentName(segment), position, length);
    return value.length === length ? value : UNREADABLE;
  } catch (error) {
    if (error instanceof StoreDamage) return UNREADABLE;
    throw error;
  }
}

/** Whether the log holds a value with a valid checksum for this key at `place`. */
export async function isWholeInLog(
  files: ValueReaderParts['files'],
  key: Uint8Array,
  place: Place,
): Promise<boolean> {
  return isWholeValue(key, await readAt(files, place), place.length);
}

const UNREADABLE = new Uint8Array(0);

/**
 * Decodes bytes from the index into an entry, or returns them unchanged if the value is not in the
 * log.
 */
function entryOf(key: Uint8Array, held: Uint8Array): IndexEntry | Uint8Array {
  if (!isRecordKey(key) || isPlainValue(held)) return held;
  return decodeIndexEntry(key, held) ?? UNREADABLE;
}

/** Returns a value's head from its bytes in the index. */
export function headOf(key: Uint8Array, held: Uint8Array): ValueHead {
  const entry = entryOf(key, held);
  return entry instanceof Uint8Array
    ? { length: entry.length, bytes: entry }
    : { length: entry.place.length, bytes: entry.value ?? entry.place.head ?? UNREADABLE };
}

/** Maps index entries to heads. `onError` sees the error that ends the iteration. */
export function headsIn(
  entries: AsyncIterable<StorageEntry>,
  onError: (error: unknown) => void,
): AsyncIterableIterator<HeadEntry> {
  const source = entries[Symbol.asyncIterator]();
  const toHead = (next: IteratorResult<StorageEntry>): IteratorResult<HeadEntry> => {
    if (next.done === true) return { done: true, value: undefined };
    const { key, value } = next.value;
    return { done: false, value: { key, head: headOf(key, value) } };
  };
  const rethrow = (error: unknown): never => {
    onError(error);
    throw error;
  };
  // An async generator would need three times as many promises.
  const heads: AsyncIterableIterator<HeadEntry> = {
    [Symbol.asyncIterator]: () => heads,
    next: () => source.next().then(toHead, rethrow),
    return: async () => {
      await source.return?.();
      return { done: true, value: undefined };
    },
  };
  return heads;
}

/** Estimates the length of the value that an index entry describes. */
export function lengthOf({ key, value }: StorageEntry): number {
  if (!isRecordKey(key) || isPlainValue(value) || isInline(value)) return value.length;
  return decodeIndexEntry(key, value)?.place.length ?? value.length;
}
