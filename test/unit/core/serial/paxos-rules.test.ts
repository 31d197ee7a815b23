import { describe, expect, it } from 'vitest';
import { NO_CUT_OFFS } from '../../../../src/core/repair/cut-offs.js';
import { ballotAt, quorumStateOf } from '../../../../src/core/serial/paxos-rules.js';
import type { Receipt } from '../../../../src/core/serial/serial-messages.js';
import type { TransactionWrite } from '../../../../src/core/transaction.js';
import type { Write } from '../../../../src/node/serial/paxos/commands.js';
import { DEFAULT_SETTINGS } from '../../../../src/core/settings.js';
import { Draft } from '../../../../src/node/serial/paxos/draft.js';
import { Registers } from '../../../../src/node/serial/paxos/registers.js';
import { encodeId, hashOf } from '../../../../src/node/serial/receipts/receipts.js';
import { SERIAL_LIMITS } from '../../../../src/node/serial/serial-limits.js';
import { utf8Encode } from '../../../../src/stdx/bytes.js';

describe('the registers', () => {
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
      quorumState: quorumStateOf(states, () => true),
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
    const late = draftAt(SERIAL_LIMITS.userIdMs, first.receipts.stored);
    expect(late.run(write('i', add(a)), ballotAt(2))).toEqual({ ...effect, isRepeat: true });
    expect(late.run(write('i', add(a, 2n)), ballotAt(3))).toMatchObject({
      error: { code: 'KV_ID_REUSED' },
    });
    expect(late.needsDecision).toBe(false);
    const expired = draftAt(SERIAL_LIMITS.userIdMs + 1, first.receipts.stored);
    expect(expired.run(write('i', add(a, 2n)), ballotAt(4))).toMatchObject({
      isRepeat: false,
      sums: [2n],
    });
  });
});
