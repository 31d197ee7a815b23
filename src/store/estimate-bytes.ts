import type { KeyRange, Storage, StorageEntry } from '../env/storage.js';

interface Sample {
  /** The sum at which the sample ends. */
  readonly bytes: number;
  readonly sizeOfEntry: (entry: StorageEntry) => number;
}

/**
 * Sums the sizes of a range's entries, exactly if they fit the sample. Otherwise it assumes that the
 * rest compresses like the first entries, and that all are in tables, as they are just after opening.
 */
export async function estimateBytes(
  storage: Storage,
  range: Pick<KeyRange, 'gte' | 'lt'>,
  sample: Sample,
): Promise<number> {
  let bytes = 0;
  for await (const entry of storage.iterate(range)) {
    if (bytes >= sample.bytes) {
      const sampled = await storage.approximateSize({ gte: range.gte, lt: entry.key });
      const all = await storage.approximateSize(range);
      return sampled === 0 ? bytes : Math.round((bytes * all) / sampled);
    }
    bytes += sample.sizeOfEntry(entry);
  }
  return bytes;
}
