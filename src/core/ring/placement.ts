import { eachIndex, Lazy, type Steps } from '../../stdx/steps.js';
import { countIn } from '../metadata/replication.js';
import { replicaTableOf, type ReplicaTable } from './replica-table.js';
import type { Ring, TokenRange } from './ring.js';
import { distanceBetween, RING_SIZE, type Token } from './token.js';

/** Replication factor by data centre name. An unlisted data centre has no replicas. */
export type Replication = Readonly<Record<string, number>>;

/** The share of all tokens, 0..1, for which each node is the primary, and any replica. */
export interface PlacedShares {
  readonly primary: ReadonlyMap<string, number>;
  readonly holds: ReadonlyMap<string, number>;
}

const byRing = new WeakMap<Ring, Map<string, Lazy<Placement>>>();

/**
 * Maps tokens to replicas, for one ring and one replication setting.
 *
 * Each data centre is placed independently, in up to three clockwise walks from the token. The
 * first takes the first node of each rack. The second takes the first node of each host that has no
 * replica yet. The third takes the remaining nodes. Selection stops at the replication factor, or
 * when the nodes run out. Rack and host diversity are therefore preferences and never reduce the
 * replica count. With as many racks as replicas, each rack gets one.
 *
 * The rule is monotone: after a node is added, a replica set contains only its old nodes and the
 * new one. (It is the greedy choice, by walking distance, of a basis of the laminar matroid of
 * racks, hosts and nodes.)
 *
 * A set is in preference order. The token owner's data centre comes first, then the others in ring
 * order; within each, nodes are in selection order. Sets are frozen and interned, so equal sets are
 * the same array.
 */
export class Placement {
  readonly ring: Ring;
  /** The number of replicas of each range. */
  readonly width: number;
  readonly #cells: Uint16Array;
  // A large ring has as many sets as ranges, so each is built when it is first needed.
  readonly #byRange: (readonly string[] | undefined)[];
  /** By first replica, because a single large map stalls when it grows. */
  readonly #interned: (Map<string, readonly string[]> | undefined)[];
  readonly summed = new Lazy(this.#sumShares());

  private constructor(ring: Ring, { width, cells }: ReplicaTable) {
    this.#interned = ring.members.map(() => undefined);
    this.ring = ring;
    this.width = width;
    this.#cells = cells;
    this.#byRange = new Array<undefined>(ring.size).fill(undefined);
  }

  /** Returns the same object for the same ring and equal replication. */
  static of(ring: Ring, replication: Replication): Placement {
    return Placement.lazy(ring, replication).get();
  }

  static *#place(ring: Ring, replication: Replication): Steps<Placement> {
    return new Placement(ring, yield* replicaTableOf(ring, (dc) => countIn(replication, dc)));
  }

  static lazy(ring: Ring, replication: Replication): Lazy<Placement> {
    const known = byRing.getOrInsertComputed(ring, () => new Map());
    const key = JSON.stringify(replication, Object.keys(replication).sort());
    return known.getOrInsertComputed(key, () => new Lazy(Placement.#place(ring, replication)));
  }

  /** The replicas of a token, in order of preference: min(factor, eligible nodes) of each data centre. */
  replicaSetOf(token: Token): readonly string[] {
    return this.replicaSetAt(this.ring.rangeIndexOf(token));
  }

  /** The replicas of the range with this index. */
  replicaSetAt(rangeIndex: number): readonly string[] {
    this.#byRange[rangeIndex] ??= this.#intern(rangeIndex);
    return this.#byRange[rangeIndex];
  }

  /** The index, in `ring.members`, of a range's replica. Use it to go through all ranges. */
  memberAt(rangeIndex: number, replica: number): number {
    return this.#cells[rangeIndex * this.width + replica]!;
  }

  /** Whether the member with this index is a replica of the range. */
  holds(rangeIndex: number, member: number): boolean {
    for (let i = 0; i < this.width; i++) if (this.memberAt(rangeIndex, i) === member) return true;
    return false;
  }

  /** The ranges of which a node is a replica, sorted by start. */
  rangesOf(nodeId: string): readonly TokenRange[] {
    const member = this.ring.indexOf(nodeId);
    const ranges: TokenRange[] = [];
    for (let at = this.#cells.indexOf(member); at >= 0; at = this.#cells.indexOf(member, at + 1))
      ranges.push(this.ring.rangeAt(Math.floor(at / this.width)));
    return ranges;
  }

  /** Each node's share of the ring. A node without a share has no entry. */
  shares(): PlacedShares {
    return this.summed.get();
  }

  *#sumShares(): Steps<PlacedShares> {
    const primary = yield* this.#sum(Math.min(1, this.width));
    return { primary, holds: yield* this.#sum(this.width) };
  }

  /** Adds each range's share to its first `replicas` replicas. */
  *#sum(replicas: number): Steps<ReadonlyMap<string, number>> {
    const { ring } = this;
    const sums = new Float64Array(ring.members.length);
    yield* eachIndex(ring.size, (range) => {
      const tokens = distanceBetween(ring.tokenAt(range), ring.tokenAt((range + 1) % ring.size));
      for (let i = 0; i < replicas; i++) sums[this.memberAt(range, i)]! += tokens;
    });
    const shares = ring.members.map(({ nodeId }, i) => [nodeId, sums[i]! / RING_SIZE] as const);
    return new Map(shares.filter(([, share]) => share > 0));
  }

  #intern(rangeIndex: number): readonly string[] {
    let key = '';
    for (let i = 0; i < this.width; i++) key += String.fromCharCode(this.memberAt(rangeIndex, i));
    const sets = (this.#interned[key.charCodeAt(0) || 0] ??= new Map<string, readonly string[]>());
    let set = sets.get(key);
    if (set === undefined) {
      const nodeIds = new Array<string>(this.width);
      for (let i = 0; i < this.width; i++)
        nodeIds[i] = this.ring.members[this.memberAt(rangeIndex, i)]!.nodeId;
      set = Object.freeze(nodeIds);
      sets.set(key, set);
    }
    return set;
  }
}

/** Returns the replicas of one token. */
export function replicasOf(ring: Ring, token: Token, replication: Replication): readonly string[] {
  return Placement.of(ring, replication).replicaSetOf(token);
}
