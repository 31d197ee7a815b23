import {
  decodeRecord,
  decodeRecordHead,
  type DecodedHead,
} from '../../core/version/record-codec.js';
import type { StoredRecord } from '../../core/version/record.js';
import type { Storage, ValueHead } from '../../env/storage.js';

/** What a storage gave for a key: its bytes or its head, nothing, or the news that it cannot read the block. */
export type Raw<T> = T | 'unreadable' | undefined;

/** The copies of all keys in one call; when a block cannot be read, only the keys in it are lost. */
export async function readMany(
  storage: Pick<Storage, 'getMany'>,
  keys: readonly Uint8Array[],
): Promise<readonly Raw<Uint8Array>[]> {
  return await readEach((some) => storage.getMany(some), keys);
}

/** The same for heads; `forWrite`: these keys are about to be written. */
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
  } catch {
    // The storage does not say which key it was; asked one by one, the others are answered.
    const copies: Raw<T>[] = [];
    for (const key of keys)
      copies.push(
        await read([key]).then(
          ([copy]) => copy,
          () => 'unreadable' as const,
        ),
      );
    return copies;
  }
}

/** What a head says: of a small record all, verified; of another what its storage has verified. */
export function decodeHead(
  dataKey: Uint8Array,
  { bytes, length }: ValueHead,
): StoredRecord | DecodedHead {
  return bytes.length === length ? decodeRecord(dataKey, bytes) : decodeRecordHead(bytes, length);
}
