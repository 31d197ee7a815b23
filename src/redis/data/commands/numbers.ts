import { isCounter } from '../../../core/transaction.js';
import { utf8Encode } from '../../../stdx/bytes.js';
import { errorReply, type ErrorReply, type Reply } from '../../reply.js';
import type { Args } from '../command.js';
import { DEFAULT_EXPIRY, type KeyDraft } from '../key-draft.js';
import { isHash } from '../stored-value.js';
import { integerOf, NOT_AN_INTEGER, WRONG_TYPE, wordOf } from './arguments.js';
import { decimalOf, decimalSum } from './decimal.js';

export const OVERFLOW = errorReply('ERR increment or decrement would overflow');
export const NOT_A_FLOAT = errorReply('ERR value is not a valid float');
export const NOT_FINITE = errorReply('ERR increment would produce NaN or Infinity');

/** Returns what an INCR, DECR, INCRBY or DECRBY adds. */
export function amountOf(args: Args): bigint | ErrorReply {
  const amount = args[2] === undefined ? 1n : integerOf(args[2]);
  if (amount === undefined) return NOT_AN_INTEGER;
  if (wordOf(args[0]!).startsWith('incr')) return amount;
  return isCounter(-amount) ? -amount : errorReply('ERR decrement would overflow');
}

/** INCR, DECR, INCRBY and DECRBY. */
export function increment(draft: KeyDraft, args: Args): Reply {
  const amount = amountOf(args);
  if (typeof amount !== 'bigint') return amount;
  const entry = draft.get(args[1]!);
  if (entry !== undefined && isHash(entry.stored)) return WRONG_TYPE;
  const before = entry === undefined ? 0n : integerOf(entry.stored);
  if (before === undefined) return NOT_AN_INTEGER;
  const sum = before + amount;
  if (!isCounter(sum)) return OVERFLOW;
  draft.set(args[1]!, { stored: utf8Encode(`${sum}`), expiry: entry?.expiry ?? DEFAULT_EXPIRY });
  return sum;
}

export function incrbyfloat(draft: KeyDraft, args: Args): Reply {
  const entry = draft.get(args[1]!);
  if (entry !== undefined && isHash(entry.stored)) return WRONG_TYPE;
  const before = entry === undefined ? 0n : decimalOf(entry.stored);
  const amount = decimalOf(args[2]!);
  if (before === undefined || amount === undefined) return NOT_A_FLOAT;
  const stored = decimalSum(before, amount);
  if (stored === undefined) return NOT_FINITE;
  draft.set(args[1]!, { stored, expiry: entry?.expiry ?? DEFAULT_EXPIRY });
  return stored;
}
