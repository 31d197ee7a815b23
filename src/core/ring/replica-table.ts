import { each, eachIndex, type Steps } from '../../stdx/steps.js';
import type { Ring } from './ring.js';
import { type DataCentre, dataCentresOf } from './topology.js';

/** The replicas of every range, as indexes into `ring.members`: `width` of them in each row. */
export interface ReplicaTable {
  readonly width: number;
  readonly cells: Uint16Array;
}

/**
 * Places all ranges by the rule in `placement.ts`, in one anticlockwise pass. The rule is
 * monotone, so a range's replicas are among its owner and the replicas of the next range. A row
 * therefore costs the same however far a walk would have to go to find a small rack.
 */
export function* replicaTableOf(ring: Ring, factorOf: (dc: string) => number): Steps<ReplicaTable> {
  const { centres, centreOf, numberOf } = centresOf(ring, factorOf);
  const width = centres.reduce((sum, { factor }) => sum + factor, 0);
  const cells = new Uint16Array(width * ring.size);
  const meet = (member: number): void => {
    const centre = centreOf[member];
    if (centre === undefined) return;
    centre.meet(numberOf[member]!);
    if (centres[0] !== centre) centres.unshift(...centres.splice(centres.indexOf(centre), 1));
  };
  // The last range continues with the first one.
  const met = new Set<number>();
  yield* eachIndex(ring.size, (range) => {
    if (met.size < ring.members.length) met.add(ring.ownerOfRange(range));
  });
  yield* each([...met].reverse(), meet);
  yield* eachIndex(ring.size, (done) => {
    const range = ring.size - 1 - done;
    meet(ring.ownerOfRange(range));
    let at = range * width;
    for (const centre of centres) at = centre.write(cells, at);
  });
  return { width, cells };
}

interface Centres {
  /** Only those that have replicas. */
  readonly centres: NearestReplicas[];
  /** By member index: its data centre, and its number there. */
  readonly centreOf: readonly (NearestReplicas | undefined)[];
  readonly numberOf: Uint16Array;
}

function centresOf({ members }: Ring, factorOf: (dc: string) => number): Centres {
  const eligible = [...members.keys()].filter((i) => members[i]!.tokens.length > 0);
  const centreOf = members.map((): NearestReplicas | undefined => undefined);
  const numberOf = new Uint16Array(members.length);
  const centres = dataCentresOf(eligible.map((i) => members[i]!))
    .filter(({ name }) => factorOf(name) > 0)
    .map((dc) => {
      const indexes = dc.members.map((i) => eligible[i]!);
      const centre = new NearestReplicas({ ...dc, members: indexes }, factorOf(dc.name));
      for (const [number, member] of indexes.entries()) {
        centreOf[member] = centre;
        numberOf[member] = number;
      }
      return centre;
    });
  return { centres, centreOf, numberOf };
}

/** The walks that can select a node, in order. */
const NEW_RACK = 0;
const NEW_HOST = 1;
const NEW_NODE = 2;

/** One data centre's replicas for a starting point that moves anticlockwise. */
class NearestReplicas {
  readonly factor: number;
  readonly #dc: DataCentre;
  /** The replicas, nearest first, with room for one more candidate. */
  readonly #nodes: Uint16Array;
  /** The walk that selects each of `#nodes`. */
  readonly #walks: Uint8Array;
  #count = 0;

  constructor(dc: DataCentre, replicationFactor: number) {
    this.factor = Math.min(replicationFactor, dc.members.length);
    this.#dc = dc;
    this.#nodes = new Uint16Array(this.factor + 1);
    this.#walks = new Uint8Array(this.factor + 1);
  }

  /** Makes this node the nearest one. */
  meet(node: number): void {
    const { rackOf, hostOf } = this.#dc;
    const nodes = this.#nodes;
    const walks = this.#walks;
    let count = 0;
    let moved = node;
    let movedWalk: number = NEW_RACK;
    let worst = 0;
    // Shift the others back by one. Each loses its rack or its host if the new node shares it.
    for (let i = 0; i <= this.#count; i++) {
      const other = nodes[i]!;
      let walk = walks[i]!;
      if (i < this.#count && other === node) continue;
      nodes[count] = moved;
      walks[count] = movedWalk;
      if (movedWalk >= walks[worst]!) worst = count;
      count += 1;
      if (hostOf[other] === hostOf[node]) walk = NEW_NODE;
      else if (rackOf[other] === rackOf[node] && walk === NEW_RACK) walk = NEW_HOST;
      moved = other;
      movedWalk = walk;
    }
    this.#count = Math.min(count, this.factor);
    if (count === this.#count) return;
    for (let i = worst; i < this.#count; i++) {
      nodes[i] = nodes[i + 1]!;
      walks[i] = walks[i + 1]!;
    }
  }

  /** Writes the replicas in selection order, and returns the position after them. */
  write(cells: Uint16Array, from: number): number {
    let at = from;
    for (let walk: number = NEW_RACK; at < from + this.#count; walk++)
      for (let i = 0; i < this.#count; i++)
        if (this.#walks[i] === walk) cells[at++] = this.#dc.members[this.#nodes[i]!]!;
    return at;
  }
}
