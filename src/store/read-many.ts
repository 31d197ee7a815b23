import { decodeRecord, decodeRecordHead, type DecodedHead } from '../core/version/record-codec.js';
import type { StoredRecord } from '../core/version/record.js';
import type { RecordStorage, Storage, ValueHead } from '../env/storage.js';
import { StoreDamage } from '../env/store-damage.js';
import { whenReady, type Eventually } from '../stdx/eventually.js';

/**
 * A storage read result: the value or head, undefined if absent, or `unreadable` for a bad block.
 */
export type Raw<T> = T | 'unreadable' | undefined;

/**
 * Reads all keys in one call. An unreadable block affects only the keys in it.
 * @throws KvError for a failure that says nothing about the data, such as too many open files
 */
export async function readMany(
  storage: Pick<Storage, 'getMany'>,
  keys: readonly Uint8Array[],
): Promise<readonly Raw<Uint8Array>[]> {
  try {
    return await storage.getMany(keys);
  } catch (error) {
    unreadable(error);
    // The error does not identify the key, so read them one by one to get the rest.
    const copies: Raw<Uint8Array>[] = [];
    for (const key of keys)
      copies.push(await storage.getMany([key]).then(([copy]) => copy, unreadable));
    return copies;
  }
}

/** Reads one key. With `forWrite`, the storage remembers its place, which saves the write a lookup. */
export function readOne(
  storage: Pick<RecordStorage, 'get' | 'getHead'>,
  key: Uint8Array,
  forWrite: boolean,
): Eventually<Raw<Uint8Array>> {
  const value = whenReady(storage.getHead(key, forWrite), (head) =>
    head === undefined || head.bytes.length === head.length ? head?.bytes : storage.get(key),
  );
  return value instanceof Promise ? value.catch(unreadable) : value;
}

/** Turns the damage that a read met into its result, and rethrows any other error. */
export function unreadable(error: unknown): 'unreadable' {
  if (error instanceof StoreDamage) return 'unreadable';
  throw error;
}

/**
 * Decodes a head. A small record is decoded and verified in full. For a large one, the storage has
 * verified the head.
 */
export function decodeHead(
  dataKey: Uint8Array,
  { bytes, length }: ValueHead,
): StoredRecord | DecodedHead {
  return bytes.length === length ? decodeRecord(dataKey, bytes) : decodeRecordHead(bytes, length);
}
