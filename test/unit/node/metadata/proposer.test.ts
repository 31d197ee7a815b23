import { describe, expect, it } from 'vitest';
import type { Ballot } from '../../../../src/core/paxos/ballot.js';
import {
  explainVoters,
  propose,
  requestOf,
  step,
  type Proposal,
  type VoterReply,
} from '../../../../src/node/metadata/proposer.js';
import { idOf, nextEntry } from '../../../support/metadata/states.js';

const VOTERS = [idOf(1), idOf(2), idOf(3)];
const own = nextEntry(undefined, { kind: 'open' });
const older = { ...own, id: 'a'.repeat(16) };
const oldest = { ...own, id: 'b'.repeat(16) };
const ballot = (round: number): Ballot => ({ round, nodeId: idOf(1) });

const promised: VoterReply = { kind: 'promised', accepted: undefined };
const accepted: VoterReply = { kind: 'accepted' };
const silent: VoterReply = { kind: 'silent', reason: 'down 14s' };
const rejected = (round: number): VoterReply => ({ kind: 'rejected', ballot: ballot(round) });

/** Returns the proposal after the given [voter, reply] pairs. */
function afterResponses(...responses: readonly (readonly [number, VoterReply])[]): Proposal {
  const begun = propose(VOTERS, ballot(5), own);
  return responses.reduce((proposal, [n, response]) => step(proposal, idOf(n), response), begun);
}

describe('a proposal', () => {
  it('sends prepare, then accept, to all voters, and is decided by a majority', () => {
    const begun = propose(VOTERS, ballot(5), own);
    expect(requestOf(begun)).toEqual({ kind: 'prepare', epoch: 1, ballot: ballot(5) });
    const accepting = afterResponses([1, promised], [2, promised]);
    expect(requestOf(accepting)).toEqual({
      kind: 'accept',
      epoch: 1,
      ballot: ballot(5),
      entry: own,
    });
    const decided = afterResponses([1, promised], [2, promised], [3, accepted], [1, accepted]);
    expect(decided.phase).toEqual({ kind: 'decided', entry: own });
    expect(requestOf(decided)).toBeUndefined();
  });

  it('adopts the value accepted at the highest ballot among the promises', () => {
    const reports = (round: number, entry: typeof own): VoterReply => ({
      kind: 'promised',
      accepted: { ballot: ballot(round), entry },
    });
    for (const order of [
      [reports(1, oldest), reports(4, older)],
      [reports(4, older), reports(1, oldest)],
      [reports(4, older), promised],
      [promised, reports(4, older)],
    ]) {
      const proposal = afterResponses([1, order[0]!], [3, order[1]!]);
      expect(proposal.phase).toEqual({ kind: 'accepting', entry: older });
    }
  });

  it('ignores duplicate replies, non-voters and replies from another phase', () => {
    expect(afterResponses([1, promised], [1, promised]).phase.kind).toBe('preparing');
    expect(afterResponses([1, promised], [9, promised]).phase.kind).toBe('preparing');
    expect(afterResponses([1, accepted], [2, accepted]).phase.kind).toBe('preparing');
    const late = afterResponses([1, promised], [2, promised], [3, promised], [1, accepted]);
    expect(late.phase.kind).toBe('accepting');
  });

  it('does not lose a vote that it won, whatever arrives later', () => {
    const proposal = afterResponses([1, promised], [1, silent], [1, rejected(9)], [2, promised]);
    expect(proposal.phase.kind).toBe('accepting');
  });

  it('continues after a rejection while a majority is possible, and is otherwise outbid', () => {
    expect(afterResponses([2, rejected(7)], [1, promised]).phase.kind).toBe('preparing');
    expect(afterResponses([2, rejected(7)], [1, promised], [3, promised]).phase.kind).toBe(
      'accepting',
    );
    expect(afterResponses([2, rejected(7)], [3, rejected(8)]).phase).toEqual({
      kind: 'outbid',
      ballot: ballot(8),
    });
    expect(afterResponses([2, rejected(7)], [3, silent]).phase.kind).toBe('outbid');
  });

  it('reports no majority only after every voter has replied or timed out', () => {
    const two = afterResponses([2, silent], [3, silent]);
    expect(two.phase.kind).toBe('preparing');
    expect(step(two, idOf(1), promised).phase.kind).toBe('no-majority');
    const behind: VoterReply = { kind: 'behind', epoch: 0 };
    expect(
      afterResponses([1, promised], [2, { ...behind, epoch: -1 }], [3, silent]).phase.kind,
    ).toBe('no-majority');
  });

  it('finishes immediately if a voter knows the decision or a later epoch', () => {
    expect(afterResponses([3, { kind: 'decided', entry: older }]).phase).toEqual({
      kind: 'decided',
      entry: older,
    });
    expect(afterResponses([3, { kind: 'behind', epoch: 1 }]).phase).toEqual({
      kind: 'overtaken',
      epoch: 1,
      by: idOf(3),
    });
  });

  it('reports the state of each voter', () => {
    const proposal = afterResponses([1, rejected(9)], [2, silent]);
    expect(explainVoters(proposal)).toEqual([
      { nodeId: idOf(1), responds: true, state: 'answers' },
      { nodeId: idOf(2), responds: false, state: 'down 14s' },
      { nodeId: idOf(3), responds: false, state: 'no answer' },
    ]);
  });
});
