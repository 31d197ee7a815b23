import type { HintId } from '../../core/hints/hint.js';
import { LIMITS } from '../../core/limits.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { memberOf } from '../../core/metadata/member-of.js';
import type { Clock } from '../../env/clock.js';
import { equalBytes } from '../../stdx/bytes.js';
import type { ContextParts, LivenessService, MetadataService } from '../services.js';
import type { Delivery, HintDelivery } from './hint-delivery.js';
import type { HintStore, StoredHint } from './hint-store.js';

export interface RemoteHintsParts extends ContextParts<'ownId' | 'peers'> {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly metadata: Pick<MetadataService, 'current'>;
  readonly liveness: Pick<LivenessService, 'stateOf'>;
  readonly hints: HintStore;
  readonly delivery: HintDelivery;
  /** Whether a target's hints must be left alone, because they are paused or being dropped. */
  readonly isHeld: (target: NodeId) => boolean;
  /** Deletes the hints of a target that another target's replay has delivered. */
  readonly onDelivered: (target: NodeId, hints: readonly StoredHint[]) => Promise<void>;
}

/** Sends hints of one target, and returns the outcome of each. */
export type DeliverHints = (hints: readonly StoredHint[]) => Promise<readonly Delivery[]>;

/**
 * Makes the hints of one write cross the link to another data centre once.
 *
 * The replay of one target takes along the same write's hints for the other targets there. It claims
 * them first, so that their own replays, which run at the same time, skip them.
 */
export class RemoteHints {
  readonly #parts: RemoteHintsParts;
  /** The hints that a replay is delivering, by target. */
  readonly #claims = new Map<NodeId, Set<string>>();
  /** Until when each target waits for the others in its data centre, in monotonic time. */
  readonly #gatherUntilMs = new Map<NodeId, number>();
  /** Until when each target that was too slow for the others is left to its own replay. */
  readonly #aloneUntilMs = new Map<NodeId, number>();

  constructor(parts: RemoteHintsParts) {
    this.#parts = parts;
  }

  isRemote(target: NodeId): boolean {
    const dc = this.#dcOf(target);
    return dc !== undefined && dc !== this.#dcOf(this.#parts.ownId);
  }

  hasClaims(target: NodeId): boolean {
    return this.#claims.has(target);
  }

  /**
   * Whether a target's replay should wait. After a partition the nodes of a data centre return within
   * seconds of each other, and the first would take the hints across alone.
   */
  isGathering(target: NodeId): boolean {
    if (!this.isRemote(target) || !this.#isReachable(target)) {
      this.#gatherUntilMs.delete(target);
      return false;
    }
    const nowMs = this.#parts.clock.monotonicMs();
    const untilMs = this.#gatherUntilMs.get(target) ?? nowMs + LIMITS.hintGatherMs;
    const dc = this.#dcOf(target);
    const isAway = (other: NodeId): boolean =>
      this.#dcOf(other) === dc && !this.#isReachable(other);
    if (this.#parts.hints.tallies.all().keys().some(isAway)) {
      this.#gatherUntilMs.set(target, untilMs);
      return nowMs < untilMs;
    }
    this.#gatherUntilMs.delete(target);
    return false;
  }

  stopGathering(target: NodeId): void {
    this.#gatherUntilMs.set(target, -Infinity);
  }

  /**
   * Runs `send` with the hints of a page that no other replay has taken. It must delete those that
   * it delivers before it ends.
   */
  async withClaim<T>(
    page: readonly StoredHint[],
    send: (claimed: readonly StoredHint[], deliver: DeliverHints) => Promise<T>,
  ): Promise<T> {
    const free = page.filter(({ id }) => this.#claim(id));
    const others = free.flatMap((own) => this.#claimOthers(own).map((id) => ({ own, id })));
    const ids = [...free, ...others].map(({ id }) => id);
    try {
      // Another replay may have deleted a hint since the page was read.
      const stored = await this.#parts.hints.read(ids);
      const along = new Map<StoredHint, StoredHint[]>();
      for (const [i, own] of free.entries()) if (stored[i] !== undefined) along.set(own, []);
      for (const [i, { own }] of others.entries()) {
        const other = stored[free.length + i];
        // The fanout recognises one write by the identity of its record.
        if (other !== undefined && isSameWrite(own, other))
          along.get(own)?.push({ ...other, hint: own.hint });
      }
      return await send([...along.keys()], (hints) =>
        this.#deliver(
          hints,
          hints.flatMap((own) => along.get(own) ?? []),
        ),
      );
    } finally {
      for (const id of ids) this.#release(id);
    }
  }

  /** Returns the outcomes of `own`. The others that fail stay for their own replays. */
  async #deliver(
    own: readonly StoredHint[],
    others: readonly StoredHint[],
  ): Promise<readonly Delivery[]> {
    const { delivery, onDelivered, clock } = this.#parts;
    const ends = await delivery.deliverAll([...own, ...others]);
    const ownEnds = ends.slice(0, own.length);
    const settle = async (target: NodeId): Promise<void> => {
      const ending = (end: Delivery): readonly StoredHint[] =>
        others.filter(({ id }, i) => id.target === target && ends[own.length + i] === end);
      const delivered = ending('delivered');
      if (delivered.length > 0) await onDelivered(target, delivered);
      else if (ending('refused').length > 0 && ownEnds.includes('delivered'))
        this.#aloneUntilMs.set(target, clock.monotonicMs() + LIMITS.forwarderMemoryMs);
    };
    await Promise.all([...new Set(others.map(({ id }) => id.target))].map(settle));
    return ownEnds;
  }

  /** Claims the ids that the same write's other hints have, if they exist. */
  #claimOthers(own: StoredHint): readonly HintId[] {
    const { delivery, hints, isHeld, clock } = this.#parts;
    const dc = this.#dcOf(own.id.target);
    const mayJoin = (target: NodeId): boolean =>
      this.#dcOf(target) === dc &&
      hints.tallies.of(target) !== undefined &&
      this.#isReachable(target) &&
      !isHeld(target) &&
      clock.monotonicMs() >= (this.#aloneUntilMs.get(target) ?? -Infinity);
    return delivery
      .peersOf(own)
      .filter(mayJoin)
      .map((target) => ({ ...own.id, target }))
      .filter((id) => this.#claim(id));
  }

  #claim(id: HintId): boolean {
    const claims = this.#claims.get(id.target) ?? new Set();
    if (claims.has(claimOf(id))) return false;
    this.#claims.set(id.target, claims.add(claimOf(id)));
    return true;
  }

  #release(id: HintId): void {
    const claims = this.#claims.get(id.target);
    claims?.delete(claimOf(id));
    if (claims?.size === 0) this.#claims.delete(id.target);
  }

  #isReachable(target: NodeId): boolean {
    const { liveness, peers } = this.#parts;
    return liveness.stateOf(target) === 'up' && peers.linkTo(target)?.state() !== 'broken';
  }

  #dcOf(nodeId: NodeId): string | undefined {
    const state = this.#parts.metadata.current()?.metadata;
    const member = state && memberOf(state, nodeId);
    return member?.state === 'removed' ? undefined : member?.dc;
  }
}

function claimOf({ storedMs, sequence }: HintId): string {
  return `${storedMs} ${sequence}`;
}

function isSameWrite({ hint: a }: StoredHint, { hint: b }: StoredHint): boolean {
  if (a === undefined || b === undefined) return false;
  return equalBytes(a.key, b.key) && equalBytes(a.record, b.record);
}
