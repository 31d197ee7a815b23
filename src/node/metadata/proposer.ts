import type { AcceptedEntry, MetaReply, MetaRequest } from '../../core/messages.js';
import type { MetadataEntry, NodeId } from '../../core/metadata/cluster-metadata.js';
import { majority } from '../../core/metadata/voters.js';
import { compareBallots, type Ballot } from '../../core/paxos/ballot.js';

/** A voter's reply, or the lack of one. */
export type VoterReply =
  | Extract<MetaReply, { kind: 'promised' | 'accepted' | 'rejected' | 'behind' | 'decided' }>
  /** No vote arrived. `reason` is shown to the operator. */
  | { readonly kind: 'silent'; readonly reason: string };

/** The phase of a proposal. All but the first two are final. */
type ProposalPhase =
  | { readonly kind: 'preparing' }
  | { readonly kind: 'accepting'; readonly entry: MetadataEntry }
  /** The entry was committed, by this proposal or an earlier one. */
  | { readonly kind: 'decided'; readonly entry: MetadataEntry }
  /** A higher ballot prevents a majority. Retry above it. */
  | { readonly kind: 'outbid'; readonly ballot: Ballot }
  /** A voter has already applied this epoch or a later one. Catch up from it first. */
  | { readonly kind: 'overtaken'; readonly epoch: number; readonly by: NodeId }
  /** All results are in, and too many voters are unresponsive or behind. */
  | { readonly kind: 'no-majority' };

/** The immutable state of one proposer's ballot for one epoch. */
export interface Proposal {
  readonly voters: readonly NodeId[];
  readonly ballot: Ballot;
  /** The entry to propose if no voter has accepted another one. */
  readonly own: MetadataEntry;
  readonly phase: ProposalPhase;
  /**
   * A recovery from a lost voter majority. All participants must agree, and they need not be
   * voters.
   */
  readonly isRecovery: boolean;
  /** Replies received in the current phase. */
  readonly replies: ReadonlyMap<NodeId, VoterReply>;
}

/** Creates a proposal in the prepare phase. `voters` comes from the state before the entry. */
export function propose(voters: readonly NodeId[], ballot: Ballot, own: MetadataEntry): Proposal {
  return {
    voters,
    ballot,
    own,
    isRecovery: false,
    phase: { kind: 'preparing' },
    replies: new Map(),
  };
}

/**
 * Creates a proposal that all surviving members must accept, for use when a majority of voters is
 * lost.
 */
export function proposeRecovery(
  voters: readonly NodeId[],
  ballot: Ballot,
  own: MetadataEntry,
): Proposal {
  return { ...propose(voters, ballot, own), isRecovery: true };
}

/**
 * Returns the request to send to every voter in this phase, or undefined if the proposal has
 * finished.
 */
export function requestOf(proposal: Proposal): MetaRequest | undefined {
  const { phase } = proposal;
  const { epoch } = proposal.own;
  const ballot = proposal.isRecovery
    ? { ballot: proposal.ballot, recovery: true }
    : { ballot: proposal.ballot };
  if (phase.kind === 'preparing') return { kind: 'prepare', epoch, ...ballot };
  if (phase.kind === 'accepting') return { kind: 'accept', epoch, ...ballot, entry: phase.entry };
  return undefined;
}

/** Processes one reply. Replies for another phase or from a non-voter are ignored. */
export function step(proposal: Proposal, from: NodeId, reply: VoterReply): Proposal {
  if (requestOf(proposal) === undefined || !proposal.voters.includes(from)) return proposal;
  if (reply.kind === 'decided') return end(proposal, { kind: 'decided', entry: reply.entry });
  if (reply.kind === 'behind' && reply.epoch >= proposal.own.epoch)
    return end(proposal, { kind: 'overtaken', epoch: reply.epoch, by: from });
  if (isStale(proposal, reply) || isWon(proposal, from)) return proposal;
  const replies = new Map(proposal.replies).set(from, reply);
  return evaluate({ ...proposal, replies });
}

/**
 * Describes each voter's state for an error message, in voter order. For example: `behind, at epoch
 * 4`.
 */
export function explainVoters(
  proposal: Proposal,
): readonly { readonly nodeId: NodeId; readonly responds: boolean; readonly state: string }[] {
  return proposal.voters.map((nodeId) => {
    const reply = proposal.replies.get(nodeId);
    if (reply === undefined) return { nodeId, responds: false, state: 'no answer' };
    if (reply.kind === 'silent') return { nodeId, responds: false, state: reply.reason };
    if (reply.kind === 'behind')
      return { nodeId, responds: false, state: `behind, at epoch ${reply.epoch}` };
    return { nodeId, responds: true, state: 'answers' };
  });
}

function end(proposal: Proposal, phase: ProposalPhase): Proposal {
  return { ...proposal, phase };
}

function isStale(proposal: Proposal, reply: VoterReply): boolean {
  if (reply.kind === 'promised') return proposal.phase.kind !== 'preparing';
  if (reply.kind === 'accepted') return proposal.phase.kind !== 'accepting';
  return false;
}

/** Whether a voter has promised or accepted. No later reply from it can revoke that. */
function isWon(proposal: Proposal, from: NodeId): boolean {
  const kind = proposal.replies.get(from)?.kind;
  return kind === 'promised' || kind === 'accepted';
}

function evaluate(proposal: Proposal): Proposal {
  const { voters, replies, phase, isRecovery } = proposal;
  const needed = isRecovery ? voters.length : majority(voters.length);
  const won = voters.filter((voter) => isWon(proposal, voter)).length;
  if (won >= needed) {
    if (phase.kind === 'accepting') return end(proposal, { kind: 'decided', entry: phase.entry });
    const entry = highestAccepted(replies) ?? proposal.own;
    return { ...proposal, phase: { kind: 'accepting', entry }, replies: new Map() };
  }
  if (won + voters.length - replies.size >= needed) return proposal;
  const rejected = highestRejection(replies);
  if (rejected !== undefined) return end(proposal, { kind: 'outbid', ballot: rejected });
  // The ballot is already lost, but wait for the remaining voters so that the error can list them.
  return replies.size < voters.length ? proposal : end(proposal, { kind: 'no-majority' });
}

/**
 * Returns the entry accepted at the highest ballot among a majority. It may already be committed.
 */
function highestAccepted(replies: ReadonlyMap<NodeId, VoterReply>): MetadataEntry | undefined {
  let highest: AcceptedEntry | undefined;
  for (const reply of replies.values()) {
    if (reply.kind !== 'promised' || reply.accepted === undefined) continue;
    if (highest === undefined || compareBallots(reply.accepted.ballot, highest.ballot) > 0)
      highest = reply.accepted;
  }
  return highest?.entry;
}

function highestRejection(replies: ReadonlyMap<NodeId, VoterReply>): Ballot | undefined {
  let highest: Ballot | undefined;
  for (const reply of replies.values()) {
    if (reply.kind !== 'rejected') continue;
    if (highest === undefined || compareBallots(reply.ballot, highest) > 0) highest = reply.ballot;
  }
  return highest;
}
