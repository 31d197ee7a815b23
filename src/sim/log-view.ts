import type { KeyRange, RecordDisk, RecordStorage } from '../env/storage.js';
import { crc32c } from '../stdx/crc32c.js';
import {
  decodeIndexEntry,
  encodeIndexEntry,
  isOwnKey,
  isRecordKey,
  LOG_FOLDER,
  plainValue,
  segmentName,
  SHARD_FOLDER,
} from '../store/api/format.js';
import type { FolderView, MemoryDisk } from './memory-disk.js';
import { MemoryTable } from './memory-table.js';
import { replacing, watchedRecords } from './run/replacing.js';

/** Wraps a process's records so that the disk's `LogView` tracks their writes. */
export function followedLog(disk: MemoryDisk, records: RecordDisk): RecordDisk {
  const known = disk.viewOf(SHARD_FOLDER);
  const view = known instanceof LogView ? known : new LogView(disk);
  disk.setView(SHARD_FOLDER, view);
  return watchedRecords(records, (storage) => view.follow(storage));
}

const EVERYTHING = { gte: new Uint8Array(0), lt: Uint8Array.of(0xff) };

/**
 * The logical contents of a store, for tests and checkers. The raw index is not enough, because
 * values live in the record log and the index lags behind it after a crash. The view loads from
 * disk when the store opens, then tracks acknowledged writes.
 */
class LogView implements FolderView {
  readonly #disk: MemoryDisk;
  #shown = new MemoryTable();

  constructor(disk: MemoryDisk) {
    this.#disk = disk;
  }

  /** Loads the view of a storage that has just opened, and wraps the storage to track its writes. */
  follow(storage: RecordStorage): RecordStorage {
    this.#refresh();
    return replacing(storage, {
      write: async (batch, options) => {
        await storage.write(batch, options);
        this.#shown.apply(batch);
        this.#shown.sync();
      },
    });
  }

  valueOf(key: Uint8Array): Uint8Array | undefined {
    return this.#shown.get(key);
  }

  keys({ gte, lt }: Pick<KeyRange, 'gte' | 'lt'>): readonly Uint8Array[] {
    return this.#shown.range(gte, lt).map(({ key }) => key);
  }

  /**
   * Changes a value in the log, and also in the index if it is stored inline. Changing only the
   * index would let the next move restore the intact value from the log. Returning undefined
   * removes the index entry.
   */
  damage(key: Uint8Array, change: (value: Uint8Array) => Uint8Array | undefined): void {
    const value = change(this.#shown.get(key)?.slice() ?? new Uint8Array());
    this.#disk.damageRaw(SHARD_FOLDER, key, (held) => this.#damaged(key, held, value));
    this.#shown.apply([value === undefined ? { type: 'del', key } : { type: 'put', key, value }]);
    this.#shown.sync();
  }

  copyFor(disk: MemoryDisk): LogView {
    const copy = new LogView(disk);
    copy.#shown = this.#shown.copySynced();
    return copy;
  }

  #damaged(
    key: Uint8Array,
    held: Uint8Array,
    value: Uint8Array | undefined,
  ): Uint8Array | undefined {
    const entry = isRecordKey(key) ? decodeIndexEntry(key, held) : undefined;
    if (value === undefined || entry === undefined) return value;
    const { place } = entry;
    if (value.length === place.length + place.savedBytes) {
      const part = { ...place, name: segmentName(place.segment) };
      const at = crc32c(value) % place.length;
      const change = (stored: Uint8Array): Uint8Array =>
        place.savedBytes === 0 ? value : stored.with(at, stored[at]! + 1);
      this.#disk.logFiles(LOG_FOLDER).damage(part, change);
      if (place.head !== undefined) return held;
    }
    const inline = { length: value.length, savedBytes: 0, head: undefined };
    return encodeIndexEntry(key, value, { ...place, ...inline });
  }

  #refresh(): void {
    this.#shown = new MemoryTable();
    for (const key of this.#disk.rawKeys(SHARD_FOLDER, EVERYTHING)) {
      const held = this.#disk.rawValue(SHARD_FOLDER, key);
      if (held === undefined || isOwnKey(key)) continue;
      const value = isRecordKey(key) ? this.#valueIn(key, held) : held;
      this.#shown.apply([{ type: 'put', key, value }]);
    }
    this.#shown.flush();
  }

  #valueIn(key: Uint8Array, held: Uint8Array): Uint8Array {
    const entry = decodeIndexEntry(key, held);
    if (entry === undefined || entry.value !== undefined) return entry?.value ?? held;
    const part = { ...entry.place, name: segmentName(entry.place.segment) };
    const value = this.#disk.logFiles(LOG_FOLDER).read(part);
    return value instanceof Uint8Array ? plainValue(key, value, entry.place) : held;
  }
}
