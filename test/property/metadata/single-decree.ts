import type { MetadataEntry } from '../../../src/core/metadata/cluster-metadata.js';
import { accept, FRESH_ACCEPTOR, prepare } from '../../../src/core/paxos/acceptor.js';
import { propose, requestOf, step, type Proposal } from '../../../src/node/metadata/proposer.js';
import { Prng } from '../../../src/stdx/prng.js';

/** A proposer that occasionally forgets its ballots and reuses them. */
interface Bidder {
  readonly nodeId: string;
  round: number;
  proposal: Proposal | undefined;
}

interface Delivery {
  readonly bidder: Bidder;
  readonly voter: string;
  /** The proposal at the time the request was sent. */
  readonly sent: Proposal;
}

/**
 * Runs one epoch with `count` acceptors and random delivery order, and returns the values that
 * proposers saw decided. Decisions are not broadcast, so all proposers keep going. This is the
 * hardest case for choosing a value.
 */
export function decideOnce(seed: number, count: number, bidders: number): ReadonlySet<string> {
  const prng = new Prng(seed);
  const voters = Array.from({ length: count }, (_, i) => `voter${i}`);
  const acceptors = new Map(voters.map((voter) => [voter, FRESH_ACCEPTOR]));
  const crowd: Bidder[] = Array.from({ length: bidders }, (_, i) => ({
    nodeId: `bidder${i}`,
    round: 0,
    proposal: undefined,
  }));
  const decided = new Set<string>();
  const bag: Delivery[] = [];
  let entries = 0;

  const sendToAll = (bidder: Bidder, sent: Proposal): void => {
    for (const voter of prng.shuffle(voters)) bag.push({ bidder, voter, sent });
  };
  const bid = (bidder: Bidder): void => {
    bidder.round = prng.int(3) === 0 ? 1 : bidder.round + 1;
    const own: MetadataEntry = { epoch: 1, id: String(++entries), change: { kind: 'open' } };
    bidder.proposal = propose(voters, { round: bidder.round, nodeId: bidder.nodeId }, own);
    sendToAll(bidder, bidder.proposal);
  };
  const deliver = ({ bidder, voter, sent }: Delivery): void => {
    const request = requestOf(sent);
    const acceptor = acceptors.get(voter);
    if (acceptor === undefined) return;
    if (request?.kind !== 'prepare' && request?.kind !== 'accept') return;
    const { ballot } = request;
    const { state, reply } =
      request.kind === 'prepare'
        ? prepare(acceptor, ballot)
        : accept(acceptor, { ballot, entry: request.entry });
    acceptors.set(voter, state);
    // Drop one reply in four, and any reply to an earlier ballot.
    const { proposal } = bidder;
    if (prng.int(4) === 0 || proposal?.ballot !== sent.ballot) return;
    const next = step(proposal, voter, reply);
    bidder.proposal = next;
    if (next.phase === proposal.phase) return;
    if (next.phase.kind === 'accepting') sendToAll(bidder, next);
    if (next.phase.kind === 'outbid') bidder.round = next.phase.ballot.round;
    if (next.phase.kind === 'decided') decided.add(next.phase.entry.id);
  };

  for (let i = 0; i < 160; i++) {
    if (bag.length === 0 || prng.int(12) === 0) bid(crowd[prng.int(crowd.length)]!);
    const at = prng.int(3) > 0 ? Math.max(0, bag.length - 1 - prng.int(4)) : prng.int(bag.length);
    for (const delivery of bag.splice(at, 1)) deliver(delivery);
  }
  return decided;
}
