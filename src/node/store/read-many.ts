import {
  decodeRecord,
  decodeRecordHead,
  type DecodedHead,
} from '../../core/version/record-codec.js';
import type { StoredRecord } from '../../core/version/record.js';
import type { Storage, ValueHead } from '../../env/storage.js';
import { StoreDamage } from '../../env/store-damage.js';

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
  return await readEach((some) => storage.getMany(some), keys);
}

/** Like `readMany`, for heads. `forWrite` means that the keys are about to be written. */
export async function readHeads(
  storage: Pick<Storage, 'getHeads'>,
  keys: readonly Uint8Array[],
  forWrite: boolean,
): Promise<readonly Raw<ValueHead>[]> {
  return await readEach((some) => storage.getHeads(some, forWrite), keys);
}

async function readEach<T>(
  read: (keys: readonly Uint8Array[]) => Promise<readonly (T | undefined)[]>,
  keys: readonly Uint8Array[],
): Promise<readonly Raw<T>[]> {
  try {
    return await read(keys);
  } catch (error) {
    if (!(error instanceof StoreDamage)) throw error;
    // The error does not identify the key, so read them one by one to get the rest.
    const copies: Raw<T>[] = [];
    for (const key of keys)
      copies.push(
        await read([key]).then(
          ([copy]) => copy,
          (cause: unknown) => {
            if (!(cause instanceof StoreDamage)) throw cause;
            return 'unreadable' as const;
          },
        ),
      );
    return copies;
  }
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
