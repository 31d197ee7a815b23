import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { VoteRequest } from '../../core/metadata/voter.js';
import { requestOf, step, type Proposal, type VoterReply } from './proposer.js';

/** Sends a request to one voter. Rejects only on a bug. */
export type CallVoter = (voter: NodeId, request: VoteRequest) => Promise<VoterReply>;

/** The result of a ballot. Once accepts have been sent, another proposer may commit the entry. */
export interface RoundEnd {
  readonly proposal: Proposal;
  readonly sentAccepts: boolean;
}

/**
 * Runs one ballot to completion. Each phase contacts all voters in parallel and proceeds on a
 * majority.
 */
export async function runBallot(begun: Proposal, call: CallVoter): Promise<RoundEnd> {
  let proposal = begun;
  let sentAccepts = false;
  for (;;) {
    const request = requestOf(proposal);
    if (request?.kind !== 'prepare' && request?.kind !== 'accept') return { proposal, sentAccepts };
    sentAccepts ||= request.kind === 'accept';
    proposal = await runPhase(proposal, request, call);
  }
}

/** Resolves when the proposal changes phase, at the latest when every voter's result is in. */
function runPhase(begun: Proposal, request: VoteRequest, call: CallVoter): Promise<Proposal> {
  const moved = Promise.withResolvers<Proposal>();
  let proposal = begun;
  for (const voter of begun.voters) {
    call(voter, request).then(
      (reply) => {
        if (proposal.phase !== begun.phase) return;
        proposal = step(proposal, voter, reply);
        if (proposal.phase !== begun.phase) moved.resolve(proposal);
      },
      (error: unknown) => {
        moved.reject(error);
      },
    );
  }
  return moved.promise;
}
