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

export interface AbstentionParts extends LogRecoveryParts {
  readonly driver: ChangeDriver;
  readonly liveness: LivenessService;
  readonly events: EventSink;
}

const RETRY_MS = 1_000;
/** Nodes that start together need a few attempts, which are not worth a warning. */
const QUIET_ATTEMPTS = 10;

/**
 * Resolves when a node that was rolled back may vote again, or when the signal aborts.
 *
 * Votes concern only the first undecided epoch, so the forgotten ones are void once a new entry is
 * decided without relying on them. A majority of voters that forgot nothing can do that. Without
 * one, all members must agree, because any of them may hold the only copy of a later entry.
 */
export async function awaitNewEpoch(parts: AbstentionParts, signal: AbortSignal): Promise<void> {
  const { logReplica, clock, random, events } = parts;
  for (let attempt = 1; logReplica.abstains() && !signal.aborted; attempt++) {
    try {
      await decideOne(parts);
      logReplica.resumeVoting();
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      const message = `does not vote on metadata after its rollback yet: ${error.message}`;
      if (attempt === QUIET_ATTEMPTS) events.emit({ kind: 'metadata', severity: 'warn', message });
      await pause(clock, RETRY_MS * (0.5 + random.nextFloat()), signal);
    }
  }
}

async function decideOne(parts: AbstentionParts): Promise<void> {
  const { self, logReplica, liveness, driver } = parts;
  const { voters = [], members = [] } = logReplica.state() ?? {};
  const isDown = (id: string): boolean => liveness.stateOf(id) === 'down';
  const intact = voters.filter((id) => !isDown(id) && liveness.abstains?.(id) !== true);
  const restate = (state: ClusterMetadata): MetadataChange | undefined =>
    logReplica.abstains() ? unchanged(state, self) : undefined;
  if (intact.length >= majority(voters.length)) {
    await driver.change(({ metadata }) => restate(metadata), LIMITS.requestMs);
    return;
  }
  const down = members.filter(({ nodeId, state }) => state !== 'removed' && isDown(nodeId));
  // One unanimous ballot ends every abstention, so hundreds of nodes need not compete for it.
  if (down.length > 0 || !voters.includes(self))
    throw new KvError(
      'KV_NO_VOTER_MAJORITY',
      `waiting for ${namesText(down.map(({ name }) => name)) || 'the voters'}`,
    );
  const participants = (state: ClusterMetadata): readonly string[] =>
    state.members.filter((one) => one.state !== 'removed').map(({ nodeId }) => nodeId);
  await decideUnanimously(parts, { participants, decide: restate }, LIMITS.requestMs);
}

/** An entry that changes nothing, and that every release can apply. */
function unchanged(state: ClusterMetadata, nodeId: string): MetadataChange {
  const member = memberOf(state, nodeId);
  if (member === undefined) throw new KvError('KV_NOT_READY', 'this node is not a member');
  const { name, host, rack, dc, addresses, release } = member;
  return { kind: 'update', member: { nodeId, name, host, rack, dc, addresses, release } };
}
