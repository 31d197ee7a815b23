import { assert } from '../../stdx/assert.js';
import { unreachable } from '../../stdx/unreachable.js';
import { KvError } from '../errors.js';
import type { MetaReply, MetaRequest } from '../messages.js';
import { accept, FRESH_ACCEPTOR, prepare, type AcceptorState } from '../paxos/acceptor.js';
import { compareBallots, type Ballot } from '../paxos/ballot.js';
import type { MetadataEntry, NodeId } from './cluster-metadata.js';
import { appendEntry, entryAt, epochOf, type MetadataLog } from './metadata-log.js';
import { applyEntry } from './transformations.js';

/** A Paxos request to a voter. */
export type VoteRequest = Extract<MetaRequest, { kind: 'prepare' | 'accept' }>;

/** A node's durable log state: the decided entries and its votes for the next epoch. */
export interface VoterState {
  readonly log: MetadataLog;
  /** Applies only to epoch `epochOf(log) + 1`. */
  readonly acceptor: AcceptorState;
}

/** The next state and the reply. `acceptor` is the same object if there is nothing to persist. */
export interface VoterStep {
  readonly state: VoterState;
  readonly reply: MetaReply;
}

/**
 * Handles a prepare or accept. A node votes only on the epoch after its applied one, because the
 * previous state defines the voters. It replies with the decision for an earlier epoch, and with
 * `behind` for a later one.
 * @throws KvError if this node is not a voter for the epoch, or the entry would not apply
 */
export function vote(state: VoterState, self: NodeId, request: VoteRequest): VoterStep {
  const applied = epochOf(state.log);
  if (request.epoch <= applied) {
    const entry = entryAt(state.log, request.epoch);
    if (entry !== undefined) return { state, reply: { kind: 'decided', entry } };
  }
  if (request.epoch !== applied + 1) return { state, reply: { kind: 'behind', epoch: applied } };
  const voters = state.log.state?.voters ?? [];
  if (request.recovery !== true && !voters.includes(self))
    throw new KvError('KV_EPOCH_CHANGED', `this node is not a voter for epoch ${request.epoch}`);
  const { state: acceptor, reply } = handle(state, request);
  return { state: { log: state.log, acceptor }, reply };
}

/**
 * Applies a decided entry. Only now is it safe to clear the epoch's acceptor state, because later
 * requests get the entry itself.
 */
export function learn(state: VoterState, entry: MetadataEntry): VoterState {
  return { log: appendEntry(state.log, entry), acceptor: FRESH_ACCEPTOR };
}

/** Asserts that a voter's next state takes back no epoch, promise or vote. */
export function assertVoterAdvances(before: VoterState, after: VoterState): void {
  const epoch = epochOf(after.log);
  assert(epoch >= epochOf(before.log), 'the epoch never falls');
  if (epoch > epochOf(before.log)) {
    const { base, entries, state } = after.log;
    const { clusterId } = before.log.state ?? {};
    assert((base?.epoch ?? 0) + entries.length === epoch, 'the log has one entry for each epoch');
    assert(clusterId === undefined || clusterId === state?.clusterId, 'a log keeps its cluster');
    assert(after.acceptor === FRESH_ACCEPTOR, 'a new epoch begins without votes');
    return;
  }
  const { promised, accepted } = after.acceptor;
  assert(after.log.state === before.log.state, 'the metadata changes only with its epoch');
  assert(isAtLeast(promised, before.acceptor.promised), 'a promised ballot never falls');
  if (accepted === before.acceptor.accepted) return;
  assert(accepted?.entry.epoch === epoch + 1, 'a vote is replaced only by one for the same epoch');
  assert(isAtLeast(accepted.ballot, promised), 'a vote breaks no promise');
  assert(isAtLeast(promised, accepted.ballot), 'a vote is also a promise');
}

function isAtLeast(a: Ballot | undefined, b: Ballot | undefined): boolean {
  return b === undefined || (a !== undefined && compareBallots(a, b) >= 0);
}

function handle(state: VoterState, request: VoteRequest): ReturnType<typeof prepare> {
  const { kind, ballot } = request;
  switch (kind) {
    case 'prepare':
      return prepare(state.acceptor, ballot);
    case 'accept':
      // Never accept an entry that does not apply, so that it can never be decided.
      applyEntry(state.log.state, request.entry);
      return accept(state.acceptor, { ballot, entry: request.entry });
    default:
      return unreachable(kind);
  }
}
