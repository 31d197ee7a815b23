import type { Steps } from '../../stdx/steps.js';
import { ReplicaWalk } from './replica-walk.js';
import type { TokenChain } from './token-chain.js';
import type { DataCentre } from './topology.js';

/**
 * Weight of primary-range balance relative to replicated-range balance. With 100 nodes, 0.25 lowers
 * primary imbalance from 1.18 to 1.04 times the mean, at no measurable cost to replicated balance.
 */
const PRIMARY_WEIGHT = 0.25;

/**
 * The work after which allocation gives up. A ring of 1,200 members in equal racks needs a fifth of
 * it. Walks are much longer while a rack that needs a replica has very few nodes.
 */
const STEPS_MAX = 10_000_000;

/**
 * Tracks the slots held by each node of a data centre while candidate tokens for a new node are
 * evaluated.
 *
 * A token affects only its own range and the preceding ranges whose replica walk reaches it. Each
 * of those gains the new node and loses one other. Scanning backwards until a walk stops short of
 * the token therefore finds its whole effect, in time independent of the ring size.
 */
export class JoinShares {
  readonly #chain: TokenChain;
  readonly #walk: ReplicaWalk;
  readonly #joiner: number;
  readonly #held: Float64Array;
  readonly #primary: Float64Array;
  /** Change in slots held per node. Non-zero only for nodes in `#touched`. */
  readonly #change: Float64Array;
  readonly #touched: Uint16Array;
  #touchedCount = 0;
  /** Per node, the value of `#examined` when it was last seen as a replica. */
  readonly #seenIn: Float64Array;
  #examined = 0;
  #batch = 0;

  /** `dc` includes the new node as its last member. */
  constructor(dc: DataCentre, chain: TokenChain, replicationFactor: number) {
    const count = dc.members.length;
    this.#chain = chain;
    this.#walk = new ReplicaWalk(dc, chain, replicationFactor);
    this.#joiner = count - 1;
    this.#held = new Float64Array(count);
    this.#primary = new Float64Array(count);
    this.#change = new Float64Array(count);
    this.#touched = new Uint16Array(count);
    this.#seenIn = new Float64Array(count);
  }

  /** Whether the work limit is reached. The shares and changes are wrong from then on. */
  isSpent(): boolean {
    return this.#walk.steps > STEPS_MAX;
  }

  /**
   * Returns the change in imbalance (a weighted sum of squared shares) if a token were placed at a
   * free slot.
   */
  *changeWith(token: number, slot: number): Steps<number> {
    const entry = this.#chain.settled + token;
    this.#chain.put(entry, slot);
    const change = yield* this.#measure(entry);
    this.#forgetChange();
    this.#chain.take(entry);
    return change;
  }

  /** Places the new node's token with this index at a free slot. */
  *put(token: number, slot: number): Steps<void> {
    const entry = this.#chain.settled + token;
    this.#chain.put(entry, slot);
    yield* this.#measure(entry);
    this.#apply(entry, 1);
  }

  /** Removes the token with this index. */
  *take(token: number): Steps<void> {
    const entry = this.#chain.settled + token;
    yield* this.#measure(entry);
    this.#apply(entry, -1);
    this.#chain.take(entry);
  }

  /** Counts the shares of the existing tokens. Run it first. */
  *settle(): Steps<this> {
    yield* this.#chain.settle();
    for (let entry = 0; entry < this.#chain.settled && !this.isSpent(); entry++) {
      const length = this.#chain.lengthOf(entry);
      this.#walk.from(entry);
      for (let i = 0; i < this.#walk.count; i++) this.#held[this.#walk.nodes[i]!]! += length;
      this.#primary[this.#chain.owners[entry]!]! += length;
      if (this.#endsBatch()) yield;
    }
    return this;
  }

  /**
   * Whether it is time to yield. A batch is 2,048 visited entries, not a number of walks, because
   * one walk may visit three entries or a whole lap.
   */
  #endsBatch(): boolean {
    const before = this.#batch;
    this.#batch = this.#walk.steps >> 11;
    return this.#batch > before;
  }

  /**
   * Stores an entry's effect in `#change` and returns the change in imbalance. The entry must be in
   * the chain.
   */
  *#measure(entry: number): Steps<number> {
    let range = entry;
    do {
      if (this.isSpent() || !this.#measureRange(range, entry)) break;
      range = this.#chain.previous(range);
      if (this.#endsBatch()) yield;
    } while (range !== entry);
    let imbalance = this.#measurePrimary(entry);
    for (let i = 0; i < this.#touchedCount; i++) {
      const node = this.#touched[i]!;
      imbalance += growthOfSquare(this.#held[node]!, this.#change[node]!);
    }
    return imbalance;
  }

  /**
   * Adds the entry's effect on one range. Returns false if the range's walk does not reach the
   * entry.
   */
  #measureRange(range: number, entry: number): boolean {
    if (!this.#meets(range, entry)) return false;
    const length = this.#chain.lengthOf(range);
    this.#chain.take(entry);
    this.#walk.from(range === entry ? this.#chain.next[entry]! : range);
    this.#chain.putBack(entry);
    // The new node already holds the range through another token. Placement is monotone, so nothing
    // changes.
    if (this.#walk.chose(this.#joiner)) return true;
    this.#add(this.#joiner, length);
    for (let i = 0; i < this.#walk.count; i++) {
      const node = this.#walk.nodes[i]!;
      if (this.#seenIn[node] !== this.#examined) this.#add(node, -length);
    }
    return true;
  }

  /**
   * Whether this entry makes the new node a replica of the range. Records the replicas in
   * `#seenIn`.
   */
  #meets(range: number, entry: number): boolean {
    this.#walk.from(range);
    this.#examined += 1;
    let met = false;
    for (let i = 0; i < this.#walk.count; i++) {
      this.#seenIn[this.#walk.nodes[i]!] = this.#examined;
      met ||= this.#walk.entries[i] === entry;
    }
    return met;
  }

  #add(node: number, slots: number): void {
    if (this.#change[node] === 0) this.#touched[this.#touchedCount++] = node;
    this.#change[node]! += slots;
  }

  /**
   * Returns the weighted change in primary imbalance when the entry takes its range from the next
   * node.
   */
  #measurePrimary(entry: number): number {
    const loser = this.#chain.owners[this.#chain.next[entry]!]!;
    if (loser === this.#joiner) return 0;
    const length = this.#chain.lengthOf(entry);
    const gained = growthOfSquare(this.#primary[this.#joiner]!, length);
    return PRIMARY_WEIGHT * (gained + growthOfSquare(this.#primary[loser]!, -length));
  }

  #apply(entry: number, sign: 1 | -1): void {
    for (let i = 0; i < this.#touchedCount; i++) {
      const node = this.#touched[i]!;
      this.#held[node]! += sign * this.#change[node]!;
    }
    const loser = this.#chain.owners[this.#chain.next[entry]!]!;
    const length = sign * this.#chain.lengthOf(entry);
    this.#primary[this.#joiner]! += length;
    this.#primary[loser]! -= length;
    this.#forgetChange();
  }

  #forgetChange(): void {
    for (let i = 0; i < this.#touchedCount; i++) this.#change[this.#touched[i]!] = 0;
    this.#touchedCount = 0;
  }
}

/** (value + change)^2 - value^2, avoiding floating-point cancellation. */
function growthOfSquare(value: number, change: number): number {
  return (2 * value + change) * change;
}
