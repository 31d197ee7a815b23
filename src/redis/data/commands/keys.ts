import { equalBytes } from '../../../stdx/bytes.js';
import { errorReply, limitReply, OK, type Reply } from '../../reply.js';
import type { Args } from '../command.js';
import type { KeyDraft } from '../key-draft.js';
import { isHash } from '../stored-value.js';
import { SYNTAX_ERROR, wordOf } from './arguments.js';

const NO_SUCH_KEY = errorReply('ERR no such key');

/** DEL and UNLINK. */
export function del(draft: KeyDraft, args: Args): Reply {
  let count = 0;
  for (const key of args.slice(1)) {
    if (draft.get(key) === undefined) continue;
    draft.set(key, undefined);
    count++;
  }
  return count;
}

/** EXISTS and TOUCH. */
export function exists(draft: KeyDraft, args: Args): Reply {
  return args.slice(1).filter((key) => draft.get(key) !== undefined).length;
}

export function type(draft: KeyDraft, args: Args): Reply {
  const entry = draft.get(args[1]!);
  if (entry === undefined) return { kind: 'status', text: 'none' };
  return { kind: 'status', text: isHash(entry.stored) ? 'hash' : 'string' };
}

export function rename(draft: KeyDraft, args: Args): Reply {
  const entry = draft.get(args[1]!);
  if (entry === undefined) return NO_SUCH_KEY;
  if (equalBytes(args[1]!, args[2]!)) return OK;
  draft.set(args[1]!, undefined);
  draft.set(args[2]!, entry);
  return OK;
}

export function renamenx(draft: KeyDraft, args: Args): Reply {
  if (draft.get(args[1]!) === undefined) return NO_SUCH_KEY;
  if (draft.get(args[2]!) !== undefined) return 0;
  rename(draft, args);
  return 1;
}

export function copy(draft: KeyDraft, args: Args): Reply {
  const options = args.slice(3).map(wordOf);
  const at = options.findIndex((option) => option !== 'replace');
  if (options[at] === 'db' && at + 1 < options.length)
    return limitReply('ERR the DB option is not supported: copy within one database');
  if (at >= 0) return SYNTAX_ERROR;
  if (equalBytes(args[1]!, args[2]!))
    return errorReply('ERR source and destination objects are the same');
  const entry = draft.get(args[1]!);
  if (entry === undefined || (options.length === 0 && draft.get(args[2]!) !== undefined)) return 0;
  draft.set(args[2]!, entry);
  return 1;
}
