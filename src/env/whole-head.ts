import type { HeadEntry, StorageEntry, ValueHead } from './storage.js';

/** Uses a whole value as its head, for a storage that has no separate heads. */
export function wholeHead(value: Uint8Array | undefined): ValueHead | undefined {
  return value && { length: value.length, bytes: value };
}

/** Like `wholeHead`, for the entries of a range. */
export async function* wholeHeads(
  entries: AsyncIterable<StorageEntry>,
): AsyncGenerator<HeadEntry, void, undefined> {
  for await (const { key, value } of entries)
    yield { key, head: { length: value.length, bytes: value } };
}
