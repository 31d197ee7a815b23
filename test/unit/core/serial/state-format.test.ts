import { describe, expect, it } from 'vitest';
import { KvError } from '../../../../src/core/errors.js';
import { decodeLockTable, encodeLockTable } from '../../../../src/core/serial/lock-table.js';
import type {
  Proposal,
  Receipt,
  SerialReplyBody,
  SerialRequestBody,
} from '../../../../src/core/serial/serial-messages.js';
import {
  decodeHead,
  decodeOpen,
  decodeReceipt,
  encodeHead,
  encodeOpen,
  encodeReceipt,
  STATE_KIND,
  stateKey,
} from '../../../../src/core/serial/state-format.js';
import { encodeId, encodeResult, hashOf } from '../../../../src/node/serial/receipts/receipts.js';
import { BadFrame } from '../../../../src/rpc/wire/bad-frame.js';
import {
  decodeReplyBody,
  decodeRequestBody,
  encodeReplyBody,
  encodeRequestBody,
  maxReplyBodyBytes,
  maxRequestBodyBytes,
} from '../../../../src/rpc/wire/serial-message.js';
import { utf8Encode } from '../../../../src/stdx/bytes.js';

const key = utf8Encode('k');
const version = { ms: 2 ** 47 + 5, logical: 65_535, writerHi: 2 ** 32 - 1, writerLo: 7 };
const ballot = { ...version, writerLo: 8 };
const transaction = {
  conditions: [{ kind: 'absent', key }],
  writes: [{ kind: 'add', key, amount: -5n, ttlMs: 9 }],
} as const;
const receipt: Receipt = {
  id: encodeId('i'),
  version,
  hash: hashOf(transaction),
  untilMs: 3,
  result: encodeResult([-5n]),
};
const records = [{ key, value: utf8Encode('v') }];
const proposal: Proposal = { version, after: ballot, receipts: [receipt], records };
const run = { from: 1, to: 2 };

const holder = { attempt: version, age: ballot, holdMs: 204, coordinator: 'n1', decider: key };
const report = {
  sums: [{ rank: 1, sum: -5n }],
  refusal: { rank: 0, result: key },
  validUntilMs: 7,
};
const intents = [{ partition: key, version }];
const outcome = { attempt: ballot, version, isApplied: true, delayMs: 7, receipt, intents };
const writes = [true, false].map((hasTtl) => ({
  key,
  value: key,
  expiresAtMs: 8,
  hasTtl,
  originMs: 9,
}));
const appends = writes.map((one) => ({ ...one, isAppend: true }) as const);
const shared = { ranges: [{ from: key, to: key }], loanIds: [receipt.id], isShared: true };
const loans = [{ partition: key, version, changes: { records, receipts: [receipt] } }];
const entries = {
  intents: [
    { ...holder, version, id: receipt.id, reads: [key], writes, report },
    { ...holder, version, id: undefined, reads: [], writes: appends, report, ...shared },
  ],
  outcomes: [outcome, { ...outcome, delayMs: 0 }, { ...outcome, intents: loans }],
};
const lockTable = encodeLockTable(entries);
const call = {
  id: receipt.id,
  hash: receipt.hash,
  firstVersion: version,
  isRetry: true,
  isFunction: true,
};
const part = {
  ...transaction,
  ranks: [0, 3],
  reads: [key],
  keysOnly: true,
  call,
  claimedId: receipt.id,
  turn: version,
  fromMs: 5,
  passedMs: 4,
};
const snapshot = {
  nowMs: 1,
  defaultTtlMs: 2,
  entries: [{ found: true, value: key, version, expiresAtMs: 3 }],
};
const STEPS = [
  { kind: 'intend', ...holder, part, mayWound: true },
  {
    kind: 'intend',
    ...holder,
    part,
    mayWound: false,
    mayDecline: true,
    isShared: true,
    loanIds: [key],
  },
  {
    kind: 'decide',
    borrowed: [{ partition: key, part: { ...part, isOptimistic: true } }],
    attempt: version,
    age: ballot,
    part,
    report,
    intents,
    above: ballot,
    call,
    hasWrites: true,
    isAddition: false,
  },
  { kind: 'abort', attempt: version },
  { kind: 'resolve', attempt: version, version, outcome, above: ballot },
  { kind: 'forget', attempt: version },
  { kind: 'lockTable' },
  { kind: 'claim', id: receipt.id, anchor: key, mayFree: true },
] as const;
const STEP_RESULTS = [
  { kind: 'held', version, report, snapshot },
  { kind: 'held', version, report, snapshot, receipts: [receipt], isAmendable: true },
  { kind: 'ended', receipt, outcome, snapshot, acks: ['n1'], isAmendable: true },
  { kind: 'ended', receipt, outcome, snapshot, acks: ['n1'] },
  { kind: 'repeated', receipt, acks: ['n1'] },
  { kind: 'held', version, report, snapshot, receipts: [receipt] },
  { kind: 'declined', borrower: key },
  { kind: 'aborted', passedMs: 3 },
  { kind: 'lockTable', lockTable },
  { kind: 'claimed', anchor: key },
  { kind: 'done' },
] as const;

