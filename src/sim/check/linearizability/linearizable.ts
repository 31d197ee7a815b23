import type { Violation } from '../../workload/history.js';
import { describeOperation } from '../describe-operation.js';
import { describeRead } from '../describe-read.js';
import type { KeyHistory } from '../key-history.js';
import { linearize } from './linearize.js';
import { isEligible, registerHistory, type RegisterHistory } from './register-history.js';
import { registerModel } from './register-model.js';

/** Limit on model steps per key. A long valid history needs a few per operation. */
const STEPS_MAX = 200_000;

/** The result for one key. */
export type LinearizableCheck =
  | { readonly kind: 'not-eligible' }
  | {
      readonly kind: 'checked';
      /** Number of operations checked. */
      readonly operations: number;
      /** False if the search hit the step limit. */
      readonly decided: boolean;
      readonly violation: Violation | undefined;
    };

/**
 * Checks that the strong operations on a key with one writer at a time behave like a register
 * (`not-linearizable`).
 */
export function checkLinearizable(key: KeyHistory): LinearizableCheck {
  if (!isEligible(key)) return { kind: 'not-eligible' };
  const history = registerHistory(key);
  const verdict = linearize(registerModel(history.contents), history, STEPS_MAX);
  return {
    kind: 'checked',
    operations: history.calls.length,
    decided: verdict.kind !== 'undecided',
    violation:
      verdict.kind === 'not-linearizable' ? notLinearizable(key, history, verdict) : undefined,
  };
}

function notLinearizable(
  { key, reads }: KeyHistory,
  { calls }: RegisterHistory,
  verdict: { readonly stuck: number; readonly before: readonly number[] },
): Violation {
  const stuck = calls[verdict.stuck]!.source;
  const before = verdict.before.map((call) => calls[call]!.source);
  const read = reads.find(({ operation }) => operation === stuck);
  const what = read === undefined ? describeOperation(stuck) : describeRead(read);
  const after = before.length === 0 ? '' : ` after ${before.map(describeOperation).join(', ')}`;
  return {
    rule: 'not-linearizable',
    message: `${what}: no order of the operations on ${key} explains that${after}`,
    key,
    operations: [...before, stuck].map(({ id }) => id),
    atMs: stuck.end?.ms ?? stuck.startMs,
  };
}
