import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type {
  ClusterMetadata,
  MetadataChange,
  MetadataEntry,
  NodeId,
} from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import type { Requester } from '../../core/security/requester.js';
import type { Clock } from '../../env/clock.js';
import { pause } from '../../env/pause.js';
import type { Random } from '../../env/random.js';
import { assert } from '../../stdx/assert.js';
import { Backoff } from '../../stdx/backoff.js';
import { unreachable } from '../../stdx/unreachable.js';
import { namesText } from '../../stdx/wording.js';
import type { PeerDirectory } from '../services.js';
import { runBallot, type RoundEnd } from './ballot-round.js';
import type { ClusterClocks } from './cluster-time.js';
import type { CommitBroadcaster } from './commit-broadcaster.js';
import type { LogPuller } from './log-puller.js';
import type { LogReplica } from './log-replica.js';
import { newEntry } from './new-entry.js';
import { contentionTimeout } from './no-majority.js';
import { explainVoters, proposeRecovery } from './proposer.js';
import type { VoterCaller } from './voter-caller.js';

export interface LogRecoveryParts extends ClusterClocks {
  readonly self: NodeId;
  readonly clock: Clock;
  readonly random: Random;
  readonly logReplica: LogReplica;
  readonly puller: LogPuller;
  readonly caller: VoterCaller;
  readonly broadcaster: CommitBroadcaster;
  readonly peers: PeerDirectory;
}

/** The nodes that must agree to a recovery, and the new voters. */
export interface RecoveryRequest {
  /** All live members, including this node. */
  readonly participants: readonly NodeId[];
  readonly voters: readonly NodeId[];
  readonly by?: Requester | undefined;
}

const BACKOFF_MS = { baseMs: 50, maxMs: 500 };

/**
 * Replaces the voters after a majority of them is permanently lost. **Every** live member must
 * agree, voter or not, so two concurrent attempts among the same nodes cannot both succeed. An
 * entry that a surviving voter accepted may already be committed, so it is completed first. Entries
 * known only to the lost voters are abandoned, and a voter that returns with one is refused
 * (`areForked`).
 */
export async function recoverLog(
  parts: LogRecoveryParts,
  { participants, voters, by }: RecoveryRequest,
  remainingMs: number,
): Promise<ClusterView> {
  const decide = (): MetadataChange => ({ kind: 'recover', voters });
  return await decideUnanimously(
    parts,
    { participants: () => participants, decide, by },
    remainingMs,
  );
}

/** Commits a change that all participants accept, voters or not. @throws KvError */
export async function decideUnanimously(
  parts: LogRecoveryParts,
  request: {
    readonly participants: (state: ClusterMetadata) => readonly NodeId[];
    readonly decide: (state: ClusterMetadata) => MetadataChange | undefined;
    readonly by?: Requester | undefined;
  },
  remainingMs: number,
): Promise<ClusterView> {
  const { clock, random, logReplica, broadcaster, puller } = parts;
  const deadlineMs = clock.monotonicMs() + remainingMs;
  const leftMs = (): number => deadlineMs - clock.monotonicMs();
  const backoff = new Backoff(random, BACKOFF_MS);
  const ids = new Set<string>();
  let round = 0;
  for (;;) {
    const view = logReplica.view();
    if (view === undefined)
      throw new KvError('KV_NOT_READY', 'this node does not belong to a cluster yet');
    if (logReplica.hasApplied(ids)) return view;
    const change = request.decide(view.metadata);
    const entry = newEntry(parts, view.metadata, { by: request.by, decide: () => change });
    if (entry === undefined) return view;
    ids.add(entry.id);
    round = Math.max(round, logReplica.promisedRound()) + 1;
    const participants = request.participants(view.metadata);
    const end = await ballot(parts, { entry, round, participants }, leftMs());
    const { phase } = end.proposal;
    assert(phase.kind !== 'preparing' && phase.kind !== 'accepting', 'a ballot runs to completion');
    switch (phase.kind) {
      case 'decided': {
        await logReplica.learn([phase.entry]);
        const state = logReplica.state();
        if (state !== undefined) void broadcaster.broadcast(phase.entry, state);
        continue;
      }
      case 'overtaken':
        if (leftMs() <= 0) throw contentionTimeout(end.sentAccepts);
        puller.observe(phase.epoch, phase.by);
        await logReplica.reached(phase.epoch, leftMs());
        continue;
      case 'outbid':
        round = Math.max(round, phase.ballot.round);
        break;
      case 'no-majority':
        break;
      default:
        return unreachable(phase);
    }
    const delayMs = Math.min(backoff.nextMs(), leftMs());
    if (delayMs <= 0) throw notUnanimousError(end, parts.peers);
    await pause(clock, delayMs);
  }
}

async function ballot(
  { self, caller }: LogRecoveryParts,
  {
    entry,
    round,
    participants,
  }: {
    readonly entry: MetadataEntry;
    readonly round: number;
    readonly participants: readonly NodeId[];
  },
  leftMs: number,
): Promise<RoundEnd> {
  const timeoutMs = Math.max(1, Math.min(LIMITS.requestMs, leftMs));
  const proposal = proposeRecovery(participants, { round, nodeId: self }, entry);
  return await runBallot(proposal, (voter, request) => caller.call(voter, request, timeoutMs));
}

function notUnanimousError({ proposal, sentAccepts }: RoundEnd, peers: PeerDirectory): KvError {
  const silent = explainVoters(proposal).filter(({ responds }) => !responds);
  const list = silent.map(({ nodeId, state }) => `${peers.nameOf(nodeId)} ${state}`);
  return new KvError(
    'KV_NO_VOTER_MAJORITY',
    `all live nodes must agree to the new voters: ${namesText(list, { separator: ', ' }) || 'a competing proposal won'}`,
    { outcome: sentAccepts ? 'unknown' : 'not_applied', hints: ['kv status', 'kv gossip'] },
  );
}
