import { isOpenKey, OPEN_KEYS } from '../../core/serial/state-format.js';
import type { BatchOperation, KeyRange, Storage, StorageEntry } from '../../env/storage.js';
import { ByteMap } from '../../stdx/byte-map.js';
import { compareBytes } from '../../stdx/bytes.js';
import type { Eventually } from '../../stdx/eventually.js';
import type { KnownPlace } from './place-cache.js';

/** More held entries than this are written to the index. */
const HELD_ENTRIES = 2_048;

/** Where a proposal is, and how many frames the index had taken before it. */
export interface LoggedProposal {
  readonly place: KnownPlace;
  readonly frames: number;
}

interface HeldEntry extends LoggedProposal {
  readonly entry: Extract<BatchOperation, { type: 'put' }>;
}

/**
 * Keeps the index entries of open proposals in memory. Most are removed within milliseconds, and
 * then never reach the index. Read the index through this class to see them.
 *
 * An entry is held only while the index has none for its key, so the index never shows a stale one.
 * A checkpoint spills all of them, so after a crash the replay restores those that were held.
 */
export class ProposalEntries {
  readonly #index: Storage;
  readonly #held = new ByteMap<HeldEntry>();
  /** The proposal keys in the index. Undefined until they are loaded. */
  #stored: ByteMap<true> | undefined;

  constructor(index: Storage) {
    this.#index = index;
  }

  get isLoaded(): boolean {
    return this.#stored !== undefined;
  }

  get isFull(): boolean {
    return this.#held.size > HELD_ENTRIES;
  }

  /** Call it between frames, before the first `take`. */
  async load(): Promise<void> {
    const stored = new ByteMap<true>();
    for await (const { key } of this.#index.iterate(OPEN_KEYS))
      stored.set(new Uint8Array(key), true);
    this.#stored = stored;
  }

  /** Returns a proposal's location, or undefined if only the index knows it. */
  placeOf(key: Uint8Array): KnownPlace | undefined {
    return this.#held.get(key)?.place ?? (this.#mayBeStored(key) ? undefined : 'none');
  }

  /** Returns a proposal, unless it has been written to the index. */
  held(key: Uint8Array): LoggedProposal | undefined {
    return this.#held.get(key);
  }

  /** Applies a durable change in memory. Returns false if the index must apply it instead. */
  take(entry: BatchOperation, { place, frames }: LoggedProposal): boolean {
    const { key } = entry;
    if (this.#mayBeStored(key)) {
      if (entry.type === 'del') this.#stored?.delete(key);
      return false;
    }
    if (entry.type === 'del') this.#held.delete(key);
    else this.#held.set(key, { entry, place, frames });
    return true;
  }

  /** Writes all held entries to the index. Call it between frames. */
  async spill(): Promise<void> {
    if (this.#held.size === 0) return;
    const entries = Array.from(this.#held.values(), ({ entry }) => entry);
    await this.#index.write(entries, { sync: false });
    for (const { key } of entries) {
      this.#stored?.set(new Uint8Array(key), true);
      this.#held.delete(key);
    }
  }

  get(key: Uint8Array): Eventually<Uint8Array | undefined> {
    const held = isOpenKey(key) ? this.#held.get(key) : undefined;
    return held?.entry.value ?? this.#index.get(key);
  }

  getMany(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]> {
    const reading = this.#index.getMany(keys);
    if (this.#held.size === 0 || !keys.some(isOpenKey)) return reading;
    const held = keys.map((key) => this.#held.get(key)?.entry.value);
    return reading.then((stored) => stored.map((value, at) => held[at] ?? value));
  }

  /** Iterates over a snapshot taken at the call. */
  iterate(range: KeyRange): AsyncIterable<StorageEntry> {
    const stored = this.#index.iterate(range);
    const held: StorageEntry[] = [];
    if (compareBytes(range.gte, OPEN_KEYS.lt) < 0 && compareBytes(OPEN_KEYS.gte, range.lt) < 0)
      for (const { entry } of this.#held.values())
        if (compareBytes(entry.key, range.gte) >= 0 && compareBytes(entry.key, range.lt) < 0)
          held.push(entry);
    return held.length === 0 ? stored : mergeEntries(stored, held, range);
  }

  #mayBeStored(key: Uint8Array): boolean {
    return this.#stored === undefined || this.#stored.get(key) === true;
  }
}

/** An entry that is being spilled may be in both sources. */
async function* mergeEntries(
  stored: AsyncIterable<StorageEntry>,
  held: StorageEntry[],
  { reverse = false, limit = Infinity }: KeyRange,
): AsyncGenerator<StorageEntry, void, undefined> {
  const compare = (a: StorageEntry, b: StorageEntry): number =>
    reverse ? compareBytes(b.key, a.key) : compareBytes(a.key, b.key);
  held.sort(compare);
  let next = 0;
  let left = limit;
  for await (const entry of stored) {
    for (; next < held.length && compare(held[next]!, entry) <= 0; next++)
      if (compare(held[next]!, entry) < 0 && left-- > 0) yield held[next]!;
    if (left-- <= 0) return;
    yield entry;
  }
  yield* held.slice(next, next + left);
}
