import type { HeadEntry, StorageEntry, ValueHead } from './storage.js';

/** For a storage that has no heads apart from its values: the value itself. */
export function wholeHead(value: Uint8Array | undefined): ValueHead | undefined {
  return value && { length: value.length, bytes: value };
}

/** The same for the entries of a range. */
export async function* wholeHeads(
  entries: AsyncIterable<StorageEntry>,
): AsyncGenerator<HeadEntry, void, undefined> {
  for await (const { key, value } of entries)
    yield { key, head: { length: value.length, bytes: value } };
}
