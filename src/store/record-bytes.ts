import { DATA_KEYS } from '../core/version/data-key.js';
import type { BatchOperation, Storage, StorageEntry } from '../env/storage.js';
import { readU48be, writeU48be } from '../stdx/bytes.js';
import { estimateBytes } from './estimate-bytes.js';
import type { Derivation, RecordChange } from './record-change.js';
import { seal, SIZE_KEY, unseal } from './system-keys.js';

/** What is read to estimate a store of unknown size. */
const SAMPLE = {
  bytes: 8 * 1024 * 1024,
  sizeOfEntry: ({ key, value }: StorageEntry): number => key.length + value.length,
};

/**
 * Counts the bytes of all records in a store, including keys. Stores with the same records have the
 * same count, regardless of compression or unflushed data.
 *
 * Every batch stores the count with its sequence number. If other code writes a batch without it,
 * the next startup finds an older number and estimates the count.
 */
export class RecordBytes implements Derivation {
  #bytes: number;

  private constructor(bytes: number) {
    this.#bytes = bytes;
  }

  /** Loads the count of a storage whose last batch was `last`. */
  static async open(storage: Storage, last: number): Promise<RecordBytes> {
    const sealed = await storage.get(SIZE_KEY);
    const body = sealed && unseal(SIZE_KEY, sealed);
    const isCurrent = body?.length === 12 && readU48be(body, 0) === last;
    return new RecordBytes(
      isCurrent ? readU48be(body, 6) : await estimateBytes(storage, DATA_KEYS, SAMPLE),
    );
  }

  get bytes(): number {
    return this.#bytes;
  }

  derive(changes: readonly RecordChange[]): readonly BatchOperation[] {
    let bytes = this.#bytes;
    for (const { dataKey, before, after } of changes) {
      // The size of an unreadable record is unknown, so assume that it equals its replacement's.
      if (typeof before === 'string') continue;
      if (before !== undefined) bytes -= dataKey.length + before.encodedBytes;
      if (after !== undefined) bytes += dataKey.length + after.encodedBytes;
    }
    this.#bytes = Math.max(0, bytes);
    return [];
  }

  extraOperations(sequence: number): readonly BatchOperation[] {
    const body = new Uint8Array(12);
    writeU48be(body, 0, sequence);
    writeU48be(body, 6, this.#bytes);
    return [{ type: 'put', key: SIZE_KEY, value: seal(SIZE_KEY, body) }];
  }
}
