import { describe, expect, it, onTestFinished } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { Draft } from '../../../src/node/serial/paxos/draft.js';
import { LockSet, type Lock } from '../../../src/node/serial/transactions/locks.js';
import { RoleChooser } from '../../../src/node/serial/transactions/roles.js';
import { StepRouter } from '../../../src/node/serial/transactions/step-router.js';
import type { Shape } from '../../../src/sim/bank/payers.js';
import { utf8Decode } from '../../../src/stdx/bytes.js';
import { caughtInBank } from '../../support/sim/bank-hunt.js';
import { both, inMethod, type Hunt } from '../../support/sim/find-violation.js';

function withoutLocks(isIgnored: (lock: Lock, holder: object) => boolean): Hunt['plant'] {
  return inMethod(
    LockSet.prototype,
    'add',
    (add) =>
      function (this: LockSet<object>, holder, locks) {
        add.call(
          this,
          holder,
          locks.filter((lock) => !isIgnored(lock, holder as object)),
        );
      },
  );
}

/** A loan stores its appends in order, which would hide a missing wait. */
const withoutLoans = inMethod(
  RoleChooser.prototype,
  'rolesOf',
  (rolesOf) =>
    function (this: RoleChooser, call) {
      return rolesOf.call(this, call, false);
    },
);

/** Every third `resolve` of the outbox fails, so that later appends overtake it. */
const lostResolves = inMethod(StepRouter.prototype, 'run', (run) => {
  let resolves = 0;
  return function (this: StepRouter, task, step) {
    const isOfOutbox = step.kind === 'resolve' && utf8Decode(task.partition) === 'outbox';
    return isOfOutbox && task.isForwarded !== true && resolves++ % 3 === 0
      ? Promise.reject(new KvError('KV_UNAVAILABLE', 'planted'))
      : run.call(this, task, step);
  };
});

const loansLoseReceipts = inMethod(
  Draft.prototype,
  'resolve',
  (resolve) =>
    function (this: Draft, intent, outcome) {
      const intents = outcome?.intents.map(({ changes, ...name }) => ({
        ...name,
        changes: changes && { ...changes, receipts: [] },
      }));
      resolve.call(this, intent, outcome && intents && { ...outcome, intents });
    },
);

describe('the bank catches it when', () => {
  it.each<[string, Shape, Hunt['plant'], RegExp]>([
    [
      'a loan locks nothing',
      'sale',
      withoutLocks((_, holder) => 'loanIds' in holder && holder.loanIds !== undefined),
      /add up|has returned/,
    ],
    ['a borrowed anchor loses its receipts', 'order', loansLoseReceipts, /2 times/],
    [
      'a shared lock holds up no writer',
      'flag',
      withoutLocks(({ mode, to }) => mode === 'read' && to === undefined),
      /"flag".* fails on/,
    ],
    [
      'a range is not locked',
      'hold',
      withoutLocks(({ mode, to }) => mode === 'read' && to !== undefined),
      /"fewer".* fails on/,
    ],
  ])('%s', async (_, ...[shape, plant, message]) => {
    expect(await caughtInBank(shape, { plant })).toMatch(message);
  });

  it('a scan does not wait for appends', async () => {
    onTestFinished(both(withoutLoans, lostResolves)());
    const plant = withoutLocks(({ mode }) => mode === 'append');
    expect(await caughtInBank('order', { plant })).toMatch(/consumer has missed/);
  });
});
