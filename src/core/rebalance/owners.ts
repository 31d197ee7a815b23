import { memoizePair } from '../../stdx/memoize-pair.js';
import type { NodeId } from '../metadata/cluster-metadata.js';
import type { Placement } from '../ring/placement.js';
import { RingPieces } from '../ring/ring-pieces.js';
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

const mapsOf = memoizePair((_now: Placement, _next: Placement) => new Map<string, OwnerMap>());

/** Maps a namespace's tokens to their owners, now and after the running plan. */
export class OwnerMap {
  readonly now: Placement;
  /** Undefined during `prepare`, when the plan has no effect yet. */
  readonly planned: PlannedPlacement | undefined;
  readonly #next: Placement;
  // A placement interns its replica sets, so array identity works as the key.
  readonly #settled = new Map<readonly NodeId[], Owners>();
  readonly #pairs = new Map<readonly NodeId[], Map<readonly NodeId[], Owners>>();

  private constructor(now: Placement, planned: PlannedPlacement | undefined) {
    this.now = now;
    this.planned = planned?.step === 'prepare' ? undefined : planned;
    this.#next = planned?.placement ?? now;
  }

  /** Returns the same object for equal arguments, so that namespaces and epochs share it. */
  static of(now: Placement, planned: PlannedPlacement | undefined): OwnerMap {
    const known = mapsOf(now, planned?.placement ?? now);
    const key = planned === undefined ? '' : `${planned.step} ${planned.movesHome === true}`;
    return known.getOrInsertComputed(key, () => new OwnerMap(now, planned));
  }

  /** The ring, cut at its current and planned tokens. Each piece has uniform owners. */
  pieces(): RingPieces {
    return RingPieces.of(this.now.ring, this.#next.ring);
  }

  ownersOf(token: Token): Owners {
    const old = this.now.replicaSetOf(token);
    if (this.planned !== undefined) return this.#internPair(old, this.#next.replicaSetOf(token));
    return this.#settled.getOrInsertComputed(old, () => this.#make(old, old));
  }

  #internPair(old: readonly NodeId[], next: readonly NodeId[]): Owners {
    const known = this.#pairs.getOrInsertComputed(old, () => new Map());
    return known.getOrInsertComputed(next, () => this.#make(old, next));
  }

  #make(old: readonly NodeId[], planned: readonly NodeId[]): Owners {
    const movesHome = this.planned?.movesHome === true;
    const next = movesHome ? Object.freeze([...planned]) : planned;
    // A change in preference order alone is not a move.
    const gained = next.filter((nodeId) => !old.includes(nodeId));
    if (!movesHome && gained.length === 0 && old.length === next.length)
      return Object.freeze({ old, next: old, write: old, read: old });
    const write = Object.freeze([...old, ...gained]);
    const read = this.planned?.step === 'read-new' ? next : old;
    return Object.freeze({ old, next, write, read });
  }
}
