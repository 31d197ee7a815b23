import { describe, expect, it } from 'vitest';
import { NO_CUT_OFFS } from '../../../../src/core/repair/cut-offs.js';
import {
  afterCommit,
  ballotAt,
  higherOf,
  highestBallot,
  isAbove,
  predecessorOf,
  quorumStateOf,
  type IsQuorum,
} from '../../../../src/core/serial/paxos-rules.js';
import type {
  AcceptorState,
  Proposal,
  Receipt,
} from '../../../../src/core/serial/serial-messages.js';
import type { TransactionWrite } from '../../../../src/core/transaction.js';
import type { Version } from '../../../../src/core/version/version.js';
import type { Write } from '../../../../src/node/serial/paxos/commands.js';
import { DEFAULT_SETTINGS } from '../../../../src/core/settings.js';
import { Draft } from '../../../../src/node/serial/paxos/draft.js';
import { Registers } from '../../../../src/node/serial/paxos/registers.js';
import { encodeId, hashOf } from '../../../../src/node/serial/receipts/receipts.js';
import { SERIAL_LIMITS } from '../../../../src/node/serial/serial-limits.js';
import { utf8Encode } from '../../../../src/stdx/bytes.js';
import { Prng } from '../../../../src/stdx/prng.js';

const EMPTY: AcceptorState = { head: undefined, open: undefined };
const REPLICAS = [0, 1, 2];
const isQuorum: IsQuorum = (passes) => REPLICAS.filter(passes).length >= 2;

/** Runs rival ballots over a network that drops and reorders messages. Returns what went wrong. */
function race(seed: number, quorumState: typeof quorumStateOf): string | undefined {
  const random = Prng.named(`${seed}`);
  const nodes = REPLICAS.map(() => ({
    state: EMPTY,
    promised: ballotAt(0),
    committed: new Set([0]),
  }));
  const messages: (() => void)[] = [];
  const proposals = new Map<number, { readonly proposal: Proposal; readonly parent: number }>();
  const successors = new Map<number, number>();
  let failure: string | undefined;
  const broadcast = (
    ballot: Version,
    handle: (node: (typeof nodes)[number], at: number) => void,
  ): void => {
    for (const [at, node] of nodes.entries())
      messages.push(() => {
        if (!isAbove(highestBallot(node.state, node.promised), ballot)) handle(node, at);
      });
  };
  const commit = (node: (typeof nodes)[number], ballot: Version, version: Version): void => {
    const next = afterCommit(node.state, { ballot, version });
    if (next !== undefined) node.committed.add(version.ms);
    node.state = next ?? node.state;
  };
  const accept = (ballot: Version, { ms }: Version): void => {
    const { proposal, parent } = proposals.get(ms) ?? expect.fail('unknown proposal');
    let votes = 0;
    broadcast(ballot, (node) => {
      const before = predecessorOf(node.state, proposal);
      if (before === 'lacks') {
        messages.push(() => {
          commit(node, ballotAt(parent), ballotAt(parent));
        });
        return;
      }
      if (before !== undefined)
        commit(node, higherOf(before.version, node.state.head?.ballot), before.version);
      node.state = { head: node.state.head, open: { ballot, proposal } };
      if (++votes !== 2) return;
      if ((successors.get(parent) ?? ms) !== ms) failure = `two decisions follow ${parent}`;
      if (!isQuorum((at) => nodes[at]!.committed.has(parent)))
        failure = `no quorum holds ${parent}`;
      successors.set(parent, ms);
      for (const other of nodes)
        messages.push(() => {
          commit(other, ballot, proposal.version);
        });
    });
  };
  for (let ms = 1; ms <= 30; ms++) {
    const ballot = ballotAt(ms);
    const states: Parameters<typeof quorumStateOf>[0][number][] = REPLICAS.map(() => undefined);
    broadcast(ballot, (node, at) => {
      node.promised = ballot;
      states[at] = { watermarkMs: 0, ...node.state };
      if (states.filter(Boolean).length !== 2) return;
      const { isDecided, version = ballotAt(0), after } = quorumState(states, isQuorum);
      proposals.set(ms, {
        proposal: { version: ballot, after, receipts: [], records: [] },
        parent: version.ms,
      });
      accept(ballot, isDecided ? ballot : version);
    });
    while (messages.length > 0 && random.nextFloat() < 0.9) {
      const [deliver] = messages.splice(random.nextU32() % messages.length, 1);
      if (random.nextFloat() < 0.85) deliver?.();
    }
  }
  return failure;
}

