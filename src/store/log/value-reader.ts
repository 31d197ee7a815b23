import { decodeRecordHead } from '../../core/version/record-codec.js';
import type {
  HeadEntry,
  LogFolder,
  PageEntry,
  SeenEntry,
  StorageEntry,
  ValueHead,
} from '../../env/storage.js';
import { StoreDamage } from '../../env/store-damage.js';
import { whenReady, type Eventually } from '../../stdx/eventually.js';
import { plainValue } from './compression.js';
import {
  decodeIndexEntry,
  describedLength,
  isPlainValue,
  plainLength,
  type IndexEntry,
  type Place,
} from './index-entry.js';
import { readPlaces } from './read-places.js';
import { isRecordKey, isWholeValue } from './record-keys.js';
import { segmentName } from './segment.js';

export interface ValueReaderParts {
  readonly files: Pick<LogFolder, 'read' | 'readInto'>;
  /** Reads a key's current index entry. */
  readonly current: (key: Uint8Array) => Eventually<Uint8Array | undefined>;
}

/**
 * Resolves index entries to values. An unreadable value is returned as an empty array. No record or
 * hint is empty, so the caller sees it as corrupt and other replicas heal it.
 */
export class ValueReader {
  readonly #parts: ValueReaderParts;

  constructor(parts: ValueReaderParts) {
    this.#parts = parts;
  }

  /** Returns the values of the keys in order, given their bytes in the index. Large ones share a buffer. */
  async values(
    keys: readonly Uint8Array[],
    held: readonly (Uint8Array | undefined)[],
  ): Promise<(Uint8Array | undefined)[]> {
    const page: StorageEntry[] = [];
    for (const [at, value] of held.entries()) if (value) page.push({ key: keys[at]!, value });
    const entries = await this.entries(page);
    let next = 0;
    return keys.map((key) => (entries[next]?.key === key ? entries[next++]?.value : undefined));
  }

  /** Resolves a page of index entries. See `PageRange` for `asStored`, and `seenOf` for `frames`. */
  async entries(
    page: readonly StorageEntry[],
    asStored = false,
    frames?: number,
  ): Promise<PageEntry[]> {
    const held = page.map(({ key, value }) => valueOrPlace(key, value));
    const places = held.filter((one): one is Place => !(one instanceof Uint8Array));
    const large = places.length === 0 ? [] : await readPlaces(this.#parts.files, places);
    const entries: PageEntry[] = [];
    for (let at = 0, next = 0; at < page.length; at++) {
      const { key } = page[at]!;
      const place = held[at]!;
      if (place instanceof Uint8Array) {
        const seen = frames === undefined ? undefined : seenOf(page[at]!, frames);
        entries.push({ key, value: place, savedBytes: 0, seen });
        continue;
      }
      const stored = large[next++];
      if (stored !== undefined && asStored && holdsValue(place)) {
        entries.push({ key, value: stored, savedBytes: place.savedBytes });
        continue;
      }
      const value = stored ? plainValue(key, stored, place) : await this.valueAt(key, place);
      // Skip records that were removed, along with their segment, after the snapshot.
      if (value !== undefined) entries.push({ key, value, savedBytes: 0 });
    }
    return entries;
  }

  /**
   * Reads a large value. On failure it rereads the index once, because the collector may have moved
   * the value and deleted its segment.
   */
  valueAt(key: Uint8Array, place: Place): Eventually<Uint8Array | undefined> {
    return whenReady(readAt(this.#parts.files, place), (value) =>
      value === UNREADABLE ? this.#readMoved(key, place) : plainValue(key, value, place),
    );
  }

  async #readMoved(key: Uint8Array, { segment }: Place): Promise<Uint8Array | undefined> {
    const held = await this.#parts.current(key);
    const stored = held && valueOrPlace(key, held);
    if (stored === undefined || stored instanceof Uint8Array) return stored;
    if (stored.segment === segment) return UNREADABLE;
    return plainValue(key, await readAt(this.#parts.files, stored), stored);
  }
}

/** A caller must see tombstones and unknown formats uncompressed, to leave them out. */
function holdsValue({ head, length }: Place): boolean {
  const record = head && decodeRecordHead(head, length);
  return typeof record === 'object' && !record.tombstone;
}

function readAt(
  files: ValueReaderParts['files'],
  { segment, position, length }: Place,
): Eventually<Uint8Array> {
  const value = files.read(segmentName(segment), position, length);
  if (!(value instanceof Promise)) return value.length === length ? value : UNREADABLE;
  return value.then(
    (later) => (later.length === length ? later : UNREADABLE),
    (error: unknown) => {
      if (error instanceof StoreDamage) return UNREADABLE;
      throw error;
    },
  );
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

/** Returns the value that the index holds, or the location of a large one. */
export function valueOrPlace(key: Uint8Array, held: Uint8Array): Uint8Array | Place {
  const entry = entryOf(key, held);
  return entry instanceof Uint8Array ? entry : (entry.value ?? entry.place);
}

/** Returns a value's head from its bytes in the index. */
export function headOf(key: Uint8Array, held: Uint8Array): ValueHead {
  return headIn(entryOf(key, held));
}

/** Returns a record's head and its place, for a scan that began after so many `frames`. */
export function seenOf({ key, value }: StorageEntry, frames: number): SeenEntry {
  const entry = entryOf(key, value);
  const place = entry instanceof Uint8Array ? undefined : entry.place;
  return { key, head: headIn(entry), place, frames };
}

function headIn(entry: IndexEntry | Uint8Array): ValueHead {
  return entry instanceof Uint8Array
    ? { length: entry.length, bytes: entry }
    : { length: plainLength(entry.place), bytes: entry.value ?? entry.place.head ?? UNREADABLE };
}

/** Maps index entries to heads. `onError` sees the error that ends the iteration. */
export function headsIn<E extends HeadEntry>(
  entries: AsyncIterable<StorageEntry>,
  convert: (entry: StorageEntry) => E,
  onError: (error: unknown) => void,
): AsyncIterableIterator<E> {
  const source = entries[Symbol.asyncIterator]();
  const toHead = (next: IteratorResult<StorageEntry>): IteratorResult<E> =>
    next.done === true
      ? { done: true, value: undefined }
      : { done: false, value: convert(next.value) };
  const rethrow = (error: unknown): never => {
    onError(error);
    throw error;
  };
  // An async generator would need three times as many promises.
  const heads: AsyncIterableIterator<E> = {
    [Symbol.asyncIterator]: () => heads,
    next: () => source.next().then(toHead, rethrow),
    return: async () => {
      await source.return?.();
      return { done: true, value: undefined };
    },
  };
  return heads;
}

/** Returns the length of the value that an index entry describes, unless the entry is damaged. */
export function lengthOf({ key, value }: StorageEntry): number {
  return !isRecordKey(key) || isPlainValue(value) ? value.length : describedLength(value);
}
