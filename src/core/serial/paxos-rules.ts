import { assert } from '../../stdx/assert.js';
import type { RecordHead } from '../version/record.js';
import { compareVersions, type Version } from '../version/version.js';
import type {
  AcceptorState,
  OfferBasis,
  OpenProposal,
  PartitionState,
  Proposal,
  Vote,
} from './serial-messages.js';

/** The lowest ballot of a millisecond. */
export function ballotAt(ms: number): Version {
  return { ms, logical: 0, writerHi: 0, writerLo: 0 };
}

/** Whether `a` is above `b`. Any version is above none. */
export function isAbove(a: Version, b: Version | undefined): boolean {
  return b === undefined || compareVersions(a, b) > 0;
}

/** Whether two versions are equal. Two absent versions are equal too. */
export function isSame(a: Version | undefined, b: Version | undefined): boolean {
  return a === undefined || b === undefined ? a === b : compareVersions(a, b) === 0;
}

export function higherOf(a: Version, b: Version | undefined): Version {
  return b === undefined || isAbove(a, b) ? a : b;
}

/** The highest ballot that an acceptor has promised, accepted or committed, or the version of an amendment. */
export function highestBallot({ head, open }: AcceptorState, promised: Version): Version {
  return higherOf(higherOf(promised, head && higherOf(head.ballot, head.version)), open?.ballot);
}

/** Returns the ballot of a decision's amendment. Writer ids are random, so no node issues it. */
export function justAbove({ ms, logical, writerHi, writerLo }: Version): Version {
  const next = (writerLo + 1) >>> 0;
  return { ms, logical, writerHi: next === 0 ? writerHi + 1 : writerHi, writerLo: next };
}

/** Returns a decision's place in the chain. That is its version, except that an amendment has its ballot. */
export function placeOf({ ballot, version }: Vote): Version {
  return isAbove(version, ballot) ? ballot : version;
}

/**
 * Returns the decision that an acceptor must commit when it accepts a proposal, so that it does not
 * skip the proposal's predecessor (`after`).
 *
 * - undefined: the proposal names no predecessor, or the acceptor's head has reached it.
 * - The acceptor's open proposal, if that is the predecessor.
 * - `lacks`: the acceptor does not have the predecessor, and must be sent it before it can accept.
 */
export function predecessorOf(
  { head, open }: AcceptorState,
  { after }: Proposal,
): Proposal | 'lacks' | undefined {
  if (after === undefined || isSame(after, head?.version)) return undefined;
  if (!isAbove(after, head && placeOf(head))) return undefined;
  return open !== undefined && isSame(open.proposal.version, after) ? open.proposal : 'lacks';
}

/**
 * The state after committing a decision, or undefined if nothing changes. An open proposal with a
 * higher ballot stays, even if it has the same content, because its proposer counts on that vote.
 */
export function afterCommit(
  { head, open }: AcceptorState,
  vote: Vote,
): (AcceptorState & { readonly head: Vote }) | undefined {
  const { ballot, version } = vote;
  if (head !== undefined && isAbove(placeOf(head), placeOf(vote))) return undefined;
  const left = open !== undefined && isAbove(open.ballot, ballot) ? open : undefined;
  const isKnown = isSame(head?.version, version);
  if (isKnown && left === open && !isAbove(ballot, open?.ballot ?? head?.ballot)) return undefined;
  const highest = higherOf(ballot, head?.ballot);
  // Heads stay in memory, so equal ballots share one object.
  return { head: { ballot: isSame(highest, version) ? version : highest, version }, open: left };
}

/** Asserts that an acceptor's next state takes back no decision or vote. */
export function assertAcceptorAdvances({ head, open }: AcceptorState, next: AcceptorState): void {
  if (head !== undefined) {
    assert(
      !isAbove(placeOf(head), next.head && placeOf(next.head)),
      'the decision of a partition never goes back',
    );
    assert(!isAbove(head.ballot, next.head?.ballot), 'a committed ballot never falls');
  }
  if (open !== undefined && isAbove(open.ballot, next.open?.ballot))
    assert(!isAbove(open.ballot, next.head?.ballot), 'a vote never gives way to a lower ballot');
}

/** Whether the replicas that pass a test form a quorum. */
export type IsQuorum = (passes: (replica: number) => boolean) => boolean;

/** What the states of a quorum reveal about a partition. */
export interface QuorumState {
  /**
   * The version of the proposal with the highest ballot. Undefined if no replica has a ballot above
   * the watermark.
   */
  readonly version: Version | undefined;
  /** Its place in the chain. */
  readonly place: Version | undefined;
  /** The content of that proposal, if a replica still has it open. */
  readonly proposal: Proposal | undefined;
  /**
   * Whether that proposal is known to be decided: a replica has committed it, or a quorum has
   * accepted it under one ballot. If not, a proposer must finish it before it proposes its own.
   */
  readonly isDecided: boolean;
  /**
   * Whether that proposal is the last vote of a quorum. Only then are the replies a consistent
   * snapshot.
   */
  readonly isAgreed: boolean;
  /**
   * The predecessor that the next proposal must name. Undefined if a quorum has already committed
   * it, or if it is not above the watermark.
   */
  readonly after: Version | undefined;
  /** The lock table of that proposal. */
  readonly lockTable: Uint8Array | undefined;
  readonly watermarkMs: number;
}

