import type { Reply } from '../reply.js';
import type { Draft } from './draft.js';

/** A command as the client sent it. The name comes first. */
export type Args = readonly Uint8Array[];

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
  /** The command as a pure function. Scripts and the commands of transactions have none. */
  readonly apply?: (draft: Draft, args: Args) => Reply;
}
