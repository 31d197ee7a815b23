import type { NodeId } from '../metadata/cluster-metadata.js';
import type { Placement } from '../ring/placement.js';
import type { Token } from '../ring/token.js';
import type { PlanStep } from './topology-plan.js';

/** The owners of a token, each list in preference order. Frozen and interned. */
export interface Owners {
  /** Owners on the current ring. */
  readonly old: readonly NodeId[];
  /** Owners after the plan; the same array as `old` if the token does not move. */
  readonly next: readonly NodeId[];
  /** Write targets. While the token moves, both the old and the next owners must meet the level. */
  readonly write: readonly NodeId[];
  /** Read targets: the old owners, or the next owners in step `read-new`. */
  readonly read: readonly NodeId[];
}

/** Whether the plan changes the token's owners. */
export function isMovingToken(owners: Owners): boolean {
  return owners.old !== owners.next;
}

/** A namespace's placement after a plan, and the plan's current step. */
export interface PlannedPlacement {
  readonly placement: Placement;
  readonly step: PlanStep;
  /** The plan changes which owners vote, so every token moves even if its owners stay. */
  readonly movesHome?: boolean | undefined;
}

/** Maps a namespace's tokens to their owners, now and after the running plan. */
export class OwnerMap {
  readonly #now: Placement;
  readonly #planned: PlannedPlacement | undefined;
  // A placement interns its replica sets, so array identity works as the key.
  readonly #pairs = new WeakMap<readonly NodeId[], WeakMap<readonly NodeId[], Owners>>();

  constructor(now: Placement, planned: PlannedPlacement | undefined) {
    this.#now = now;
    this.#planned = planned?.step === 'prepare' ? undefined : planned;
  }

  ownersOf(token: Token): Owners {
    const old = this.#now.replicaSetOf(token);
    return this.#pair(old, this.#planned?.placement.replicaSetOf(token) ?? old);
  }

  #pair(old: readonly NodeId[], next: readonly NodeId[]): Owners {
    let known = this.#pairs.get(old);
    if (known === undefined) {
      known = new WeakMap();
      this.#pairs.set(old, known);
    }
    let owners = known.get(next);
    if (owners === undefined) {
      owners = this.#make(old, next);
      known.set(next, owners);
    }
    return owners;
  }

  #make(old: readonly NodeId[], planned: readonly NodeId[]): Owners {
    const movesHome = this.#planned?.movesHome === true;
    const next = movesHome ? Object.freeze([...planned]) : planned;
    // A change in preference order alone is not a move.
    const gained = next.filter((nodeId) => !old.includes(nodeId));
    if (!movesHome && gained.length === 0 && old.length === next.length)
      return Object.freeze({ old, next: old, write: old, read: old });
    const write = Object.freeze([...old, ...gained]);
    const read = this.#planned?.step === 'read-new' ? next : old;
    return Object.freeze({ old, next, write, read });
  }
}
