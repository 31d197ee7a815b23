import { describe, expect, it } from 'vitest';
import { Draft } from '../../../src/node/serial/paxos/draft.js';
import { LockSet, type Lock } from '../../../src/node/serial/transactions/locks.js';
import { RoleChooser } from '../../../src/node/serial/transactions/roles.js';
import type { Shape } from '../../../src/sim/bank/payers.js';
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
    [
      'a scan does not wait for appends',
      'order',
      both(
        withoutLocks(({ mode }) => mode === 'append'),
        withoutLoans,
      ),
      /consumer has missed/,
    ],
  ])('%s', async (_, ...[shape, plant, message]) => {
    expect(await caughtInBank(shape, { plant })).toMatch(message);
  });
});
