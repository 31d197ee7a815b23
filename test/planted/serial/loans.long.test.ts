import { assert, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { Borrower } from '../../../src/node/serial/transactions/borrower.js';
import { LockTableDraft } from '../../../src/node/serial/transactions/lock-table-draft.js';
import { isIdLock } from '../../../src/node/serial/transactions/locks.js';
import { StepDraft } from '../../../src/node/serial/transactions/step-draft.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { marketplace, plus, WHERE } from '../../support/serial/busy-keys.js';
import { add, put, transact } from '../../support/serial/transaction-cluster.js';
import { inMethod } from '../../support/sim/find-violation.js';

type Stage = Awaited<ReturnType<typeof marketplace>>;

/** The next loan is granted at once, but its reply arrives only after the returned call. */
function delayLoan({ hooks }: Stage): () => void {
  const go = Promise.withResolvers<void>();
  hooks.intercept = (step, _partition, run) => {
    if (step.kind !== 'intend' || step.loanIds === undefined) return undefined;
    hooks.intercept = undefined;
    return run().then((held) => go.promise.then(() => held));
  };
  return go.resolve;
}

/** A waiter aborts a loan, and adds 100 to the merchant. A payment of 1 still has the loan. */
async function abortedLoan(): Promise<number> {
  const stage = await marketplace();
  const { cluster, kv } = stage;
  await stage.warmUp();
  const deliver = delayLoan(stage);
  const paying = stage.pay(kv);
  await stage.wait(20);
  await cluster.run(kv.add('merchant', 100, WHERE));
  deliver();
  await cluster.run(paying);
  return await stage.numberOf('merchant');
}

/** A call that adds 1 to another key of the merchant arrives while a loan is on its way. */
async function lateCall(): Promise<number> {
  const stage = await marketplace();
  const { cluster, kv } = stage;
  await stage.warmUp();
  await cluster.run(kv.put('{merchant}tips', '100', WHERE));
  const deliver = delayLoan(stage);
  const first = stage.pay(kv);
  await stage.wait(5);
  const late = kv.transact({ writes: [plus('{merchant}tips', 1), plus('fees', 1)] }, WHERE);
  await stage.wait(5);
  deliver();
  await cluster.run(Promise.all([first, late]));
  return await stage.numberOf('{merchant}tips');
}

/** A commit has applied, and its anchor is not resolved yet. Its copy is stale, and has the anchor as its decider. */
async function staleCopy(): Promise<string> {
  const stage = await marketplace();
  const { cluster, call, hooks } = stage;
  const anchor = cluster.keyWhere('n1', ([first]) => first === 'n2');
  for (let i = 0; i < 6; i++) await call(transact([add('fees', 1), add(`other-${i}`, 1)]));
  const { version: seen } = await cluster.run(stage.kv.get('fees', WHERE));
  assert(seen !== undefined);
  const request = transact(
    [put(anchor, 'x'), put('fees', '0')],
    [
      { kind: 'absent', key: utf8Encode(anchor) },
      { kind: 'version', key: utf8Encode('fees'), version: seen },
    ],
    { isOptimistic: true, version: { ...seen, writerLo: 7 } },
  );
  hooks.intercept = (step) => {
    if (step.kind !== 'resolve') return undefined;
    hooks.intercept = undefined;
    return Promise.reject(new KvError('KV_UNAVAILABLE', 'lost'));
  };
  expect(await call(request)).toMatchObject({ kind: 'written' });
  const copy = await call({ ...request, isRetry: true } as typeof request, 'n2');
  return copy instanceof KvError ? copy.code : copy.kind;
}

const everlastingLoans = inMethod(StepDraft.prototype, 'isOver', () => () => false);

const coversEverybody = inMethod(Borrower.prototype, 'isCovered', () => () => true);

const unlockedIds = inMethod(
  LockTableDraft.prototype,
  'blockerOf',
  (right) =>
    function (this: LockTableDraft, locks) {
      return locks.every(isIdLock) ? undefined : right.call(this, locks);
    },
);

it.each([
  ['an aborted loan is used', abortedLoan, everlastingLoans, 101, 100],
  ['a loan serves a call whose keys it has not locked', lateCall, coversEverybody, 101, 1],
  [
    'a stale commit ignores the lock of its id',
    staleCopy,
    unlockedIds,
    'written',
    'KV_CONDITION_FAILED',
  ],
] as const)('the result is wrong when %s', async (...[, story, plant, right, wrong]) => {
  expect(await story()).toBe(right);
  const takeOut = plant();
  expect(await story().finally(takeOut)).toBe(wrong);
});
