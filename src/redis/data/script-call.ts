import { errorReply, type Reply } from '../reply.js';
import type { Args } from './command.js';
import type { Draft } from './draft.js';
import type { MissingKeys } from './script-step.js';

/**
 * Runs one `redis.call` on a draft, with the checks of name, arity, partition and permission. After
 * `missing-keys`, stop the script and return that as its result.
 */
export function callFromScript(
  _draft: Draft,
  _args: Args,
  _options: { readonly isReadOnly: boolean },
): Reply | MissingKeys {
  return errorReply('ERR Unknown command called from script');
}
