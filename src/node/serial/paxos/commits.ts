import type { NodeId } from '../../../core/metadata/cluster-metadata.js';
import {
  proposalBytes,
  type OpenProposal,
  type PartitionRequest,
  type Proposal,
} from '../../../core/serial/serial-messages.js';
import type { PartitionAddress } from '../../../core/serial/state-format.js';
import type { OperationContext } from '../../routing/operation-context.js';
import type { HintSink } from '../../services.js';
import type { CommitLists, CommitOutcome } from './commit-lists.js';
import type { CommitQueue } from './commit-queue.js';
import type { Poll } from './poll.js';

export interface CommitParts {
  readonly context: OperationContext;
  readonly hints: HintSink;
  readonly commits: CommitQueue;
  readonly commitLists: CommitLists;
  /** For decisions with a lock table. Their next step commits them, so no offer takes these along. */
  readonly lateCommitLists: CommitLists;
}

/** The round that has decided a proposal. */
interface DecidingRound {
  readonly address: PartitionAddress;
  /** The phase in which the replicas voted. */
  readonly poll: Poll;
  /** After an offer: this node's replica, whose vote is its commit. */
  readonly own: number | undefined;
  /** Passes the kind of the reply to `done`. */
  readonly send: (replica: number, commit: PartitionRequest, done: (kind: string) => void) => void;
  readonly sendTogether: (send: () => void) => void;
  readonly afterOwnVote: (finish: () => void) => void;
}

/** Queues the commits of a decision. A replica that misses its commit gets hints. */
export function queueCommits(
  parts: CommitParts,
  { ballot, proposal }: OpenProposal,
  round: DecidingRound,
): void {
  const { commits, commitLists, lateCommitLists } = parts;
  const { address, poll, own } = round;
  const { plan, alive } = poll;
  const bytes = proposalBytes(proposal);
  const onEnd = hintMissedCommits(parts, round, proposal);
  const { version } = proposal;
  // A voter that has the proposal gets the bare commit. The others, and one that replies `lacks`,
  // get the proposal with it.
  const whole = { kind: 'commit', ballot, version, proposal, isNeeded: false } as const;
  const bare = { kind: 'commit', ballot, version, proposal: undefined, isNeeded: false } as const;
  const end = (replica: number, isCommitted: boolean): void => {
    commits.budget.release(bytes);
    onEnd(replica, isCommitted);
  };
  const send = (replica: number, commit: PartitionRequest): void => {
    round.send(replica, commit, (kind) => {
      if (kind === 'lacks' && commit === bare) send(replica, whole);
      else end(replica, kind === 'done');
    });
  };
  const mayHaveIt = (replica: number): boolean => poll.hasVoted(replica) || poll.isPending(replica);
  const queued: number[] = [];
  for (const [replica, { nodeId }] of plan.replicas.entries())
    if (alive[replica] !== true || !commits.budget.admit(bytes)) onEnd(replica, false);
    else if (own === undefined || !mayHaveIt(replica)) queued.push(replica);
    else if (replica === own) {
      const finish = (): void =>
        poll.hasVoted(replica) ? end(replica, true) : send(replica, whole);
      if (poll.isPending(replica)) round.afterOwnVote(finish);
      else finish();
    } else {
      const done = (outcome: CommitOutcome): void =>
        outcome === 'missed' ? send(replica, whole) : end(replica, outcome === 'done');
      // A late commit could not tell that a replica has missed this decision.
      const isLate = proposal.lockTable !== undefined && poll.hasVoted(replica);
      const lists = isLate ? lateCommitLists : commitLists;
      lists.add(nodeId, plan, { partition: address.partition, ballot, version, done });
    }
  if (queued.length === 0) return;
  commits.add(() => {
    round.sendTogether(() => {
      for (const replica of queued) send(replica, mayHaveIt(replica) ? bare : whole);
    });
  });
}

export function storeHints(
  { hints }: CommitParts,
  to: { readonly address: PartitionAddress; readonly targets: readonly NodeId[] },
  { records }: Proposal,
): void {
  const { namespace, token } = to.address;
  for (const { key, value: record } of records)
    hints.keep({ targets: to.targets, namespace, token, key, record });
}

/**
 * Returns the callback for the end of each replica's commit. The hints for other data centres are
 * stored together, so that they cross the link together.
 */
function hintMissedCommits(
  parts: CommitParts,
  { address, poll }: DecidingRound,
  proposal: Proposal,
): (replica: number, isCommitted: boolean) => void {
  const { replicas } = poll.plan;
  const { monitor, ownId } = parts.context.router;
  const ownDc = monitor.dcOf(ownId);
  const missed: NodeId[] = [];
  let remote = 0;
  for (const { dc } of replicas) if (dc !== ownDc) remote += 1;
  return (replica, isCommitted) => {
    const { nodeId, dc } = replicas[replica]!;
    if (dc === ownDc) {
      if (!isCommitted) storeHints(parts, { address, targets: [nodeId] }, proposal);
      return;
    }
    if (!isCommitted) missed.push(nodeId);
    remote -= 1;
    if (remote === 0 && missed.length > 0)
      storeHints(parts, { address, targets: missed }, proposal);
  };
}
