import type { RecordDigest } from '../../core/messages.js';
import type { Requirement } from '../routing/requirement.js';
import type { ReplicaRead } from './read-quorum.js';
import { sameDigest } from './record-digest.js';
import { WriteQuorum } from './write-quorum.js';

/** Whether a replica already has the update; `unknown` if it was not queried or did not reply. */
export type ReplicaHolding = 'has' | 'lacks' | 'unknown';

/** The targets and quorum of a read's write-back. */
export interface WriteBackPlan {
  /**
   * Up-to-date replicas start as confirmed. The read may respond once this quorum is acknowledged.
   */
  readonly quorum: WriteQuorum;
  /**
   * Replicas known to be stale, which get the update first. `unknown` replicas get it only if one
   * of these fails or is slow.
   */
  readonly targets: readonly number[];
}

/**
 * Chooses the targets of a write-back and the confirmations to wait for. A write-back must meet the
 * level like a write, so that every later read at that level sees the update.
 */
export function planWriteBack(
  requirement: Requirement,
  holdings: readonly ReplicaHolding[],
): WriteBackPlan {
  const quorum = new WriteQuorum(requirement, holdings.length);
  const targets: number[] = [];
  for (const [replica, holding] of holdings.entries()) {
    if (holding === 'unknown') continue;
    quorum.begin(replica, holding === 'has' ? 'confirmed' : 'pending');
    if (holding === 'lacks') targets.push(replica);
  }
  return { quorum, targets };
}

/** The mismatched replies of a read, and the winner. */
export interface Disagreement {
  readonly requirement: Requirement;
  /** Indexed by plan position; undefined for a replica that did not reply. */
  readonly reads: readonly (ReplicaRead | undefined)[];
  readonly winner: RecordDigest;
}

/** Plans read repair: the winner goes to every replica that returned something else. */
export function planReadRepair({ requirement, reads, winner }: Disagreement): WriteBackPlan {
  const holdings = reads.map((replicaRead) => {
    if (replicaRead === undefined) return 'unknown';
    return sameDigest(replicaRead.digest, winner) ? 'has' : 'lacks';
  });
  return planWriteBack(requirement, holdings);
}
