import { isOpenKey } from '../../core/serial/state-format.js';
import type {
  HeadEntry,
  KeyRange,
  LogFolder,
  PageRange,
  SeenEntry,
  StorageEntry,
  StoragePage,
  ValueHead,
} from '../../env/storage.js';
import { eachOfPages } from '../../stdx/each-of-pages.js';
import { whenReady, type Eventually } from '../../stdx/eventually.js';
import { plainLength, type Place } from './index-entry.js';
import { placeOf } from './locator.js';
import type { PlaceCache } from './place-cache.js';
import type { ProposalEntries } from './proposal-entries.js';
import { isRecordKey } from './record-keys.js';
import { headOf, headsIn, lengthOf, seenOf, valueOrPlace, ValueReader } from './value-reader.js';

/** Maximum entries and value bytes per page of an iteration. A small step needs only the first. */
const PAGE = { entries: 256, firstBytes: 64 * 1024, bytes: 256 * 1024 };

/**
 * After this many keys without a large value, reads skip the place cache until they find one again.
 */
const KEYS_WITHOUT_LARGE = 4096;

type LargeValue = Place & { readonly head: Uint8Array };

interface LogReadsParts {
  readonly files: LogFolder;
  readonly places: PlaceCache;
  readonly proposals: ProposalEntries;
  /** Receives the error that ends an iteration, which may be damage to the index. */
  readonly onScanError: (error: unknown) => void;
}

/** The reading half of a `LogStorage`: it finds a key in the index, and a large value in the log. */
export class LogReads {
  readonly #places: PlaceCache;
  readonly #proposals: ProposalEntries;
  readonly #values: ValueReader;
  readonly #onScanError: (error: unknown) => void;
  #keysSinceLarge = 0;

  constructor({ files, places, proposals, onScanError }: LogReadsParts) {
    this.#places = places;
    this.#proposals = proposals;
    this.#values = new ValueReader({ files, current: (key) => proposals.get(key) });
    this.#onScanError = onScanError;
  }

  get(key: Uint8Array): Eventually<Uint8Array | undefined> {
    const large = this.#largeAt(key);
    if (large !== undefined) return this.#values.valueAt(key, large);
    const note = this.#places.reading();
    return whenReady(this.#proposals.get(key), (held) => {
      const stored = held && valueOrPlace(key, held);
      if (stored === undefined || stored instanceof Uint8Array) return stored;
      this.#keysSinceLarge = 0;
      note(key, stored);
      return this.#values.valueAt(key, stored);
    });
  }

  async getMany(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]> {
    return await this.#values.values(keys, await this.#proposals.getMany(keys));
  }

  getHead(key: Uint8Array, forWrite = false): Eventually<ValueHead | undefined> {
    const large = this.#largeAt(key);
    if (large !== undefined) return { length: plainLength(large), bytes: large.head };
    const note = this.#places.reading();
    return whenReady(this.#proposals.get(key), (held) => {
      if (forWrite && isRecordKey(key)) note(key, placeOf(key, held));
      return held && headOf(key, held);
    });
  }

  /** Returns the cached location of a large value. */
  #largeAt(key: Uint8Array): LargeValue | undefined {
    // The cache cannot help when all values are small.
    if (++this.#keysSinceLarge > KEYS_WITHOUT_LARGE) return undefined;
    if (!isRecordKey(key) || isOpenKey(key)) return undefined;
    const value = this.#places.get(key);
    if (typeof value !== 'object' || value.head === undefined) return undefined;
    this.#keysSinceLarge = 0;
    return value as LargeValue;
  }

  iterate(range: KeyRange): AsyncIterable<StorageEntry> {
    return eachOfPages(this.#readPages(this.#proposals.iterate(range)));
  }

  iterateHeads(range: KeyRange): AsyncIterable<HeadEntry> {
    const convert = ({ key, value }: StorageEntry): HeadEntry => ({
      key,
      head: headOf(key, value),
    });
    return headsIn(this.#proposals.iterate(range), convert, this.#onScanError);
  }

  iterateSeen(range: KeyRange): AsyncIterable<SeenEntry> {
    const { frames } = this.#places;
    const convert = (entry: StorageEntry): SeenEntry => seenOf(entry, frames);
    return headsIn(this.#proposals.iterate(range), convert, this.#onScanError);
  }

  isCurrent({ key, frames }: SeenEntry): boolean {
    return this.#places.isUnchanged(key, frames);
  }

  async readPage(range: PageRange): Promise<StoragePage> {
    const page: StorageEntry[] = [];
    const frames = range.forRemoval === true ? this.#places.frames : undefined;
    let leftBytes = range.maxBytes;
    try {
      for await (const entry of this.#proposals.iterate(range)) {
        leftBytes -= entry.key.length + lengthOf(entry);
        if (leftBytes >= 0 || page.length === 0) page.push(entry);
        if (leftBytes < 0) break;
      }
    } catch (error) {
      this.#onScanError(error);
      throw error;
    }
    const until = leftBytes < 0 || page.length === range.limit ? page.at(-1)?.key : undefined;
    return { entries: await this.#values.entries(page, range.asStored, frames), until };
  }

  async *#readPages(
    entries: AsyncIterable<StorageEntry>,
  ): AsyncGenerator<StorageEntry[], void, undefined> {
    let page: StorageEntry[] = [];
    let leftBytes = PAGE.firstBytes;
    try {
      for await (const entry of entries) {
        page.push(entry);
        leftBytes -= lengthOf(entry);
        if (page.length < PAGE.entries && leftBytes > 0) continue;
        yield await this.#values.entries(page);
        page = [];
        leftBytes = PAGE.bytes;
      }
    } catch (error) {
      this.#onScanError(error);
      throw error;
    }
    yield await this.#values.entries(page);
  }
}
