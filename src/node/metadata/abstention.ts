import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { ClusterMetadata, MetadataChange } from '../../core/metadata/cluster-metadata.js';
import { memberOf } from '../../core/metadata/member-of.js';
import { majority } from '../../core/metadata/voters.js';
import type { EventSink } from '../../core/views/event-views.js';
import { pause } from '../../env/pause.js';
import { namesText } from '../../stdx/wording.js';
import type { LivenessService } from '../services.js';
import type { ChangeDriver } from './change-driver.js';
import { decideUnanimously, type LogRecoveryParts } from './log-recovery.js';
import type { LogReplicaOptions } from './log-replica.js';

export interface AbstentionParts extends LogRecoveryParts {
  readonly driver: ChangeDriver;
  readonly liveness: LivenessService;
  readonly events: EventSink;
  readonly newerPeer?: LogReplicaOptions['newerPeer'];
}

const RETRY_MS = 1_000;
/** Nodes that start together need a few attempts, which are not worth a warning. */
const QUIET_MS = 5_000;

/** The time in which every running member dials a peer that was down: a redial, and some gossip. */
export function dialledWithinMs(liveness: Pick<LivenessService, 'intervalMs'>): number {
  return 5_000 + 5 * liveness.intervalMs();
}

/**
 * Resolves when a node that runs from a disk image or a copy may vote again, or when the signal
 * aborts.
 *
 * Such a node may have forgotten votes. A vote concerns only the first undecided epoch, so the
 * forgotten votes no longer matter once a new entry is decided without relying on them. A majority
 * of voters that forgot nothing can decide that entry. Without such a majority, all members must
 * agree, because any of them may hold the only copy of a later entry.
 *
 * An image does not list the members that joined after it, but they list this node and keep
 * dialling it. The unanimous ballot therefore waits until they have had time to. Its entry is a
 * recovery, so that a member that was down or cut off meanwhile sees the fork at its first hello.
 */
export async function awaitNewEpoch(parts: AbstentionParts, signal: AbortSignal): Promise<void> {
  const { logReplica, clock, random, events } = parts;
  const dialledAtMs = clock.monotonicMs() + dialledWithinMs(parts.liveness);
  let warnAtMs = dialledAtMs + QUIET_MS;
  while (logReplica.abstains() && !signal.aborted) {
    try {
      await decideOne(parts, clock.monotonicMs() >= dialledAtMs);
      logReplica.resumeVoting();
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      if (clock.monotonicMs() >= warnAtMs) {
        const message = `counts towards no quorum until its metadata is confirmed: ${error.message}`;
        events.emit({ kind: 'metadata', severity: 'warn', message });
        warnAtMs = Infinity;
      }
      await pause(clock, RETRY_MS * (0.5 + random.nextFloat()), signal);
    }
  }
}

/**
 * Commits one entry without relying on forgotten votes. `isDialled` says that unknown members have
 * had time to dial this node.
 * @throws KvError if that is not possible yet
 */
async function decideOne(parts: AbstentionParts, isDialled: boolean): Promise<void> {
  const { self, logReplica, liveness, driver } = parts;
  const { voters = [], members = [] } = logReplica.state() ?? {};
  const isDown = (id: string): boolean => liveness.stateOf(id) === 'down';
  const intact = voters.filter((id) => !isDown(id) && liveness.abstains?.(id) !== true);
  const ifNeeded = (change: MetadataChange): MetadataChange | undefined =>
    logReplica.abstains() ? change : undefined;
  if (intact.length >= majority(voters.length)) {
    await driver.change(({ metadata }) => ifNeeded(unchanged(metadata, self)), LIMITS.requestMs);
    return;
  }
  const down = members.filter(({ nodeId, state }) => state !== 'removed' && isDown(nodeId));
  const newer = parts.newerPeer?.();
  if (newer !== undefined)
    throw new KvError(
      'KV_NOT_READY',
      `${newer} has later metadata, but this node cannot fetch it: check that it can dial ${newer}`,
    );
  // Only voters propose. One unanimous ballot ends the abstention of every participant, so hundreds
  // of nodes need not compete for it.
  if (!isDialled || down.length > 0 || !voters.includes(self))
    throw new KvError(
      'KV_NO_VOTER_MAJORITY',
      `waiting for ${namesText(down.map(({ name }) => name)) || 'the voters'}`,
    );
  const participants = (state: ClusterMetadata): readonly string[] =>
    state.members.filter((one) => one.state !== 'removed').map(({ nodeId }) => nodeId);
  const decide = (state: ClusterMetadata): MetadataChange | undefined =>
    ifNeeded({ kind: 'recover', voters: state.voters });
  await decideUnanimously(parts, { participants, decide }, LIMITS.requestMs);
}

/** An entry that changes nothing, and that every release can apply. */
function unchanged(state: ClusterMetadata, nodeId: string): MetadataChange {
  const member = memberOf(state, nodeId);
  if (member === undefined) throw new KvError('KV_NOT_READY', 'this node is not a member');
  const { name, host, rack, dc, addresses, release } = member;
  return { kind: 'update', member: { nodeId, name, host, rack, dc, addresses, release } };
}
