import { ReplicaWalk } from './replica-walk.js';
import type { Ring } from './ring.js';
import type { Token } from './token.js';
import { type DataCentre, dataCentresOf } from './topology.js';

/** Replication factor by data centre name. An unlisted data centre has no replicas. */
export type Replication = Readonly<Record<string, number>>;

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
  readonly #ring: Ring;
  readonly #nodeIds: readonly string[];
  readonly #centres: readonly CentreWalk[];
  // Computed lazily, so that a new epoch has no up-front cost in a large cluster.
  readonly #byRange: (readonly string[] | undefined)[];
  readonly #interned = new Map<string, readonly string[]>();

  private constructor(ring: Ring, replication: Replication) {
    this.#ring = ring;
    this.#nodeIds = ring.members.map((member) => member.nodeId);
    this.#byRange = new Array<undefined>(ring.size).fill(undefined);
    // Only nodes with tokens are eligible, because no walk reaches the others.
    const eligible = [...ring.members.keys()].filter((i) => ring.members[i]!.tokens.length > 0);
    const places = eligible.map((i) => ring.members[i]!);
    this.#centres = dataCentresOf(places)
      .filter((dc) => (replication[dc.name] ?? 0) > 0)
      .map((dc) =>
        centreWalk(ring, { ...dc, members: dc.members.map((i) => eligible[i]!) }, replication),
      );
  }

  static of(ring: Ring, replication: Replication): Placement {
    return new Placement(ring, replication);
  }

  /** The replicas of a token, in order of preference: min(factor, eligible nodes) of each data centre. */
  replicaSetOf(token: Token): readonly string[] {
    return this.replicaSetAt(this.#ring.rangeIndexOf(token));
  }

  /** The replicas of the range with this index. */
  replicaSetAt(rangeIndex: number): readonly string[] {
    this.#byRange[rangeIndex] ??= this.#intern(this.#choose(rangeIndex));
    return this.#byRange[rangeIndex];
  }

  #choose(rangeIndex: number): readonly number[] {
    const chosen: number[] = [];
    for (const { dc, walk, firstEntry } of this.#byDistance(rangeIndex)) {
      walk.from(firstEntry[rangeIndex]!);
      for (const node of walk.nodes) chosen.push(dc.members[node]!);
    }
    return chosen;
  }

  #byDistance(rangeIndex: number): readonly CentreWalk[] {
    if (this.#centres.length < 2) return this.#centres;
    const steps = ({ ringIndexOf, firstEntry }: CentreWalk): number => {
      const distance = ringIndexOf[firstEntry[rangeIndex]!]! - rangeIndex;
      return distance < 0 ? distance + this.#ring.size : distance;
    };
    return this.#centres.toSorted((a, b) => steps(a) - steps(b));
  }

  #intern(chosen: readonly number[]): readonly string[] {
    const key = chosen.join();
    let set = this.#interned.get(key);
    if (set === undefined) {
      set = Object.freeze(chosen.map((member) => this.#nodeIds[member]!));
      this.#interned.set(key, set);
    }
    return set;
  }
}

/** Returns the replicas of one token. For many lookups, reuse a `Placement`. */
export function replicasOf(ring: Ring, token: Token, replication: Replication): readonly string[] {
  return Placement.of(ring, replication).replicaSetOf(token);
}

/** One data centre, indexed so that a walk can start from any range of the ring. */
interface CentreWalk {
  readonly dc: DataCentre;
  readonly walk: ReplicaWalk;
  /** For each entry of the centre's circle, the index of the range that it owns. */
  readonly ringIndexOf: Int32Array;
  /** For each range of the ring, the first entry of the circle at or after its owner. */
  readonly firstEntry: Int32Array;
}

function centreWalk(ring: Ring, dc: DataCentre, replication: Replication): CentreWalk {
  const numberOf = new Map(dc.members.map((member, number) => [member, number]));
  const firstEntry = new Int32Array(ring.size);
  const ringIndexes: number[] = [];
  const owners: number[] = [];
  for (let index = 0; index < ring.size; index++) {
    firstEntry[index] = owners.length;
    const number = numberOf.get(ring.ownerOfRange(index));
    if (number === undefined) continue;
    ringIndexes.push(index);
    owners.push(number);
  }
  const next = Int32Array.from(owners, (_, i) => (i + 1) % owners.length);
  for (let i = ring.size - 1; i >= 0 && firstEntry[i] === owners.length; i--) firstEntry[i] = 0;
  return {
    dc,
    walk: new ReplicaWalk(
      dc,
      { owners: Uint16Array.from(owners), next },
      replication[dc.name] ?? 0,
    ),
    ringIndexOf: Int32Array.from(ringIndexes),
    firstEntry,
  };
}
