import { isCounter } from '../../../core/transaction.js';
import { utf8Decode } from '../../../stdx/bytes.js';
import { errorReply, isErrorReply, type ErrorReply, type Reply } from '../../reply.js';
import type { Apply, Args } from '../command.js';
import { NEVER, type KeyDraft, type Entry, type Expiry } from '../key-draft.js';
import { integerOf, NOT_AN_INTEGER, wordOf } from './arguments.js';

/** How a time is given, by the name of the option of SET. */
export type TimeUnit = 'ex' | 'px' | 'exat' | 'pxat';

/** A record stores its expiry as 48 bits of milliseconds. */
const LAST_MS = 2 ** 48 - 1;
/** A time to live above this ends at the last time. The margin covers any date until 2109. */
const TTL_MAX_MS = LAST_MS - 2 ** 42;
/** Stands for the present in the check for overflow, so that parsing needs no clock. */
const RECENT_MS = 1_700_000_000_000n;
const PAST: Expiry = { kind: 'at', atMs: 0 };
const QUOTED_BYTES_MAX = 1024;

/** Parses the time of a command. Only the EXPIRE family accepts one below 1. */
export function expiryOf(
  args: Args,
  { time, unit }: { readonly time: Uint8Array; readonly unit: TimeUnit },
  accepts: 'positive' | 'any',
): Expiry | ErrorReply {
  const number = integerOf(time);
  if (number === undefined) return NOT_AN_INTEGER;
  const ms = unit === 'ex' || unit === 'exat' ? number * 1000n : number;
  const isRelative = unit === 'ex' || unit === 'px';
  const overflows = !isCounter(ms) || (isRelative && !isCounter(ms + RECENT_MS));
  if (overflows || (accepts === 'positive' && ms <= 0n))
    return errorReply(`ERR invalid expire time in '${wordOf(args[0]!)}' command`);
  if (ms <= 0n) return PAST;
  if (isRelative && ms <= TTL_MAX_MS) return { kind: 'after', ttlMs: Number(ms) };
  return { kind: 'at', atMs: isRelative ? LAST_MS : Math.min(Number(ms), LAST_MS) };
}

/** Writes an entry with a new expiry. One in the past deletes the key. */
export function setExpiring(draft: KeyDraft, key: Uint8Array, entry: Entry): void {
  const { expiry } = entry;
  if (expiry.kind !== 'at' || expiry.atMs > draft.basis.nowMs) draft.set(key, entry);
  else if (!draft.isMissing(key)) draft.set(key, undefined);
}

/** EXPIRE, PEXPIRE, EXPIREAT and PEXPIREAT. */
export function expire(unit: TimeUnit): Apply {
  return (draft, args) => {
    const options = expireOptionsOf(args);
    if (isErrorReply(options)) return options;
    const expiry = expiryOf(args, { time: args[2]!, unit }, 'any');
    if (isErrorReply(expiry)) return expiry;
    const entry = draft.get(args[1]!);
    if (entry === undefined) return 0;
    const oldMs = draft.endOf(entry.expiry) ?? Infinity;
    const newMs = draft.endOf(expiry) ?? Infinity;
    if (options.has(oldMs === Infinity ? 'xx' : 'nx')) return 0;
    if ((options.has('gt') && newMs <= oldMs) || (options.has('lt') && newMs >= oldMs)) return 0;
    setExpiring(draft, args[1]!, { stored: entry.stored, expiry });
    return 1;
  };
}

function expireOptionsOf(args: Args): ReadonlySet<string> | ErrorReply {
  const options = new Set<string>();
  for (const arg of args.slice(3)) {
    const word = wordOf(arg);
    if (!['nx', 'xx', 'gt', 'lt'].includes(word)) {
      const quoted = utf8Decode(arg.subarray(0, QUOTED_BYTES_MAX));
      return errorReply(`ERR Unsupported option ${quoted.replace(/[\r\n]/g, ' ')}`);
    }
    options.add(word);
  }
  if (options.has('nx') && options.size > 1)
    return errorReply('ERR NX and XX, GT or LT options at the same time are not compatible');
  if (options.has('gt') && options.has('lt'))
    return errorReply('ERR GT and LT options at the same time are not compatible');
  return options;
}

export function persist(draft: KeyDraft, args: Args): Reply {
  const entry = draft.get(args[1]!);
  if (entry === undefined || draft.endOf(entry.expiry) === undefined) return 0;
  draft.set(args[1]!, { stored: entry.stored, expiry: NEVER });
  return 1;
}

/** TTL, PTTL, EXPIRETIME and PEXPIRETIME. */
export function readExpiry(unit: TimeUnit): Apply {
  return (draft, args) => {
    const entry = draft.get(args[1]!);
    if (entry === undefined) return -2;
    const endMs = draft.endOf(entry.expiry);
    if (endMs === undefined) return -1;
    const ms = unit === 'ex' || unit === 'px' ? Math.max(0, endMs - draft.basis.nowMs) : endMs;
    return unit === 'ex' || unit === 'exat' ? Math.round(ms / 1000) : ms;
  };
}