const REQUESTS: readonly SerialRequestBody[] = [
  { kind: 'inspect', keys: [key], wantsValues: true },
  { kind: 'prepare', ballot, keys: [key], ids: [receipt.id] },
  { kind: 'prepare', ballot, keys: [], ids: [receipt.id], onlyDeletes: true },
  { kind: 'accept', ballot, proposal },
  { kind: 'commit', ballot, version, proposal, isNeeded: true, isUnanimous: true },
  { kind: 'commit', ballot, version, proposal: undefined, isNeeded: false },
  { kind: 'decide', ballot, proposal },
  {
    kind: 'offer',
    ballot,
    proposal,
    basis: {
      vote: { ballot, version },
      isCommitted: true,
      watermarkMs: 1,
      keys: [key, key],
      versions: [version, undefined],
      ids: [receipt.id],
      idsUntilMs: 2,
      onlyDeletes: true,
    },
  },
  { kind: 'commits', commits: [{ partition: key, ballot, version }] },
  { kind: 'fetch', version },
  { kind: 'amend', version, step: { kind: 'forget', attempt: ballot } },
  {
    kind: 'accept',
    ballot,
    proposal: { ...proposal, lockTable },
    use: 'finish',
    isUnanimous: true,
  },
  ...STEPS.map((step) => ({ kind: 'step', step }) as const),
  { kind: 'list-open', runs: [run], fenceMs: 4, after: key },
  { kind: 'list-heads', run, after: undefined },
  { kind: 'list-receipts', run, after: key },
  { kind: 'adopt', entries: records },
  {
    kind: 'forward',
    request: {
      kind: 'transact',
      namespace: 'n',
      key,
      level: '',
      trace: false,
      version,
      id: 'i',
      isRetry: true,
      ...transaction,
    },
  },
];

const RESPONSES: readonly SerialReplyBody[] = [
  {
    kind: 'state',
    head: { ballot, version },
    open: { ballot, proposal },
    watermarkMs: 1,
    copies: [undefined, key, version],
    receipts: [receipt],
  },
  {
    kind: 'state',
    head: { ballot, version },
    lockTable,
    open: undefined,
    watermarkMs: 1,
    copies: [],
    receipts: [],
  },
  ...STEP_RESULTS.map((result) => ({ kind: 'stepped', result }) as const),
  { kind: 'rejected', ballot },
  { kind: 'accepted', sequence: 2 ** 40 },
  { kind: 'lacks' },
  { kind: 'done' },
  { kind: 'differs' },
  { kind: 'committed', missed: [0, 300] },
  { kind: 'decision', proposal },
  { kind: 'open', partitions: [key], lostBelowMs: 6 },
  { kind: 'entries', entries: records, until: key },
  { kind: 'result', result: new KvError('KV_WRITE_TIMEOUT', 'late', { outcome: 'unknown' }) },
];

