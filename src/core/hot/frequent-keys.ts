import { equalBytes } from '../../stdx/bytes.js';
import { hashTagOf } from '../ring/token.js';
import { HOT_LIMITS } from './hot-limits.js';
import { KeyHeat } from './key-heat.js';

const { counters: COUNTERS, trackedCount: TRACKED_COUNT } = HOT_LIMITS;
/** The index has four places for each counter, so that probes are short. */
const INDEX_MASK = 4 * COUNTERS - 1;

interface NamedKey {
  readonly namespace: string;
  readonly key: Uint8Array;
}

/**
 * Finds frequent keys, or hash tags, with the counters of Misra and Gries. When there is one counter
 * too many, all lose the lowest count, and those at zero are freed. Each such sweep removes more
 * counts than it visits counters, so a count takes constant time on average.
 *
 * Unlike in the paper, a counter only decides which keys get a `KeyHeat`. Until then it holds just
 * a hash, so a rare key allocates nothing. The heat compares the bytes, so a collision adds nothing
 * to it.
 */
export class FrequentKeys {
  readonly #kind: 'key' | 'tag';
  /** Open addressing by hash: the number of a counter plus one, or 0. */
  readonly #index = new Uint16Array(INDEX_MASK + 1);
  // Counters stay in the order of their creation. Of two with equal hashes, the one without a heat
  // is therefore probed last, and cannot take the other's counts.
  readonly #hashes = new Int32Array(COUNTERS + 1);
  readonly #counts = new Int32Array(COUNTERS + 1);
  readonly #namespaces = Array.from({ length: COUNTERS + 1 }, () => '');
  readonly #heats = Array.from<KeyHeat | undefined>({ length: COUNTERS + 1 });
  #size = 0;

  constructor(kind: 'key' | 'tag') {
    this.#kind = kind;
  }

  /** Adds `load` to a key's counter, and returns its heat if the key is frequent. */
  add(named: NamedKey, hash: number, load: number): KeyHeat | undefined {
    const at = this.#counterOf(named, hash | 0);
    const count = this.#counts[at]! + load;
    this.#counts[at] = count;
    if (count >= TRACKED_COUNT)
      this.#heats[at] ??= new KeyHeat(named.namespace, new Uint8Array(this.#bytesOf(named)));
    const heat = this.#heats[at];
    if (this.#size > COUNTERS) this.#sweep();
    return heat;
  }

  /** The frequent keys. */
  heats(): KeyHeat[] {
    return this.#heats.slice(0, this.#size).filter((heat) => heat !== undefined);
  }

  /** Starts the next window. Keys that were frequent in this one keep their heat. */
  endWindow(): void {
    for (let at = 0; at < this.#size; at++) {
      const heat = this.#heats[at];
      this.#counts[at] = (heat?.counts.load ?? 0) >= TRACKED_COUNT ? TRACKED_COUNT : 0;
      heat?.endWindow();
    }
    this.#subtract(0);
  }

  /** Forgets all keys. */
  clear(): void {
    this.#subtract(Infinity);
  }

  #counterOf(named: NamedKey, hash: number): number {
    let place = hash & INDEX_MASK;
    for (; this.#index[place] !== 0; place = (place + 1) & INDEX_MASK) {
      const at = this.#index[place]! - 1;
      if (this.#hashes[at] !== hash || this.#namespaces[at] !== named.namespace) continue;
      const heat = this.#heats[at];
      if (heat === undefined || equalBytes(heat.bytes, this.#bytesOf(named))) return at;
    }
    const added = this.#size++;
    this.#index[place] = added + 1;
    this.#hashes[added] = hash;
    this.#counts[added] = 0;
    this.#namespaces[added] = named.namespace;
    this.#heats[added] = undefined;
    return added;
  }

  #bytesOf({ key }: NamedKey): Uint8Array {
    return this.#kind === 'tag' ? (hashTagOf(key) ?? key) : key;
  }

  #sweep(): void {
    let min = Infinity;
    for (let at = 0; at < this.#size; at++) min = Math.min(min, this.#counts[at]!);
    this.#subtract(min);
  }

  /** Lowers all counters, and frees those that reach zero. */
  #subtract(count: number): void {
    const size = this.#size;
    this.#index.fill(0);
    this.#size = 0;
    for (let from = 0; from < size; from++) {
      if (this.#counts[from]! <= count) continue;
      const to = this.#size++;
      const hash = this.#hashes[from]!;
      this.#hashes[to] = hash;
      this.#counts[to] = this.#counts[from]! - count;
      this.#namespaces[to] = this.#namespaces[from]!;
      this.#heats[to] = this.#heats[from];
      let place = hash & INDEX_MASK;
      while (this.#index[place] !== 0) place = (place + 1) & INDEX_MASK;
      this.#index[place] = to + 1;
    }
  }
}
