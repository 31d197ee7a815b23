import { decodeRecordHead } from '../../../core/version/record-codec.js';
import type { BatchOperation, Storage } from '../../../env/storage.js';
import { readU32be, writeU32be } from '../../../stdx/bytes.js';
import { entriesOfRecord } from '../../indexes/record-indexes.js';
import { logBytesOf, type Origin } from '../frame.js';
import { IndexBatch } from '../index-batch.js';
import { decodeIndexEntry, headOf, plainLength, type IndexEntry } from '../index-entry.js';
import { REBUILD_KEY } from '../own-keys.js';
import { isDataKey } from '../record-keys.js';
import type { SegmentTable } from '../segment-table.js';
import type { KeyRanges } from './key-ranges.js';
import { encodeRebuild, type SavedRebuild } from './rebuild-state.js';

const REMOVALS_AT_ONCE = 256;
/** The offset of a record's flags. */
const FLAGS_AT = 1;

/** Writes a rebuild's changes and its progress to the index. */
export class IndexWriter {
  readonly #index: Storage;
  readonly #ranges: KeyRanges;
  readonly #saveBytes: number;
  readonly #batch: IndexBatch;
  readonly #removals: { readonly key: Uint8Array; readonly origin: Origin }[] = [];
  /** Work since the last save. */
  #unsavedBytes = 0;
  #isFlushed = true;
  #saving: Promise<void> = Promise.resolve();

  /** A save is due after `saveBytes` of work. */
  constructor(index: Storage, ranges: KeyRanges, saveBytes: number) {
    this.#index = index;
    this.#ranges = ranges;
    this.#saveBytes = saveBytes;
    this.#batch = new IndexBatch(index);
  }

  /** Whether to call `write` before adding more. */
  get isFull(): boolean {
    return this.#batch.isFull || this.#removals.length >= REMOVALS_AT_ONCE;
  }

  get isSaveDue(): boolean {
    return this.#unsavedBytes >= this.#saveBytes;
  }

  add(operation: BatchOperation): void {
    this.#batch.add(operation);
    this.#isFlushed = false;
    this.noteWork(operation.key.length + (operation.type === 'put' ? operation.value.length : 0));
  }

  noteWork(bytes: number): void {
    this.#unsavedBytes += bytes;
  }

  /** Removes a key if the index has a record from before `origin`. It may have been written again. */
  removeOlder(key: Uint8Array, origin: Origin): void {
    this.#removals.push({ key, origin });
  }

  /** Adds a record to its segment's live bytes, and to the expiry and tombstone indexes. */
  count(table: SegmentTable, key: Uint8Array, value: Uint8Array): void {
    const entry = decodeIndexEntry(key, value);
    if (entry === undefined) return;
    table.count(entry.place.segment, 'liveBytes', logBytesOf(key, entry.place));
    // Most records are neither tombstones nor expiring, and decoding them would be wasted.
    if (!isDataKey(key) || (entry.value ?? entry.place.head)?.[FLAGS_AT] === 0) return;
    for (const derived of entriesOfEntry(key, entry))
      if (this.#ranges.has(derived.key)) this.add(derived);
  }

  async write(): Promise<void> {
    const removals = this.#removals.splice(0);
    const keys = removals.map(({ key }) => key);
    const held = keys.length === 0 ? [] : await this.#index.getMany(keys);
    for (const [at, { key, origin }] of removals.entries())
      if (isOlder(key, held[at], origin)) this.add({ type: 'del', key });
    await this.#batch.write();
  }

  /**
   * Starts to make the changes so far durable, followed by the progress that they stand for. Only
   * the previous save is awaited, so the rebuild goes on while the index flushes.
   */
  async save(progress: SavedRebuild | undefined): Promise<void> {
    const value = progress && encodeRebuild(progress);
    await this.write();
    await this.#saving;
    const isFlushed = this.#isFlushed;
    this.#isFlushed = true;
    this.#unsavedBytes = 0;
    this.#saving = this.#store(value, isFlushed);
    // The next call of `save` or `saved` gets the error.
    this.#saving.catch(() => undefined);
  }

  /** Resolves when the last save is durable. */
  async saved(): Promise<void> {
    await this.#saving;
  }

  async #store(value: Uint8Array | undefined, isFlushed: boolean): Promise<void> {
    if (!isFlushed) await this.#index.flush();
    const key = REBUILD_KEY;
    await this.#index.write([value ? { type: 'put', key, value } : { type: 'del', key }], {
      sync: true,
    });
  }
}

/** Whether an index entry points to a record from before `origin`. */
export function isOlder(key: Uint8Array, entry: Uint8Array | undefined, origin: Origin): boolean {
  const place = entry && decodeIndexEntry(key, entry)?.place;
  return place !== undefined && isBefore(place, origin);
}

export function isBefore(a: Origin, b: Origin): boolean {
  return a.segment === b.segment ? a.position < b.position : a.segment < b.segment;
}

export function encodeOrigin({ segment, position }: Origin): Uint8Array {
  const bytes = new Uint8Array(8);
  writeU32be(bytes, 0, segment);
  writeU32be(bytes, 4, position);
  return bytes;
}

export function decodeOrigin(bytes: Uint8Array): Origin {
  return { segment: readU32be(bytes, 0), position: readU32be(bytes, 4) };
}

function entriesOfEntry(
  dataKey: Uint8Array,
  { place, value }: IndexEntry,
): readonly BatchOperation[] {
  const head = place.head ?? (value && headOf(value));
  if (head === undefined) return [];
  const after = decodeRecordHead(head, plainLength(place));
  return after === 'unknown-format' ? [] : entriesOfRecord({ dataKey, before: undefined, after });
}
