import { describe, expect, it } from 'vitest';
import {
  afterCommit,
  assertAcceptorAdvances,
  ballotAt,
  higherOf,
  highestBallot,
  isAbove,
  isSame,
  justAbove,
  predecessorOf,
  quorumStateOf,
  voteToCatchUp,
  type IsQuorum,
} from '../../../../src/core/serial/paxos-rules.js';
import type { AcceptorState, Proposal, Vote } from '../../../../src/core/serial/serial-messages.js';
import type { Version } from '../../../../src/core/version/version.js';
import { Prng } from '../../../../src/stdx/prng.js';

const REPLICAS = [0, 1, 2];
const BALLOTS = 30;
/** The time between two ballots, which leaves room for the versions of amendments. */
const GAP_MS = 100;
const isQuorum: IsQuorum = (passes) => REPLICAS.filter(passes).length >= 2;

const RULES = {
  quorumStateOf,
  predecessorOf,
  voteToCatchUp,
  /** The decisions that a replica has once it has committed an amendment. */
  heldWith: (amendment: number, amended: number): readonly number[] => [amendment, amended],
};

type States = Parameters<typeof quorumStateOf>[0];

interface Replica {
  state: AcceptorState;
  promised: Version;
  /** Decisions are named by the time of their version. */
  readonly committed: Set<number>;
}

