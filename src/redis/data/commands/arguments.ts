import { isCounter } from '../../../core/transaction.js';
import { byteText } from '../../../stdx/byte-text.js';
import { errorReply } from '../../reply.js';

export const SYNTAX_ERROR = errorReply('ERR syntax error');
export const NOT_AN_INTEGER = errorReply('ERR value is not an integer or out of range');
export const WRONG_TYPE = errorReply(
  'WRONGTYPE Operation against a key holding the wrong kind of value',
);

/** The length of -9223372036854775808, and more than that of any name or option. */
const SHORT_BYTES = 20;

/** Returns a name or option in lower case. A longer argument matches none. */
export function wordOf(arg: Uint8Array): string {
  return arg.length > SHORT_BYTES ? '' : byteText(arg).toLowerCase();
}

/** Parses a signed 64-bit integer as Redis does, which refuses `007`, `+5` and `-0`. */
export function integerOf(arg: Uint8Array): bigint | undefined {
  const text = arg.length > SHORT_BYTES ? '' : byteText(arg);
  if (!/^(?:0|-?[1-9]\d*)$/.test(text)) return undefined;
  const number = BigInt(text);
  return isCounter(number) ? number : undefined;
}
