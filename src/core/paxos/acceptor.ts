import type { AcceptedEntry, MetaReply } from '../messages.js';
import { compareBallots, type Ballot } from './ballot.js';

/** A voter's state for one undecided epoch. It must be durable before any reply is sent. */
export interface AcceptorState {
  readonly promised: Ballot | undefined;
  readonly accepted: AcceptedEntry | undefined;
}

/** An acceptor's reply to a prepare or accept. */
type AcceptorReply = Extract<MetaReply, { kind: 'promised' | 'accepted' | 'rejected' }>;

/** The next state and the reply. The state is the same object if there is nothing to persist. */
export interface AcceptorStep {
  readonly state: AcceptorState;
  readonly reply: AcceptorReply;
}

/** The initial acceptor state. */
export const FRESH_ACCEPTOR: AcceptorState = { promised: undefined, accepted: undefined };

/**
 * Promises a ballot only if it is strictly above every earlier promise. Rejecting a repeated ballot
 * stops a restarted proposer from winning two promise quorums, and proposing two values, with one
 * ballot.
 */
export function prepare(state: AcceptorState, ballot: Ballot): AcceptorStep {
  if (state.promised !== undefined && compareBallots(ballot, state.promised) <= 0)
    return { state, reply: { kind: 'rejected', ballot: state.promised } };
  return {
    state: { promised: ballot, accepted: state.accepted },
    reply: { kind: 'promised', accepted: state.accepted },
  };
}

/** Accepts an entry unless a higher ballot was promised. Idempotent. */
export function accept(state: AcceptorState, proposed: AcceptedEntry): AcceptorStep {
  const { ballot } = proposed;
  if (state.promised !== undefined && compareBallots(ballot, state.promised) < 0)
    return { state, reply: { kind: 'rejected', ballot: state.promised } };
  const { accepted } = state;
  if (accepted !== undefined && compareBallots(accepted.ballot, ballot) === 0)
    return { state, reply: { kind: 'accepted' } };
  return { state: { promised: ballot, accepted: proposed }, reply: { kind: 'accepted' } };
}
