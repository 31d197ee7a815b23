import type { ErrorReply, Reply } from '../reply.js';
import type { Args } from './command.js';
import type { Change, KeyDraftBasis } from './key-draft.js';

/** Keys that a script uses and that were not read. */
export interface MissingKeys {
  readonly kind: 'missing-keys';
  readonly keys: readonly Uint8Array[];
}

/** A script that was stopped has an error reply and no changes. */
export type ScriptResult =
  | { readonly kind: 'done'; readonly reply: Reply; readonly changes: readonly Change[] }
  | MissingKeys;

/**
 * Runs a script once. It is called again after `missing-keys` and after a conflict, so it must have
 * no effect but its result. It always resolves, and in bounded time.
 */
export type PreparedScript = (basis: KeyDraftBasis) => Promise<ScriptResult>;

/** Looks up the script of an EVAL, EVALSHA, EVAL_RO or EVALSHA_RO whose key count is valid. */
export type PrepareScript = (args: Args, connection: object) => PreparedScript | ErrorReply;