/** Runs rival ballots and amendments over a network that drops and reorders messages. */
class Race {
  failure: string | undefined;
  readonly #rules: typeof RULES;
  readonly #random: Prng;
  readonly #replicas = REPLICAS.map((): Replica => ({
    state: { head: undefined, open: undefined },
    promised: ballotAt(0),
    committed: new Set([0]),
  }));
  readonly #messages: (() => void)[] = [];
  readonly #proposals = new Map<number, Proposal>();
  /** Each proposal or amendment with its predecessors, the latest first. */
  readonly #chains = new Map<number, readonly number[]>([[0, [0]]]);
  readonly #decided = new Set<number>();

  constructor(seed: number, rules: typeof RULES) {
    this.#rules = rules;
    this.#random = Prng.named(`${seed}`);
    for (let nth = 1; nth <= BALLOTS; nth++) {
      this.#prepare(ballotAt(nth * GAP_MS));
      while (this.#messages.length > 0 && this.#random.nextFloat() < 0.92) {
        const [deliver] = this.#messages.splice(this.#random.nextU32() % this.#messages.length, 1);
        if (this.#random.nextFloat() < 0.85) deliver?.();
      }
    }
  }

  #chainOf(ms: number): readonly number[] {
    return this.#chains.get(ms) ?? expect.fail('unknown version');
  }

  #broadcast(ballot: Version, handle: (replica: Replica, at: number) => void): void {
    for (const [at, replica] of this.#replicas.entries())
      this.#messages.push(() => {
        if (!isAbove(highestBallot(replica.state, replica.promised), ballot)) handle(replica, at);
      });
  }

  #prepare(ballot: Version): void {
    const states: States[number][] = REPLICAS.map(() => undefined);
    this.#broadcast(ballot, (replica, at) => {
      replica.promised = ballot;
      states[at] = { watermarkMs: 0, ...replica.state };
      if (states.filter(Boolean).length !== 2) return;
      const found = this.#rules.quorumStateOf(states, isQuorum);
      const { isDecided, version = ballotAt(0), after } = found;
      this.#proposals.set(ballot.ms, { version: ballot, after, receipts: [], records: [] });
      this.#chains.set(ballot.ms, [ballot.ms, ...this.#chainOf(version.ms)]);
      const proposal = this.#proposals.get((isDecided ? ballot : version).ms);
      this.#accept(ballot, proposal ?? expect.fail('unknown proposal'), [...states]);
    });
  }

  #accept(ballot: Version, proposal: Proposal, states: States): void {
    const { version, after = ballotAt(0) } = proposal;
    let votes = 0;
    this.#broadcast(ballot, (replica) => {
      const before = this.#rules.predecessorOf(replica.state, proposal);
      if (before === 'lacks') {
        this.#messages.push(() => this.#commit(replica, this.#rules.voteToCatchUp(states, after)));
        return;
      }
      if (before !== undefined)
        this.#commit(replica, {
          ballot: higherOf(after, replica.state.head?.ballot),
          version: after,
        });
      replica.state = { head: replica.state.head, open: { ballot, proposal } };
      if (++votes !== 2) return;
      for (const earlier of this.#chainOf(version.ms).slice(1))
        if (!isQuorum((at) => this.#replicas[at]!.committed.has(earlier)))
          this.failure = `no quorum holds ${earlier}`;
      if (!this.#decided.has(version.ms) && this.#random.nextFloat() < 0.6) this.#amend(version);
      this.#decide({ ballot, version });
    });
  }

  /** The amendment's version may be above the next few ballots. */
  #amend(amended: Version): void {
    const aheadMs = GAP_MS * (this.#random.nextU32() % 4) + amended.ms / GAP_MS;
    const vote = { ballot: justAbove(amended), version: ballotAt(amended.ms + 1 + aheadMs) };
    this.#chains.set(vote.version.ms, [vote.version.ms, ...this.#chainOf(amended.ms)]);
    let votes = 0;
    this.#broadcast(vote.ballot, (replica) => {
      if (!isSame(replica.state.open?.ballot, amended)) return;
      this.#commit(replica, vote);
      if (++votes === 2) this.#decide(vote);
    });
  }

  #decide(vote: Vote): void {
    const { ms } = vote.version;
    for (const other of this.#decided)
      if (!this.#chainOf(ms).includes(other) && !this.#chainOf(other).includes(ms))
        this.failure = `the chain forks at ${other} and ${ms}`;
    this.#decided.add(ms);
    for (const replica of this.#replicas) this.#messages.push(() => this.#commit(replica, vote));
  }

  #commit(replica: Replica, vote: Vote): void {
    const next = afterCommit(replica.state, vote);
    if (next === undefined) return;
    assertAcceptorAdvances(replica.state, next);
    replica.state = next;
    const [ms = 0, before = 0] = this.#chainOf(vote.version.ms);
    for (const held of this.#proposals.has(ms) ? [ms] : this.#rules.heldWith(ms, before))
      replica.committed.add(held);
  }
}

function failures(rules: typeof RULES): readonly string[] {
  return Array.from({ length: 1_000 }, (_, seed) => new Race(seed, rules).failure ?? []).flat();
}

/** Puts an amendment where its version is, instead of where its ballot is. */
function byVersion({ head, open }: AcceptorState): AcceptorState {
  return { head: head && { ...head, ballot: higherOf(head.ballot, head.version) }, open };
}

describe('the rules of Paxos', () => {
  it('decide one chain, and commit each decision on a quorum before the next', () => {
    expect(failures(RULES)).toEqual([]);
  });

  it.each<[string, Partial<typeof RULES>]>([
    [
      '`after`',
      { quorumStateOf: (...given) => ({ ...quorumStateOf(...given), after: undefined }) },
    ],
    ['an amendment to hold the decision that it amends', { heldWith: (own) => [own] }],
    [
      'an amendment to rank by its ballot among votes',
      {
        quorumStateOf: (states) =>
          quorumStateOf(
            states.map((one) => one && { ...one, ...byVersion(one) }),
            isQuorum,
          ),
      },
    ],
    [
      'an amendment to rank by its ballot among predecessors',
      { predecessorOf: (state, proposal) => predecessorOf(byVersion(state), proposal) },
    ],
    [
      'an amendment to keep its ballot when it is fetched',
      { voteToCatchUp: (_, version) => ({ ballot: version, version }) },
    ],
  ])('need %s', (_, mistake) => {
    expect(failures({ ...RULES, ...mistake })).not.toEqual([]);
  });
});
