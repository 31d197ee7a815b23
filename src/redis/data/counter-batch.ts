import { isCounter, type Transaction } from '../../core/transaction.js';
import { equalBytes } from '../../stdx/bytes.js';
import { amountOf, increment } from './commands/numbers.js';
import { DATA_LIMITS } from './data-limits.js';
import { ttlOf, type Job } from './job.js';

/** One `add` that has the effect of a whole batch. */
export interface Addition {
  readonly key: Uint8Array;
  readonly amount: bigint;
  readonly transaction: Transaction;
}

/**
 * Returns the `add` for a batch that only increments, gets and sets the time to live of one key. It
 * needs no read, so other listeners cannot make it fail. The increments must have one sign: then no
 * sum in between overflows unless the last does.
 *
 * A batch without increments qualifies only if it is contended, since its key may be no counter.
 */
export function additionOf(jobs: readonly Job[], isContended: boolean): Addition | undefined {
  const key = jobs[0]?.keys[0];
  if (key === undefined) return undefined;
  let amount: bigint | undefined;
  let ttlMs: number | undefined;
  for (const { commands, watched } of jobs) {
    if (watched !== undefined && watched.length > 0) return undefined;
    // The replies of an addition are derived in one time slice.
    if (commands.length > DATA_LIMITS.atOnce) return undefined;
    for (const command of commands) {
      if (!equalBytes(command.args[1]!, key)) return undefined;
      if (command.spec.apply === increment) {
        const one = amountOf(command.args);
        if (typeof one !== 'bigint' || one * (amount ?? 0n) < 0n) return undefined;
        amount = (amount ?? 0n) + one;
      } else if (command.spec.name !== 'get') {
        ttlMs = ttlOf(command);
        if (ttlMs === undefined) return undefined;
      }
    }
  }
  if (amount === undefined && (ttlMs === undefined || !isContended)) return undefined;
  amount ??= 0n;
  if (!isCounter(amount)) return undefined;
  // The sum does not show whether the key existed, and only an increment does not care.
  const mustExist = jobs[0]!.commands[0]?.spec.apply !== increment;
  const transaction: Transaction = {
    conditions: mustExist ? [{ kind: 'present', key }] : [],
    writes: [{ kind: 'add', key, amount, ttlMs, isStrict: true }],
  };
  return { key, amount, transaction };
}