describe('the rules of Paxos', () => {
  const failures = (quorumState: typeof quorumStateOf): readonly string[] =>
    Array.from({ length: 500 }, (_, seed) => race(seed, quorumState) ?? []).flat();

  it('decide one chain, and commit each decision on a quorum before the next', () => {
    expect(failures(quorumStateOf)).toEqual([]);
  });

  it('need `after`', () => {
    expect(failures((...given) => ({ ...quorumStateOf(...given), after: undefined }))).not.toEqual(
      [],
    );
  });

  it('keep a promise after its register is evicted', () => {
    const registers = new Registers();
    const partition = utf8Encode('k');
    const first = registers.of({ namespace: 0, token: 0, partition });
    first.promised = ballotAt(9);
    for (let namespace = 1; namespace <= SERIAL_LIMITS.registers; namespace++)
      registers.of({ namespace, token: 0, partition });
    expect(registers.of(first.address)).not.toBe(first);
    expect(registers.of(first.address).promised).toEqual(ballotAt(9));
  });
});

describe('a draft', () => {
  const [a, b] = [utf8Encode('{k}a'), utf8Encode('{k}b')];
  const add = (key: Uint8Array, amount = 1n): TransactionWrite => ({
    kind: 'add',
    key,
    amount,
    ttlMs: undefined,
  });

  function draftAt(nowMs: number, receipts: readonly Receipt[] = []): Draft {
    const states = [
      {
        kind: 'state',
        head: undefined,
        open: undefined,
        watermarkMs: 0,
        copies: [],
        receipts,
      } as const,
    ];
    return new Draft({
      purged: NO_CUT_OFFS,
      address: { namespace: 1, token: 1, partition: a },
      settings: DEFAULT_SETTINGS,
      defaultTtlMs: 100,
      keys: [],
      states,
      quorumState: quorumStateOf(states, isQuorum),
      nowMs,
      expiry: { earliestMs: () => nowMs, latestMs: () => nowMs },
    });
  }

  let calls = 0;

  function write(id: string, ...writes: readonly TransactionWrite[]): Write {
    const transaction = { conditions: [], writes };
    return {
      kind: 'write',
      id: encodeId(id),
      hash: hashOf(transaction),
      firstVersion: { ...ballotAt(SERIAL_LIMITS.userIdMs), logical: calls++ },
      isRetry: false,
      isFunction: false,
      turn: undefined,
      ...transaction,
    };
  }

  it('writes nothing of a transaction that overflows', () => {
    const draft = draftAt(1);
    draft.run(write('1', add(a, 2n ** 63n - 1n)), ballotAt(1));
    expect(draft.run(write('2', add(b), add(a)), ballotAt(2))).toMatchObject({
      error: { code: 'KV_COUNTER_OVERFLOW' },
    });
    expect(draft.records().map(({ key }) => key)).toEqual([a]);
  });

  it('caps an expiry that would not fit a record', () => {
    const draft = draftAt(1);
    draft.run(write('1', { kind: 'put', key: a, value: b, ttlMs: 2 ** 48 - 1 }), ballotAt(9));
    expect(draft.recordOf(a)?.expiresAtMs).toBe(2 ** 48 - 1);
  });

  it("keeps a counter's expiry", () => {
    const draft = draftAt(1);
    for (const ms of [1, 50]) draft.run(write(`${ms}`, add(a)), ballotAt(ms));
    expect(draft.recordOf(a)).toMatchObject({ expiresAtMs: 101, value: utf8Encode('2') });
  });

  it("repeats the result of a user's id for 24 hours, and refuses other content", () => {
    const first = draftAt(1);
    const effect = first.run(write('i', add(a)), ballotAt(1));
    const late = draftAt(SERIAL_LIMITS.userIdMs, first.receipts);
    expect(late.run(write('i', add(a)), ballotAt(2))).toEqual({ ...effect, isRepeat: true });
    expect(late.run(write('i', add(a, 2n)), ballotAt(3))).toMatchObject({
      error: { code: 'KV_ID_REUSED' },
    });
    expect(late.needsDecision).toBe(false);
    const expired = draftAt(SERIAL_LIMITS.userIdMs + 1, first.receipts);
    expect(expired.run(write('i', add(a, 2n)), ballotAt(4))).toMatchObject({
      isRepeat: false,
      sums: [2n],
    });
  });
});
