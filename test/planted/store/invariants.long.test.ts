import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type * as AcceptorModule from '../../../src/core/paxos/acceptor.js';
import type * as RulesModule from '../../../src/core/serial/paxos-rules.js';
import { BallotGate } from '../../../src/node/serial/paxos/ballot-gate.js';
import type { SimOptions } from '../../../src/sim/run/sim-options.js';
import type * as BytesModule from '../../../src/stdx/bytes.js';
import { checkCopy } from '../../../src/store/background-store.js';
import { RecordIndexes } from '../../../src/store/indexes/record-indexes.js';
import { RecordLog } from '../../../src/store/log/record-log.js';
import type { RecordChange } from '../../../src/store/record-change.js';
import { inMethod, named, type Hunt } from '../../support/sim/find-violation.js';
import { brokenRules, runSeed } from '../../support/sim/run-seed.js';
import { dataKeyOf, mutation, StoreUnderTest, turn } from '../../support/store/store-harness.js';

type Mistake = 'a slice is a copy' | 'a vote clears the promise' | 'a commit keeps no ballot';

const planted = vi.hoisted((): { mistake: Mistake | undefined } => ({ mistake: undefined }));

vi.mock('../../../src/stdx/bytes.js', async (importOriginal) => {
  const original = await importOriginal<typeof BytesModule>();
  const copyBytes: typeof original.copyBytes = (bytes) =>
    planted.mistake === 'a slice is a copy' ? bytes.slice() : original.copyBytes(bytes);
  return { ...original, copyBytes };
});

vi.mock('../../../src/core/paxos/acceptor.js', async (importOriginal) => {
  const original = await importOriginal<typeof AcceptorModule>();
  const accept: typeof original.accept = (...args) => {
    const { state, reply } = original.accept(...args);
    const isPlanted = planted.mistake === 'a vote clears the promise';
    return { state: isPlanted ? { ...state, promised: undefined } : state, reply };
  };
  return { ...original, accept };
});

vi.mock('../../../src/core/serial/paxos-rules.js', async (importOriginal) => {
  const original = await importOriginal<typeof RulesModule>();
  const afterCommit: typeof original.afterCommit = (...args) => {
    const next = original.afterCommit(...args);
    if (next === undefined || planted.mistake !== 'a commit keeps no ballot') return next;
    return { ...next, head: { ...next.head, ballot: original.ballotAt(0) } };
  };
  return { ...original, afterCommit };
});

let listeners: ((reason: unknown, promise: Promise<unknown>) => void)[] = [];
let failures: string[] = [];

// Vitest would report the unhandled rejections as test failures.
beforeEach(() => {
  listeners = process.listeners('unhandledRejection');
  failures = [];
  process.removeAllListeners('unhandledRejection');
  process.on('unhandledRejection', (error) => failures.push(String(error)));
});

afterEach(() => {
  process.removeAllListeners('unhandledRejection');
  for (const listener of listeners) process.on('unhandledRejection', listener);
});

function whileDeriving(spoil: (change: RecordChange) => void): Hunt['plant'] {
  return inMethod(
    RecordIndexes.prototype,
    'derive',
    (derive) =>
      function (this: RecordIndexes, changes) {
        for (const change of changes) spoil(change);
        return derive.call(this, changes);
      },
  );
}

it.each([
  [
    'its index key is built in a slice of a Buffer',
    'a record is stored under a data key',
    named(planted, 'a slice is a copy'),
  ],
  [
    'the last byte of its key changes',
    'a tombstone is stored under the key that it deletes',
    whileDeriving(({ dataKey }) => dataKey.set([0], dataKey.length - 1)),
  ],
])('a tombstone does not reach the disk if %s', async (_, invariant, plant) => {
  const under = await StoreUnderTest.open();
  await under.apply({ ms: 1 });
  const sequence = under.store.sequence();
  const { record } = mutation({ ms: 5, tombstone: true });
  const repair = () =>
    under.store.applyRun([checkCopy({ dataKey: Buffer.from(dataKeyOf()), record })], {});
  const takeOut = plant();
  const outcomes = await Promise.race([repair(), turn()]).finally(takeOut);
  expect(failures).toEqual([`AssertionFailure: ${invariant}`]);
  expect(outcomes).toBeUndefined();

  await under.crash('kept');
  expect(under.store.sequence()).toBe(sequence);
  expect(await under.textOf()).toBe('v1');
  await repair();
  expect(await under.read()).toMatchObject({ record: { tombstone: true } });
});

const hastyLog = inMethod(
  RecordLog.prototype,
  'append',
  (append) =>
    async function (this: RecordLog, operations, placed) {
      const appending = append.call(this, operations, placed);
      if (!operations.some(({ kind }) => kind === 'put')) await appending;
    },
);

const SERIAL = { mode: 'serial' } as const;

it.each<readonly [string, RegExp, Hunt['plant'], Partial<SimOptions>]>([
  [
    'a value changes after it was verified',
    /a value matches its key and its checksum/,
    whileDeriving(({ after }) => after?.value.fill(0)),
    {},
  ],
  ['the index does not wait for the log', /a frame is durable before it reaches/, hastyLog, {}],
  [
    'a voter forgets its promise when it votes',
    /a promised ballot never falls/,
    named(planted, 'a vote clears the promise'),
    {},
  ],
  [
    'a commit forgets its ballot',
    /a committed ballot never falls|a vote never gives way to a lower ballot/,
    named(planted, 'a commit keeps no ballot'),
    SERIAL,
  ],
  [
    'a replica promises a ballot above its ceiling',
    /a restart cannot forget a promise/,
    inMethod(BallotGate.prototype, 'admit', () => (ballot) => {
      Object.assign(ballot, { ms: ballot.ms + 3_600_000 });
    }),
    SERIAL,
  ],
])('the simulator names the invariant when %s', async (...[, invariant, plant, options]) => {
  const takeOut = plant();
  const run = runSeed(1, { nodes: 3, minutes: 0.1, faults: 'none', ...options });
  expect(brokenRules(await run.finally(takeOut)).join('\n')).toMatch(invariant);
});
