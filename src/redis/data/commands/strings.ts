import { KvError } from '../../../core/errors.js';
import { equalBytes } from '../../../stdx/bytes.js';
import { formatSize } from '../../../stdx/size.js';
import { errorReply, isErrorReply, OK, type ErrorReply, type Reply } from '../../reply.js';
import { arityError, type Args } from '../command.js';
import { DATA_LIMITS } from '../data-limits.js';
import { failureReply } from '../failure-reply.js';
import {
  DEFAULT_EXPIRY,
  NEW_CONTENT,
  type KeyDraft,
  type Entry,
  type Expiry,
} from '../key-draft.js';
import { storeString, stringIn } from '../stored-value.js';
import { integerOf, NOT_AN_INTEGER, SYNTAX_ERROR, WRONG_TYPE, wordOf } from './arguments.js';
import { expiryOf, persist, setExpiring, type TimeUnit } from './expiry.js';

const EMPTY = new Uint8Array(0);
/** Redis has its own error for a string above this length. */
const REDIS_STRING_BYTES = 512 * 1024 * 1024;

/** The options of SET and GETEX. */
interface Options {
  condition?: 'nx' | 'xx' | 'ifeq';
  comparison?: Uint8Array;
  returnsOld?: boolean;
  lifetime?: TimeUnit | 'keepttl' | 'persist';
  time?: Uint8Array;
}

/** A parsed SET, SETEX or PSETEX. */
interface Assignment extends Readonly<Options> {
  readonly value: Uint8Array;
  readonly expiry: Expiry;
}

/** Returns the reply of GET for a stored value. */
export function stringReply(stored: Uint8Array | undefined): Uint8Array | ErrorReply | null {
  return stored === undefined ? null : (stringIn(stored) ?? WRONG_TYPE);
}

export function get(draft: KeyDraft, args: Args): Uint8Array | ErrorReply | null {
  return stringReply(draft.get(args[1]!)?.stored);
}

/** SET, SETEX and PSETEX. */
export function set(draft: KeyDraft, args: Args): Reply {
  const assignment = assignmentOf(args);
  if (isErrorReply(assignment)) return assignment;
  const { condition, comparison, returnsOld = false, lifetime, value, expiry } = assignment;
  const isBlind = condition === undefined && !returnsOld && lifetime !== 'keepttl';
  const entry = isBlind ? undefined : draft.get(args[1]!);
  const old = returnsOld || comparison !== undefined ? stringReply(entry?.stored) : null;
  if (isErrorReply(old)) return old;
  const holds =
    comparison === undefined
      ? condition !== (entry === undefined ? 'xx' : 'nx')
      : old !== null && equalBytes(old, comparison);
  const kept = lifetime === 'keepttl' ? entry?.expiry : undefined;
  const next = { stored: storeString(value), expiry: kept ?? expiry, originMs: NEW_CONTENT };
  if (holds) setExpiring(draft, args[1]!, next);
  if (returnsOld) return old;
  return holds ? OK : null;
}

/** Returns what a SET, SETEX or PSETEX writes, or its error. Undefined if that depends on the key. */
export function unconditionalEntryOf(args: Args): Entry | ErrorReply | undefined {
  const assignment = assignmentOf(args);
  if (isErrorReply(assignment)) return assignment;
  const { condition, returnsOld, lifetime, value, expiry } = assignment;
  if (condition !== undefined || returnsOld === true || lifetime === 'keepttl') return undefined;
  return { stored: storeString(value), expiry };
}

function assignmentOf(args: Args): Assignment | ErrorReply {
  if (args.length === 3) return { value: args[2]!, expiry: DEFAULT_EXPIRY };
  const name = wordOf(args[0]!);
  const options: Options | undefined =
    name === 'set'
      ? optionsOf(args, 'set')
      : { lifetime: name === 'setex' ? 'ex' : 'px', time: args[2]! };
  if (options === undefined) return SYNTAX_ERROR;
  const expiry = expiryIn(options, args) ?? DEFAULT_EXPIRY;
  if (isErrorReply(expiry)) return expiry;
  return { value: args[name === 'set' ? 2 : 3]!, expiry, ...options };
}

/** Returns undefined for a syntax error. Every option but IFEQ may be repeated. */
function optionsOf(args: Args, command: 'set' | 'getex'): Options | undefined {
  const options: Options = {};
  const isSet = command === 'set';
  for (let at = isSet ? 3 : 2; at < args.length; at++) {
    const word = wordOf(args[at]!);
    const next = args[at + 1];
    const { condition, lifetime = word } = options;
    if (isSet && word === 'get') options.returnsOld = true;
    else if (isSet && (word === 'nx' || word === 'xx') && (condition ?? word) === word)
      options.condition = word;
    else if (isSet && word === 'ifeq' && condition === undefined && next !== undefined) {
      options.condition = word;
      options.comparison = next;
      at++;
    } else if (lifetime !== word) return undefined;
    else if (word === (isSet ? 'keepttl' : 'persist')) options.lifetime = word;
    else if (isTimeUnit(word) && next !== undefined) {
      options.lifetime = word;
      options.time = next;
      at++;
    } else return undefined;
  }
  return options;
}

