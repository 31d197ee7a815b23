import { STORE_LIMITS } from '../core/store-limits.js';
import type { HeadEntry, KeyRange, StorageEntry } from '../env/storage.js';
import type { Pacer } from '../pacing/pacer.js';
import { keyAfter } from './background-store.js';

type Entry = HeadEntry | StorageEntry;

export interface WalkedPage<E = Entry> {
  readonly entries: readonly E[];
  readonly sizeBytes: number;
  /** The start of the next page, or undefined after the last. */
  readonly next: Uint8Array | undefined;
}

export interface Walk<E> {
  /** Its `limit` is the number of entries in a page, on a node without clients. */
  readonly range: KeyRange & { readonly limit: number };
  readonly read: (range: KeyRange & { readonly limit: number }) => Promise<WalkedPage<E>>;
  /** Returns the index of the first entry that the store had no capacity for, or -1. */
  readonly visit: (entries: readonly E[]) => Promise<number> | number;
}

/** Collects the entries of a scan that has this `limit`, until they reach `maxBytes`. */
export async function pageOf<E extends Entry>(
  scan: AsyncIterable<E>,
  { limit }: { readonly limit: number },
  maxBytes = Infinity,
): Promise<WalkedPage<E>> {
  const entries: E[] = [];
  let sizeBytes = 0;
  for await (const entry of scan) {
    entries.push(entry);
    sizeBytes += entry.key.length + ('head' in entry ? entry.head.bytes : entry.value).length;
    if (entries.length === limit || sizeBytes >= maxBytes)
      return { entries, sizeBytes, next: keyAfter(entry.key) };
  }
  return { entries, sizeBytes, next: undefined };
}

/**
 * Visits a range, one page in each turn, and keeps no snapshot in between. Returns undefined at the
 * end, or the key to resume from if the signal aborts.
 */
export async function walk<E extends Entry>(
  pace: Pacer,
  { range, read, visit }: Walk<E>,
  signal: AbortSignal,
): Promise<Uint8Array | undefined> {
  let gte: Uint8Array | undefined = range.gte;
  while (gte !== undefined && !signal.aborted) {
    const start = pace.begin();
    const page: WalkedPage<E> = await read({ gte, lt: range.lt, limit: pace.step(range.limit) });
    const undone = page.entries[await visit(page.entries)];
    const minMs = undone === undefined ? 1 : STORE_LIMITS.purgeAgainMs;
    await pace.rest({ sizeBytes: page.sizeBytes, start, minMs }, signal);
    gte = undone?.key ?? page.next;
  }
  return gte;
}
