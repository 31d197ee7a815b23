import { LIMITS } from '../../core/limits.js';
import type { Lineage } from '../../core/messages.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { LruCache } from '../../stdx/lru-cache.js';

/** The latest known boot of a node. */
export interface SeenStart {
  readonly boot: number;
  readonly nonce: string;
  /** Highest durable store sequence seen, in this boot or an earlier one. */
  readonly sequence: number;
  /** Highest metadata epoch seen, in this boot or an earlier one. Absent until one is seen. */
  readonly epoch?: number | undefined;
}

/** A node's boot as reported by a hello or by gossip. */
export interface StartClaim {
  readonly nodeId: NodeId;
  readonly boot: number;
  readonly nonce: string;
  /** Undefined if not reported. */
  readonly sequence: number | undefined;
  readonly epoch?: number | undefined;
  /** The node's recent starts. A hello carries them; gossip does not. */
  readonly lineage?: Lineage | undefined;
  /** True if the claim came from the node itself. False for relayed gossip, which may be stale. */
  readonly direct: boolean;
}

export type StartVerdict = 'plausible' | 'stale' | 'rolled-back' | 'clone';

/**
 * Checks a claim against the known boot, and returns the verdict and the updated record.
 *
 * - Same boot, same nonce: the same process. Messages can be reordered, so a lower sequence proves
 *   nothing.
 * - Same boot, different nonce: two copies of one directory, whatever the source of the claim. The
 *   one seen first stays admitted.
 * - Lower boot: an old disk image if the claim is direct, otherwise stale gossip.
 * - Higher boot with a lower sequence or epoch: an old image that was restarted until its counter
 *   caught up. Both values are durable before they are reported, so a crash cannot lower them. For
 *   a voter that stores no data, the epoch is the only evidence.
 * - The same goes for each start in the lineage, so an image gains nothing by running unseen until
 *   its sequence has caught up as well.
 * - An accepted rollback voids what was seen before it.
 */
export function evaluateStart(
  seen: SeenStart | undefined,
  claim: StartClaim,
): { readonly verdict: StartVerdict; readonly seen: SeenStart } {
  const { boot, nonce } = claim;
  const sequence = claim.sequence ?? 0;
  const { starts = [], acceptedBoot = 0 } = claim.lineage ?? {};
  if (seen === undefined || seen.boot < acceptedBoot)
    return {
      verdict: 'plausible',
      seen: {
        boot,
        nonce,
        sequence,
        ...(claim.epoch === undefined ? {} : { epoch: claim.epoch }),
      },
    };
  if (boot < seen.boot) return { verdict: claim.direct ? 'rolled-back' : 'stale', seen };
  if (boot === seen.boot && nonce !== seen.nonce) return { verdict: 'clone', seen };
  if (boot > seen.boot && [claim, ...starts].some((start) => contradicts(start, seen)))
    return { verdict: claim.direct ? 'rolled-back' : 'stale', seen };
  const highest = Math.max(seen.sequence, sequence);
  const epoch = Math.max(seen.epoch ?? 0, claim.epoch ?? 0);
  return {
    verdict: 'plausible',
    seen: { ...seen, boot, nonce, sequence: highest, ...(epoch === 0 ? {} : { epoch }) },
  };
}

/** Whether a start cannot have come from the directory that was seen. */
export function contradicts(
  { boot, nonce, sequence, epoch }: Omit<StartClaim, 'nodeId' | 'direct'>,
  seen: SeenStart,
): boolean {
  if (boot <= seen.boot) return boot === seen.boot && nonce !== seen.nonce;
  return (sequence ?? Infinity) < seen.sequence || (epoch ?? Infinity) < (seen.epoch ?? 0);
}

/**
 * `start` means a new node or boot, or a record that has just exposed an impostor. `sequence` means
 * that only the sequence or epoch changed.
 */
export type MemoryChange = 'start' | 'sequence';

export interface PeerMemoryOptions {
  /** Records persisted by a previous run of this node. */
  readonly stored?: ReadonlyMap<NodeId, SeenStart>;
  /** Called after each change, including an eviction. */
  readonly onChanged?: (nodeId: NodeId, change: MemoryChange) => void;
}

/**
 * Tracks the highest (boot, nonce, sequence) seen for each node in hellos and gossip. Relayed
 * gossip can advance a record and reveal a clone, but only a direct claim proves a rollback. When
 * the cache is full, the least recently seen node is evicted.
 */
export class PeerMemory {
  readonly #seen: LruCache<NodeId, SeenStart>;
  readonly #onChanged: NonNullable<PeerMemoryOptions['onChanged']>;
  #starts = 0;

  constructor({ stored, onChanged }: PeerMemoryOptions = {}) {
    this.#onChanged = onChanged ?? ((): void => undefined);
    this.#seen = new LruCache({ maxEntries: LIMITS.peersRemembered }, (nodeId) => {
      this.#onChanged(nodeId, 'sequence');
    });
    for (const [nodeId, seen] of stored ?? []) this.#seen.set(nodeId, seen);
  }

  /** Records a claim and returns the verdict. */
  observe(claim: StartClaim): StartVerdict {
    const before = this.#seen.get(claim.nodeId);
    const { verdict, seen } = evaluateStart(before, claim);
    if (verdict !== 'plausible') {
      if (claim.direct) this.#onChanged(claim.nodeId, 'start');
    } else if (claim.lineage?.isTentative !== true) this.#remember(claim.nodeId, before, seen);
    return verdict;
  }

  seen(nodeId: NodeId): SeenStart | undefined {
    return this.#seen.get(nodeId);
  }

  /** Counts the new boots that were recorded, so that a cached verdict can tell that it is old. */
  starts(): number {
    return this.#starts;
  }

  #remember(nodeId: NodeId, before: SeenStart | undefined, seen: SeenStart): void {
    this.#seen.set(nodeId, seen);
    if (before?.boot !== seen.boot) {
      this.#starts += 1;
      this.#onChanged(nodeId, 'start');
    } else if (before.sequence !== seen.sequence || before.epoch !== seen.epoch)
      this.#onChanged(nodeId, 'sequence');
  }
}