function isTimeUnit(word: string | undefined): word is TimeUnit {
  return word === 'ex' || word === 'px' || word === 'exat' || word === 'pxat';
}

function expiryIn({ lifetime, time }: Options, args: Args): Expiry | ErrorReply | undefined {
  if (time === undefined || !isTimeUnit(lifetime)) return undefined;
  return expiryOf(args, { time, unit: lifetime }, 'positive');
}

export function getex(draft: KeyDraft, args: Args): Reply {
  const options = optionsOf(args, 'getex');
  if (options === undefined) return SYNTAX_ERROR;
  const expiry = expiryIn(options, args);
  if (isErrorReply(expiry)) return expiry;
  const entry = draft.get(args[1]!);
  if (entry === undefined) return null;
  if (expiry !== undefined) setExpiring(draft, args[1]!, { stored: entry.stored, expiry });
  else if (options.lifetime === 'persist') persist(draft, args);
  return stringReply(entry.stored);
}

export function getset(draft: KeyDraft, args: Args): Reply {
  const old = get(draft, args);
  const stored = storeString(args[2]!);
  draft.set(args[1]!, { stored, expiry: DEFAULT_EXPIRY, originMs: NEW_CONTENT });
  return old;
}

export function getdel(draft: KeyDraft, args: Args): Reply {
  const old = get(draft, args);
  if (old !== null) draft.set(args[1]!, undefined);
  return old;
}

export function delifeq(draft: KeyDraft, args: Args): Reply {
  const old = get(draft, args);
  if (isErrorReply(old)) return old;
  if (old === null || !equalBytes(old, args[2]!)) return 0;
  draft.set(args[1]!, undefined);
  return 1;
}

export function mget(draft: KeyDraft, args: Args): Reply {
  // It takes a walk over all fields to recognize a hash, and a key may be named many times.
  const strings = new Map<Uint8Array, Uint8Array | null>();
  return args.slice(1).map((key) => {
    const stored = draft.get(key)?.stored;
    if (stored === undefined) return null;
    if (!strings.has(stored)) strings.set(stored, stringIn(stored) ?? null);
    return strings.get(stored) ?? null;
  });
}

export function mset(draft: KeyDraft, args: Args): Reply {
  if (args.length % 2 === 0) return arityError('mset');
  for (let at = 1; at < args.length; at += 2)
    draft.set(args[at]!, { stored: storeString(args[at + 1]!), expiry: DEFAULT_EXPIRY });
  return OK;
}

/** MSETNX and SETNX. */
export function msetnx(draft: KeyDraft, args: Args): Reply {
  if (args.length % 2 === 0) return arityError('msetnx');
  if (args.some((key, at) => at % 2 === 1 && draft.get(key) !== undefined)) return 0;
  mset(draft, args);
  return 1;
}

export function strlen(draft: KeyDraft, args: Args): Reply {
  const value = get(draft, args) ?? EMPTY;
  return isErrorReply(value) ? value : value.length;
}

/** GETRANGE and SUBSTR. */
export function getrange(draft: KeyDraft, args: Args): Reply {
  const start = integerOf(args[2]!);
  const end = integerOf(args[3]!);
  if (start === undefined || end === undefined) return NOT_AN_INTEGER;
  const value = get(draft, args) ?? EMPTY;
  if (isErrorReply(value)) return value;
  if (start < 0n && start > end) return EMPTY;
  const offsetOf = (index: bigint): number =>
    Math.max(0, Number(index) + (index < 0n ? value.length : 0));
  // A view would keep the whole value alive.
  return new Uint8Array(value.subarray(offsetOf(start), offsetOf(end) + 1));
}

export function append(draft: KeyDraft, args: Args): Reply {
  const old = get(draft, args) ?? EMPTY;
  return isErrorReply(old) ? old : overwrite(draft, args, { old, offset: old.length });
}

export function setrange(draft: KeyDraft, args: Args): Reply {
  const offset = integerOf(args[2]!);
  if (offset === undefined) return NOT_AN_INTEGER;
  if (offset < 0n) return errorReply('ERR offset is out of range');
  const old = get(draft, args) ?? EMPTY;
  if (isErrorReply(old)) return old;
  if (args[3]!.length === 0) return old.length;
  return overwrite(draft, args, { old, offset: Number(offset) });
}

/** Writes the last argument into a string, and returns the new length. */
function overwrite(
  draft: KeyDraft,
  args: Args,
  { old, offset }: { readonly old: Uint8Array; readonly offset: number },
): Reply {
  const part = args[args.length - 1]!;
  const length = Math.max(old.length, offset + part.length);
  if (length > REDIS_STRING_BYTES)
    return errorReply('ERR string exceeds maximum allowed size (proto-max-bulk-len)');
  if (length > DATA_LIMITS.transactionBytes) {
    const message = `the value would have ${length} bytes, and a write can have at most ${formatSize(DATA_LIMITS.transactionBytes)}`;
    return failureReply(new KvError('KV_VALUE_TOO_LARGE', message));
  }
  const value = new Uint8Array(length);
  value.set(old);
  value.set(part, offset);
  const expiry = draft.get(args[1]!)?.expiry ?? DEFAULT_EXPIRY;
  draft.set(args[1]!, { stored: storeString(value), expiry });
  return length;
}
