import { compareVersions, type Version } from '../version/version.js';
import type { AcceptorState, OpenProposal, Proposal, Vote } from './serial-messages.js';

/** The lowest ballot of a millisecond. */
export function ballotAt(ms: number): Version {
  return { ms, logical: 0, writerHi: 0, writerLo: 0 };
}

/** Whether `a` is above `b`. Any version is above none. */
export function isAbove(a: Version, b: Version | undefined): boolean {
  return b === undefined || compareVersions(a, b) > 0;
}

export function isSame(a: Version | undefined, b: Version | undefined): boolean {
  return a === undefined || b === undefined ? a === b : compareVersions(a, b) === 0;
}

export function higherOf(a: Version, b: Version | undefined): Version {
  return b === undefined || isAbove(a, b) ? a : b;
}

/** The highest ballot that an acceptor has promised, accepted or committed. */
export function highestBallot({ head, open }: AcceptorState, promised: Version): Version {
  return higherOf(higherOf(promised, head?.ballot), open?.ballot);
}

/**
 * What an acceptor must commit together with accepting a proposal: nothing, or its open proposal.
 * `lacks` means that it must be brought the preceding decision first.
 */
export function predecessorOf(
  { head, open }: AcceptorState,
  { after }: Proposal,
): Proposal | 'lacks' | undefined {
  if (after === undefined || !isAbove(after, head?.version)) return undefined;
  return open !== undefined && isSame(open.proposal.version, after) ? open.proposal : 'lacks';
}

/**
 * The state after committing a decision, or undefined if nothing changes. An open proposal with a
 * higher ballot stays, even if it has the same content, because its proposer counts on that vote.
 */
export function afterCommit(
  { head, open }: AcceptorState,
  { ballot, version }: Vote,
): (AcceptorState & { readonly head: Vote }) | undefined {
  if (head !== undefined && isAbove(head.version, version)) return undefined;
  const left = open !== undefined && isAbove(open.ballot, ballot) ? open : undefined;
  const isKnown = isSame(head?.version, version);
  if (isKnown && left === open && !isAbove(ballot, open?.ballot ?? head?.ballot)) return undefined;
  const highest = higherOf(ballot, head?.ballot);
  // Heads stay in memory, so equal ballots share one object.
  return { head: { ballot: isSame(highest, version) ? version : highest, version }, open: left };
}

/** Whether the replicas that pass a test form a quorum. */
export type IsQuorum = (passes: (replica: number) => boolean) => boolean;

/** What the states of a quorum reveal about a partition. */
export interface QuorumState {
  /** The proposal with the highest ballot; undefined if there is none above the watermark. */
  readonly version: Version | undefined;
  /** Its content, if a replica still has it open. */
  readonly proposal: Proposal | undefined;
  /** False if that proposal must be finished first. */
  readonly isDecided: boolean;
  /** Whether a quorum names it as the newest. Only then are the replies a consistent snapshot. */
  readonly isAgreed: boolean;
  /** The `after` of the next proposal. */
  readonly after: Version | undefined;
  readonly watermarkMs: number;
}

/** Interprets the replicas' states, which are undefined for those that have not replied. */
export function quorumStateOf(
  states: readonly ((AcceptorState & { readonly watermarkMs: number }) | undefined)[],
  isQuorum: IsQuorum,
): QuorumState {
  let watermarkMs = 0;
  for (const state of states) watermarkMs = Math.max(watermarkMs, state?.watermarkMs ?? 0);
  const votes = states.map((state) => state && lastVoteOf(state, watermarkMs));
  let newest: Vote | undefined;
  for (const vote of votes)
    if (vote !== undefined && isAbove(vote.ballot, newest?.ballot)) newest = vote;
  if (newest === undefined)
    return {
      version: undefined,
      proposal: undefined,
      isDecided: true,
      isAgreed: true,
      after: undefined,
      watermarkMs,
    };
  const { ballot, version } = newest;
  const hasCommitted = (replica: number): boolean =>
    isSame(states[replica]?.head?.version, version);
  return {
    version,
    proposal: openWith(states, version)?.proposal,
    isDecided:
      states.some((_, replica) => hasCommitted(replica)) ||
      isQuorum((replica) => isSame(votes[replica]?.ballot, ballot)),
    isAgreed: isQuorum((replica) => isSame(votes[replica]?.version, version)),
    after: version.ms <= watermarkMs || isQuorum(hasCommitted) ? undefined : version,
    watermarkMs,
  };
}

/** Finds a proposal among the open ones. */
export function openWith(
  states: readonly (AcceptorState | undefined)[],
  version: Version,
): OpenProposal | undefined {
  return states.find((state) => isSame(state?.open?.proposal.version, version))?.open;
}

/** The proposal that finishes an undecided one. It keeps its version, records and receipts. */
export function finishing(proposal: Proposal, watermarkMs: number): Proposal {
  // Every owner has the decisions below a watermark, and their heads may be purged.
  return (proposal.after?.ms ?? 0) > watermarkMs ? proposal : { ...proposal, after: undefined };
}

function lastVoteOf({ head, open }: AcceptorState, watermarkMs: number): Vote | undefined {
  const isOpen = open !== undefined && isAbove(open.ballot, head?.ballot);
  const vote = isOpen ? { ballot: open.ballot, version: open.proposal.version } : head;
  return vote !== undefined && vote.ballot.ms > watermarkMs ? vote : undefined;
}
