import type { BatchOperation, StorageEntry } from '../env/storage.js';
import { byteText } from '../stdx/byte-text.js';
import { compareText } from '../stdx/compare-names.js';
import type { Survivors } from './survivors.js';

interface Batch {
  readonly changes: readonly Change[];
  synced: boolean;
}

/** The limit and direction of a range scan. */
export interface RangeCut {
  readonly limit?: number | undefined;
  readonly reverse?: boolean | undefined;
}

/** A batch's change to one key. */
interface Change {
  readonly text: string;
  readonly before: StorageEntry | undefined;
  readonly after: StorageEntry | undefined;
}

/**
 * An ordered byte map that can roll back unsynced batches. New keys are sorted lazily, by the next
 * range scan.
 */
export class MemoryTable {
  readonly #entries = new Map<string, StorageEntry>();
  /** Sorted keys. May include deleted ones, so `range` looks up each key. */
  #sorted: string[] = [];
  /** Unsorted keys added since the last range scan. */
  #added: string[] = [];
  /** Deleted keys that are still in `#sorted` or `#added`. */
  readonly #gone = new Set<string>();
  /** All batches from the oldest one that a crash may lose. */
  readonly #batches: Batch[] = [];
  /** Number of batches before `#batches`. */
  #settled = 0;
  #orphans: (readonly BatchOperation[])[] = [];

  get(key: Uint8Array): Uint8Array | undefined {
    return this.#entries.get(byteText(key))?.value;
  }

  apply(batch: readonly BatchOperation[]): void {
    const changes: Change[] = [];
    this.#batches.push({ changes, synced: false });
    for (const operation of batch) {
      const text = byteText(operation.key);
      const before = this.#entries.get(text);
      const after =
        operation.type === 'put'
          ? { key: operation.key.slice(), value: operation.value.slice() }
          : undefined;
      changes.push({ text, before, after });
      this.#set(text, after);
    }
  }

  /**
   * Records a batch whose sync failed. It is invisible now, appears after a reopen and is lost in a
   * crash.
   */
  orphan(batch: readonly BatchOperation[]): void {
    this.#orphans.push(batch);
  }

  /** Replays the log, as opening the storage does. */
  recover(): void {
    for (const batch of this.#orphans.splice(0)) this.apply(batch);
    this.flush();
  }

  /**
   * Makes the last batch durable. Earlier batches may still be lost, because LevelDB closes a full
   * log without syncing it and then syncs only the next log.
   */
  sync(): void {
    const last = this.#batches.at(-1);
    if (last !== undefined) last.synced = true;
    const unsynced = this.#batches.findIndex(({ synced }) => !synced);
    this.flush(unsynced < 0 ? this.applied() : this.#settled + unsynced);
  }

  /** Total number of batches applied. */
  applied(): number {
    return this.#settled + this.#batches.length;
  }

  /** Marks the first `count` batches as flushed to synced tables, which survive any crash. */
  flush(count = this.applied()): void {
    this.#settled += this.#batches.splice(0, Math.max(0, count - this.#settled)).length;
  }

  /**
   * Rolls back the unsynced batches that did not reach the disk. Any subset can survive, because
   * the OS writes log pages in any order and LevelDB skips unreadable records.
   */
  crash(survives: Survivors): void {
    this.#orphans = [];
    for (const { changes } of this.#batches.toReversed())
      for (const { text, before } of changes.toReversed()) this.#set(text, before);
    for (const { changes, synced } of this.#batches)
      if (synced || survives('batch'))
        for (const { text, after } of changes) this.#set(text, after);
    this.flush();
  }

  /** The entries in [`gte`, `lt`), in ascending or reverse order. */
  range(
    gte: Uint8Array,
    lt: Uint8Array,
    { limit = Infinity, reverse = false }: RangeCut = {},
  ): StorageEntry[] {
    const keys = this.#sortedKeys();
    const found: StorageEntry[] = [];
    const first = lowerBound(keys, byteText(gte));
    const last = lowerBound(keys, byteText(lt)) - 1;
    const step = reverse ? -1 : 1;
    for (
      let i = reverse ? last : first;
      i >= first && i <= last && found.length < limit;
      i += step
    ) {
      const entry = this.#entries.get(keys[i]!);
      if (entry !== undefined) found.push(entry);
    }
    return found;
  }

  /** Copies the synced contents, as a disk image would. */
  copySynced(): MemoryTable {
    const copy = new MemoryTable();
    for (const [text, entry] of this.#entries) copy.#set(text, entry);
    copy.#batches.push(...this.#batches);
    copy.crash(() => false);
    return copy;
  }

  #set(text: string, entry: StorageEntry | undefined): void {
    if (entry === undefined) {
      if (this.#entries.delete(text)) this.#gone.add(text);
      return;
    }
    if (!this.#entries.has(text) && !this.#gone.delete(text)) this.#added.push(text);
    this.#entries.set(text, entry);
  }

  #sortedKeys(): readonly string[] {
    const added = this.#added;
    if (this.#gone.size > GONE_KEPT + this.#entries.size) {
      this.#sorted = [...this.#entries.keys()].sort(compareText);
      this.#gone.clear();
    } else if (added.length <= INSERTED_SINGLY) {
      for (const text of added) this.#sorted.splice(lowerBound(this.#sorted, text), 0, text);
    } else this.#sorted = merged(this.#sorted, added.sort(compareText));
    if (added.length > 0) this.#added = [];
    return this.#sorted;
  }
}

/** The key list is rebuilt when deleted keys outnumber live ones by more than this. */
const GONE_KEPT = 64;
/** Up to this many new keys are cheaper to insert individually than to merge. */
const INSERTED_SINGLY = 128;

/** Merges two sorted lists. */
function merged(some: readonly string[], others: readonly string[]): string[] {
  const all: string[] = [];
  let next = 0;
  for (const text of some) {
    while (next < others.length && others[next]! < text) all.push(others[next++]!);
    all.push(text);
  }
  return [...all, ...others.slice(next)];
}

function lowerBound(keys: readonly string[], text: string): number {
  let low = 0;
  let high = keys.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (keys[middle]! < text) low = middle + 1;
    else high = middle;
  }
  return low;
}
