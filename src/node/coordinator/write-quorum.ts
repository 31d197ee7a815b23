import type { DataReply } from '../../core/messages.js';
import { assert } from '../../stdx/assert.js';
import { filled } from '../../stdx/filled.js';
import type { QuorumGroup, Requirement } from '../routing/requirement.js';

/**
 * The state of a write at one replica.
 *
 * - `unsent`: nothing was sent.
 * - `stored`: the replica has the write, but may have lost a newer version.
 * - `superseded`: the replica kept a newer version.
 * - `failed`: the replica will not confirm, for any reason.
 */
export type ReplicaWriteState = 'unsent' | 'pending' | Settlement;

type Settlement = 'confirmed' | 'stored' | 'superseded' | 'failed';

/**
 * The state of a write, given the replies so far.
 *
 * - `superseded`: only a newer version can still meet the level.
 * - `impossible`: the replicas contacted cannot meet the level.
 */
export type WriteVerdict = 'waiting' | 'acknowledged' | 'superseded' | 'impossible';

/**
 * Counts the replies to one write attempt. The attempt is acknowledged exactly when every group has
 * enough confirmations.
 *
 * A quorum of confirmations also shows that no newer write was acknowledged. A recovering replica
 * cannot show that, because it may have lost the newer write. Its reply therefore counts only if
 * the whole group has the write, or if the level needs one replica and makes no such promise.
 */
export class WriteQuorum {
  readonly #requirement: Requirement;
  readonly #states: ReplicaWriteState[];

  constructor(requirement: Requirement, replicas: number) {
    this.#requirement = requirement;
    this.#states = filled<ReplicaWriteState>(replicas, 'unsent');
  }

  get states(): readonly ReplicaWriteState[] {
    return this.#states;
  }

  /** Registers a replica that is sent the write, or is already known to hold the record. */
  begin(replica: number, state: 'pending' | 'confirmed'): void {
    assert(this.#states[replica] === 'unsent', 'a replica is contacted once per attempt');
    this.#states[replica] = state;
  }

  /** Records the single reply of a pending replica. */
  settle(replica: number, state: Settlement): void {
    assert(this.#states[replica] === 'pending', 'only a pending replica replies');
    this.#states[replica] = state;
  }

  verdict(): WriteVerdict {
    return this.#worst('hoped for');
  }

  /** Returns the verdict assuming that pending replicas never reply. */
  verdictOfReplies(): WriteVerdict {
    return this.#worst('given up');
  }

  #worst(pending: 'hoped for' | 'given up'): WriteVerdict {
    let worst: WriteVerdict = 'acknowledged';
    for (const group of this.#requirement.groups) {
      const verdict = this.#verdictOf(group, pending === 'hoped for' ? 1 : 0);
      if (worst === 'acknowledged' || RANK[verdict] > RANK[worst]) worst = verdict;
    }
    return worst;
  }

  #verdictOf({ needed, members }: QuorumGroup, pendingWeight: 0 | 1): WriteVerdict {
    let confirmed = 0;
    let stored = 0;
    let pending = 0;
    let superseded = 0;
    for (const member of members) {
      const state = this.#states[member];
      if (state === 'confirmed') confirmed += 1;
      else if (state === 'pending') pending += pendingWeight;
      else if (state === 'superseded') superseded += 1;
      else if (state === 'stored') stored += 1;
    }
    // A group is met by `needed` confirmations, or by `copies` replicas that hold the write.
    const copies = needed === 1 ? 1 : Math.max(needed, members.length);
    const missing = Math.min(needed, copies - stored) - confirmed;
    if (missing <= 0) return 'acknowledged';
    if (pending >= missing) return 'waiting';
    // Replicas that replied `superseded` are alive and may accept a newer version.
    return pending + superseded >= missing ? 'superseded' : 'impossible';
  }
}

// The worst group decides: other groups cannot rescue an impossible one, and a superseded one need
// not wait for them.
const RANK: Readonly<Record<WriteVerdict, number>> = {
  acknowledged: 0,
  waiting: 1,
  superseded: 2,
  impossible: 3,
};

/** Whether the replicas that newly stored a write meet the level on their own. */
export function isNewlyStored(
  { groups }: Requirement,
  replies: readonly ({ readonly reply: DataReply } | undefined)[],
): boolean {
  const isNew = (replica: number): boolean => {
    const reply = replies[replica]?.reply;
    return reply?.kind === 'written' && reply.isNew === true;
  };
  return groups.every(({ members, needed }) => members.filter(isNew).length >= needed);
}

/** Whether the replica has synced the write. */
export function holdsWrite(state: ReplicaWriteState | undefined): boolean {
  return state === 'confirmed' || state === 'stored';
}

/** Maps a reply to its quorum state. Only `written` confirms. */
export function settlementOf(reply: DataReply): Settlement {
  if (reply.kind === 'written') return reply.isRecovering === true ? 'stored' : 'confirmed';
  return reply.kind === 'superseded' ? 'superseded' : 'failed';
}
