import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { purgePolicyOf } from '../../core/repair/purge-policy.js';
import { REPAIR_LIMITS } from '../../core/repair/repair-limits.js';
import type { SlotRun } from '../../core/repair/slot-map.js';
import { SLOT_SIZE } from '../../core/ring/token.js';
import type { ContextParts } from '../services.js';

/** This node's part in hinted handoff. */
interface HintTraffic {
  /** Whether this node has hints for a target and can deliver them now. */
  isDraining(target: NodeId): boolean;
  /** The monotonic time at which this node last stored a hint that another sent. */
  receivedMs(): number;
}

export interface HintWaitParts extends ContextParts<'ownId' | 'clock' | 'metadata'> {
  readonly hintTraffic: HintTraffic;
}

/** A period in which hints for one target were on their way whenever a repair asked. */
interface Wait {
  readonly sinceMs: number;
  readonly requestedMs: number;
}

/**
 * Tells repairs to wait while hints are on their way to an owner. Any node may hold hints, so the
 * receiving owner reports them too. All repairs together wait at most `hintWaitMs` for one target,
 * so a steady trickle of hints cannot hold them up.
 */
export class HintWait {
  readonly #parts: HintWaitParts;
  readonly #waits = new Map<NodeId, Wait>();

  constructor(parts: HintWaitParts) {
    this.#parts = parts;
  }

  /** Whether a repair of these slots, which have the same owners, should wait. */
  hasHints(namespace: number, [run]: readonly SlotRun[]): boolean {
    const view = this.#parts.metadata.current();
    const found = view?.metadata.namespaces.find(({ id }) => id === namespace);
    if (view === undefined || found === undefined || run === undefined) return false;
    const owners = view.ownersOf(found, run.from * SLOT_SIZE).write;
    return owners.filter((owner) => this.#waitsFor(owner)).length > 0;
  }

  #waitsFor(target: NodeId): boolean {
    const { ownId, clock, hintTraffic } = this.#parts;
    const nowMs = clock.monotonicMs();
    const isReceiving =
      target === ownId && nowMs - hintTraffic.receivedMs() < REPAIR_LIMITS.hintQuietMs;
    const known = this.#waits.get(target);
    this.#waits.delete(target);
    if (!isReceiving && !hintTraffic.isDraining(target)) return false;
    const isSame = known !== undefined && nowMs - known.requestedMs < REPAIR_LIMITS.hintWaitMs;
    const sinceMs = isSame ? known.sinceMs : nowMs;
    this.#waits.set(target, { sinceMs, requestedMs: nowMs });
    return nowMs - sinceMs < this.#maxWaitMs();
  }

  #maxWaitMs(): number {
    const settings = this.#parts.metadata.current()?.metadata.settings;
    return (settings === undefined ? REPAIR_LIMITS : purgePolicyOf(settings)).hintWaitMs;
  }
}