describe('serial messages', () => {
  it.each(REQUESTS)('question $kind round-trips, and is rejected when truncated', (request) => {
    const bytes = encodeRequestBody(request).slice();
    expect(decodeRequestBody(bytes)).toEqual(request);
    expect(bytes.length).toBeLessThanOrEqual(maxRequestBodyBytes(request));
    for (let end = 0; end < bytes.length; end++)
      expect(() => decodeRequestBody(bytes.subarray(0, end))).toThrow(BadFrame);
  });

  it.each(RESPONSES)('answer $kind round-trips, and is rejected when truncated', (response) => {
    const bytes = encodeReplyBody(response).slice();
    expect(decodeReplyBody(bytes)).toEqual(response);
    expect(bytes.length).toBeLessThanOrEqual(maxReplyBodyBytes(response));
    for (let end = 0; end < bytes.length; end++)
      expect(() => decodeReplyBody(bytes.subarray(0, end))).toThrow(BadFrame);
  });

  it('carry a lock table that decodes to what was encoded', () => {
    expect(decodeLockTable(lockTable?.slice())).toEqual(entries);
  });

  it('append a range and its page', () => {
    const range = {
      gte: new Uint8Array(9),
      lt: new Uint8Array(12),
      prefix: key,
      wantsValues: true,
    };
    for (const plain of REQUESTS.filter(({ kind }) => kind === 'inspect' || kind === 'prepare')) {
      const before = encodeRequestBody(plain).slice();
      const request = { range, ...plain };
      const bytes = encodeRequestBody(request).slice();
      expect(decodeRequestBody(bytes)).toEqual(request);
      expect(bytes.subarray(0, before.length)).toEqual(before);
      expect(bytes.length).toBeLessThanOrEqual(maxRequestBodyBytes(request));
    }
    const live = { ...range, liveAtMs: 7, limit: 3, keys: [new Uint8Array(2_000)] };
    const lookUp = { kind: 'inspect', keys: [], wantsValues: false, range: live } as const;
    expect(decodeRequestBody(encodeRequestBody(lookUp).slice())).toEqual(lookUp);
    expect(encodeRequestBody(lookUp).length).toBeLessThanOrEqual(maxRequestBodyBytes(lookUp));
    const copies = [{ dataKey: range.gte, bytes: key, length: 70_000 }];
    for (const omitted of [undefined, version]) {
      const response = { page: { copies, until: range.lt, omitted }, ...RESPONSES[0]! };
      expect(decodeReplyBody(encodeReplyBody(response).slice())).toEqual(response);
      expect(encodeReplyBody(response).length).toBeLessThanOrEqual(maxReplyBodyBytes(response));
    }
  });

  it('carry more than the shared buffer holds', () => {
    const request = {
      kind: 'adopt',
      entries: [{ key, value: new Uint8Array(70_000).fill(1) }, ...records],
    } as const;
    expect(decodeRequestBody(encodeRequestBody(request))).toEqual(request);
  });
});

describe('stored Paxos state', () => {
  const stored = stateKey(
    STATE_KIND.receipt,
    { namespace: 1, token: 2, partition: key },
    receipt.id,
  );
  const head = { ballot, version, receipts: [receipt], written: [{ key, version }] };
  const cases = [
    ['head', head, encodeHead(stored, head), decodeHead],
    ['open proposal', { ballot, proposal }, encodeOpen(stored, { ballot, proposal }), decodeOpen],
    ['receipt', receipt, encodeReceipt(stored, receipt), decodeReceipt],
  ] as const;

  it.each(cases)('%s round-trips and reveals any damage', (...[, content, value, decode]) => {
    expect(decode(stored, value)).toEqual(content);
    expect(decode(stored.with(5, 9), value)).toBeUndefined();
    for (const [at, byte] of value.entries())
      expect(decode(stored, value.with(at, byte ^ 1))).toBeUndefined();
  });

  it('keeps its bytes across releases', () => {
    expect([stored, ...cases.map(([, , value]) => value)].map((bytes) => bytes.toHex()))
      .toMatchInlineSnapshot(`
      [
        "7002000000010000000200016b0169",
        "01800000000005ffffffffffff00000008800000000005ffffffffffff000000070001000000020169800000000005ffffffffffff0000000767bc016591d032df00000000000300000009000001000000022d350001000000016b800000000005ffffffffffff0000000740cae00d",
        "01800000000005ffffffffffff00000008800000000005ffffffffffff0000000701800000000005ffffffffffff000000080001000000020169800000000005ffffffffffff0000000767bc016591d032df00000000000300000009000001000000022d350001000000016b0000000176a8cd4787",
        "01800000000005ffffffffffff0000000767bc016591d032df00000000000300000009000001000000022d352d05e9f6",
      ]
    `);
  });
});
