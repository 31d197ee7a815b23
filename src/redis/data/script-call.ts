import { byteText } from '../../stdx/byte-text.js';
import { utf8Encode } from '../../stdx/bytes.js';
import { missingCommandAdvice } from '../missing-commands.js';
import { errorReply, limitReply, type Reply } from '../reply.js';
import { DATA_COMMANDS } from './command-table.js';
import { hasValidArity, keysOf, type Args } from './command.js';
import { wordOf } from './commands/arguments.js';
import { failureReply } from './failure-reply.js';
import type { KeyDraft } from './key-draft.js';
import type { MissingKeys } from './prepared-script.js';
import { replyBytes, replySizeRefusal } from './run-job.js';

const WRONG_ARITY = errorReply('ERR Wrong number of args calling command from script');

/**
 * Runs one `redis.call` on a draft, with the checks of name and arity. After
 * `missing-keys`, stop the script and return that as its result.
 */
export function callFromScript(
  draft: KeyDraft,
  args: Args,
  { isReadOnly }: { readonly isReadOnly: boolean },
): Reply | MissingKeys {
  const name = args[0] === undefined ? '' : wordOf(args[0]);
  const spec = DATA_COMMANDS.get(name);
  if (spec === undefined) return keylessReply(name, args, draft.basis.nowMs);
  if (!hasValidArity(spec, args)) return WRONG_ARITY;
  if (spec.apply === undefined) return errorReply('ERR This command is not allowed from script');
  const { entries } = draft.basis;
  if (spec.isWrite && isReadOnly)
    return errorReply('ERR Write commands are not allowed from read-only scripts.');
  const missing = keysOf(spec, args).filter((key) => !entries.has(byteText(key)));
  if (missing.length > 0) return { kind: 'missing-keys', keys: missing };
  const reply = draft.run(spec.apply, args);
  // A read can name one value many times, and Lua gets a copy of each.
  const refusal = replySizeRefusal(replyBytes(reply));
  return refusal === undefined ? reply : failureReply(refusal);
}

/** TIME is the cluster's, so that scripts on all listeners agree on it. */
function keylessReply(name: string, args: Args, nowMs: number): Reply {
  if (name === 'echo') return args.length === 2 ? args[1]! : WRONG_ARITY;
  // Lock libraries publish when they release a lock. The message reaches nobody.
  if (name === 'publish' || name === 'spublish') return args.length === 3 ? 0 : WRONG_ARITY;
  if (name === 'ping')
    return args.length > 2 ? WRONG_ARITY : (args[1] ?? { kind: 'status', text: 'PONG' });
  if (name !== 'time') {
    const which = `'${name.replaceAll(/[^!-~]/g, '?')}' ${missingCommandAdvice(name)}`;
    return limitReply(`ERR Unknown command called from script: ${which.trimEnd()}`);
  }
  if (args.length > 1) return WRONG_ARITY;
  return [Math.floor(nowMs / 1000), (nowMs % 1000) * 1000].map((part) => utf8Encode(`${part}`));
}
