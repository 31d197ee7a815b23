import { Payers, type Shape } from '../../../src/sim/bank/payers.js';
import { both, expectCaught, inMethod, type Hunt } from './find-violation.js';

/** No seed is one with an unfinished upgrade. */
const SEEDS = [1, 2, 3, 5, 7, 9, 10, 11];
const CALM = { mode: 'bank', nodes: 3, clients: 4, minutes: 0.2, faults: 'none' } as const;

/** Makes most transfers have one shape, so that a hunt needs no lucky seed. */
function focusOn(shape: Shape): Hunt['plant'] {
  return both(
    inMethod(
      Payers.prototype,
      'trade',
      (trade) =>
        function (this: Payers, ...[caller, , other]) {
          return trade.call(this, caller, shape, other);
        },
    ),
    inMethod(
      Payers.prototype,
      'transfer',
      () =>
        function (this: Payers, caller) {
          return this.trade(caller, shape, caller);
        },
    ),
  );
}

/** Expects the bank to catch a bug, by default as `books-differ`. Returns the messages of the violations. */
export async function caughtInBank(
  shape: Shape,
  hunt: Pick<Hunt, 'plant'> & Partial<Hunt>,
): Promise<string> {
  const takeOut = focusOn(shape)();
  const found = expectCaught({ rule: 'books-differ', seeds: SEEDS, ...CALM, ...hunt });
  const { violations } = await found.finally(takeOut);
  return violations.map(({ message }) => message).join('\n');
}