/** Interprets the replicas' states, which are undefined for those that have not replied. */
export function quorumStateOf(
  states: readonly (
    | (AcceptorState & Pick<PartitionState, 'watermarkMs' | 'lockTable'>)
    | undefined
  )[],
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
      place: undefined,
      proposal: undefined,
      isDecided: true,
      isAgreed: true,
      after: undefined,
      lockTable: undefined,
      watermarkMs,
    };
  const { ballot, version } = newest;
  const hasCommitted = (replica: number): boolean =>
    isSame(states[replica]?.head?.version, version);
  const proposal = openWith(states, version)?.proposal;
  return {
    version,
    place: placeOf(newest),
    proposal,
    lockTable: (proposal ?? states[votes.indexOf(newest)])?.lockTable,
    isDecided:
      states.some((_, replica) => hasCommitted(replica)) ||
      isQuorum((replica) => isSame(votes[replica]?.ballot, ballot)),
    isAgreed: isQuorum((replica) => isSame(votes[replica]?.version, version)),
    after: version.ms <= watermarkMs || isQuorum(hasCommitted) ? undefined : version,
    watermarkMs,
  };
}

/** Interprets one replica's state as if a quorum shared it. A peer that `confirms` it makes that true. */
export function presumedStateOf(state: PartitionState): QuorumState {
  const { watermarkMs } = state;
  const vote = lastVoteOf(state, watermarkMs);
  const version = vote?.version;
  const proposal = version && openWith([state], version)?.proposal;
  return {
    version,
    place: vote && placeOf(vote),
    proposal,
    lockTable: version && (proposal ?? state).lockTable,
    isDecided: true,
    isAgreed: true,
    after: (version?.ms ?? 0) > watermarkMs ? version : undefined,
    watermarkMs,
  };
}

/**
 * Returns what a replica that lacks a predecessor must commit. An amendment keeps its place, and stands in
 * for the decision that it has replaced.
 */
export function voteToCatchUp(
  states: readonly (AcceptorState | undefined)[],
  version: Version,
): Vote {
  const own = { ballot: version, version };
  if (openWith(states, version) !== undefined) return own;
  const heads = states.flatMap((state) => state?.head ?? []);
  const head =
    heads.find((one) => isSame(one.version, version)) ??
    heads.find((one) => isSame(one.ballot, justAbove(version)));
  return head === undefined ? own : { ballot: placeOf(head), version: head.version };
}

/** Returns the open proposal with this version, from the first replica that has it. */
export function openWith(
  states: readonly (AcceptorState | undefined)[],
  version: Version,
): OpenProposal | undefined {
  return states.find((state) => isSame(state?.open?.proposal.version, version))?.open;
}

/**
 * Returns what a proposer sends to finish an undecided proposal: the same version and
 * content. It drops a predecessor that is not above the watermark, because a replica that has
 * purged that head would reply `lacks`.
 */
export function proposalToFinish(proposal: Proposal, watermarkMs: number): Proposal {
  // Every owner has the decisions below a watermark, and their heads may be purged.
  return (proposal.after?.ms ?? 0) > watermarkMs ? proposal : { ...proposal, after: undefined };
}

/**
 * Returns a replica's vote with the highest ballot, whether open or committed. A vote that is not
 * above the watermark counts as none, because other replicas may have purged it.
 */
export function lastVoteOf({ head, open }: AcceptorState, watermarkMs: number): Vote | undefined {
  const isOpen = open !== undefined && isAbove(open.ballot, head?.ballot);
  const vote = isOpen ? { ballot: open.ballot, version: open.proposal.version } : head;
  return vote !== undefined && vote.ballot.ms > watermarkMs ? vote : undefined;
}

/**
 * Whether a peer's state adds nothing to the basis of an offer. A prepare on both replicas would then
 * have found the same vote, decided and agreed, and the same records and receipts.
 * @param state has the versions of the basis's keys, and the receipts of its ids
 */
export function confirms(state: PartitionState, basis: OfferBasis, nowMs: number): boolean {
  const vote = lastVoteOf(state, basis.watermarkMs);
  const isDecided =
    vote === undefined ||
    basis.isCommitted ||
    vote === state.head ||
    isSame(vote.ballot, basis.vote?.ballot);
  return (
    state.watermarkMs <= basis.watermarkMs &&
    isSame(vote?.version, basis.vote?.version) &&
    isDecided &&
    state.copies.every(
      (copy, at) =>
        copy === undefined || (!(copy instanceof Uint8Array) && !isAbove(copy, basis.versions[at])),
    ) &&
    state.receipts.length === 0 &&
    nowMs < basis.idsUntilMs
  );
}

/** Whether a record is newer than the decision that the votes name, and too recent to have lost its vote to a purge. */
export function isAheadOfVotes(
  record: Version,
  { version, watermarkMs }: Pick<QuorumState, 'version' | 'watermarkMs'>,
): boolean {
  return record.ms > watermarkMs && isAbove(record, version);
}

/** Marks the tombstone of a decided expiry. The sweeper's tombstone keeps the value's writer. */
export const EXPIRY_WRITER = { writerHi: 0, writerLo: 0 } as const;

export function isDecidedExpiry({
  tombstone,
  version,
}: Pick<RecordHead, 'tombstone' | 'version'>): boolean {
  return (
    tombstone &&
    version.writerHi === EXPIRY_WRITER.writerHi &&
    version.writerLo === EXPIRY_WRITER.writerLo
  );
}
