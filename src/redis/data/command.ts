import { keyRefusal } from '../../core/size-refusals.js';
import { errorReply, type ErrorReply } from '../reply.js';
import type { Applied, KeyDraft } from './key-draft.js';

/** A command as the client sent it. The name comes first. */
export type Args = readonly Uint8Array[];

/** A command as a pure function. It may assume that the arity is valid, and returns steps if it can be long. */
export type Apply = (draft: KeyDraft, args: Args) => Applied;

/** A row of the command table. */
export interface CommandSpec {
  /** In lower case. */
  readonly name: string;
  /** The number of arguments with the name. A negative number is a minimum. */
  readonly arity: number;
  readonly group: 'string' | 'generic' | 'hash' | 'transactions' | 'scripting';
  /** The flags that COMMAND reports, such as `write` and `readonly`. */
  readonly flags: readonly string[];
  /** The positions of the first and last key, and the step. -1 is the last argument; 0, no key. */
  readonly keys: readonly [first: number, last: number, step: number];
  /** Scripts and the commands of transactions have none. */
  readonly apply: Apply | undefined;
  readonly isWrite: boolean;
}

export function hasValidArity({ arity }: Pick<CommandSpec, 'arity'>, args: Args): boolean {
  return arity < 0 ? args.length >= -arity : args.length === arity;
}

export function arityError(name: string): ErrorReply {
  return errorReply(`ERR wrong number of arguments for '${name}' command`);
}

/** Returns the keys of a command that can exist. The others read as missing. */
export function keysOf({ keys: [first, last, step] }: CommandSpec, args: Args): Uint8Array[] {
  const keys: Uint8Array[] = [];
  const end = last < 0 ? args.length - 1 : last;
  for (let at = first; at > 0 && at <= end; at += step)
    if (isValidKey(args[at]!)) keys.push(args[at]!);
  return keys;
}

export function isValidKey(key: Uint8Array): boolean {
  return keyRefusal(key) === undefined;
}
