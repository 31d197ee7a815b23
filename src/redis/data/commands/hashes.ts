import { KvError } from '../../../core/errors.js';
import { isCounter } from '../../../core/transaction.js';
import { byteText } from '../../../stdx/byte-text.js';
import { utf8Encode } from '../../../stdx/bytes.js';
import { formatSize } from '../../../stdx/size.js';
import { allSteps, type Steps } from '../../../stdx/steps.js';
import { compileGlob, type Glob } from '../../glob.js';
import { errorReply, isErrorReply, OK, type ErrorReply, type Reply } from '../../reply.js';
import { arityError, type Apply, type Args } from '../command.js';
import { DATA_LIMITS } from '../data-limits.js';
import { failureReply } from '../failure-reply.js';
import { DEFAULT_EXPIRY, type Applied, type KeyDraft } from '../key-draft.js';
import {
  EMPTY_HASH,
  fieldCountOf,
  isHash,
  itemsOf,
  valuesOf,
  withFields,
} from '../stored-value.js';
import { integerOf, NOT_AN_INTEGER, SYNTAX_ERROR, WRONG_TYPE, wordOf } from './arguments.js';
import { decimalOf, decimalSum } from './decimal.js';
import { NOT_A_FLOAT, NOT_FINITE, OVERFLOW } from './numbers.js';

const LAST_CURSOR = utf8Encode('0');

/** Runs `use` on the hash of a command's key. A missing key is an empty hash. */
function onHash(draft: KeyDraft, args: Args, use: (hash: Uint8Array) => Applied): Applied {
  const entry = draft.get(args[1]!);
  if (entry === undefined) return use(EMPTY_HASH);
  return isHash(entry.stored) ? use(entry.stored) : WRONG_TYPE;
}

function reading(read: (hash: Uint8Array, args: Args) => Applied): Apply {
  return (draft, args) => onHash(draft, args, (hash) => read(hash, args));
}

function valueOf(hash: Uint8Array, args: Args): Uint8Array | undefined {
  return allSteps(valuesOf(hash, [args[2]!]))[0] ?? undefined;
}

function withField(hash: Uint8Array, args: Args, value: Uint8Array): Uint8Array {
  return allSteps(withFields(hash, [args[2]!], [value])).hash;
}

/** Writes a hash and keeps its expiry. Removing the last field deletes the key. */
function store(draft: KeyDraft, key: Uint8Array, stored: Uint8Array): ErrorReply | undefined {
  if (stored.length > DATA_LIMITS.hashBytes) {
    const message = `a hash can have at most ${formatSize(DATA_LIMITS.hashBytes)}, and this one would have ${stored.length} bytes; spread its fields over several keys`;
    return failureReply(new KvError('KV_VALUE_TOO_LARGE', message));
  }
  const expiry = draft.get(key)?.expiry ?? DEFAULT_EXPIRY;
  draft.set(key, stored.length === EMPTY_HASH.length ? undefined : { stored, expiry });
  return undefined;
}

export const hget = reading((hash, args) => valueOf(hash, args) ?? null);
export const hexists = reading((hash, args) => (valueOf(hash, args) === undefined ? 0 : 1));
export const hstrlen = reading((hash, args) => valueOf(hash, args)?.length ?? 0);
export const hmget = reading((hash, args) => valuesOf(hash, args.slice(2)));
export const hlen = reading(fieldCountOf);
export const hgetall = reading((hash) => ({ kind: 'map', items: itemsOf(hash) }));
export const hkeys = reading((hash) => itemsOf(hash).filter((_, at) => at % 2 === 0));
export const hvals = reading((hash) => itemsOf(hash).filter((_, at) => at % 2 === 1));

/** HSET and HMSET. */
export function hset(draft: KeyDraft, args: Args): Applied {
  const name = wordOf(args[0]!);
  if (args.length % 2 === 1) return arityError(name);
  return onHash(draft, args, function* (old): Steps<Reply> {
    const fields = args.filter((_, at) => at > 1 && at % 2 === 0);
    const values = args.filter((_, at) => at > 1 && at % 2 === 1);
    const { hash, missing } = yield* withFields(old, fields, values);
    return store(draft, args[1]!, hash) ?? (name === 'hmset' ? OK : missing);
  });
}

export function hsetnx(draft: KeyDraft, args: Args): Applied {
  return onHash(draft, args, (hash) => (valueOf(hash, args) === undefined ? hset(draft, args) : 0));
}

export function hdel(draft: KeyDraft, args: Args): Applied {
  return onHash(draft, args, function* (old): Steps<Reply> {
    const { hash, existing } = yield* withFields(old, args.slice(2), []);
    return existing === 0 ? 0 : (store(draft, args[1]!, hash) ?? existing);
  });
}

export function hincrby(draft: KeyDraft, args: Args): Applied {
  const amount = integerOf(args[3]!);
  if (amount === undefined) return NOT_AN_INTEGER;
  return onHash(draft, args, (old) => {
    const value = valueOf(old, args);
    const before = value === undefined ? 0n : integerOf(value);
    if (before === undefined) return errorReply('ERR hash value is not an integer');
    const sum = before + amount;
    if (!isCounter(sum)) return OVERFLOW;
    return store(draft, args[1]!, withField(old, args, utf8Encode(`${sum}`))) ?? sum;
  });
}

export function hincrbyfloat(draft: KeyDraft, args: Args): Applied {
  const amount = decimalOf(args[3]!);
  if (amount === undefined) return NOT_A_FLOAT;
  if (amount === 'infinite') return errorReply('ERR value is NaN or Infinity');
  return onHash(draft, args, (old) => {
    const value = valueOf(old, args);
    const before = value === undefined ? 0n : decimalOf(value);
    if (before === undefined) return errorReply('ERR hash value is not a float');
    const sum = decimalSum(before, amount);
    if (sum === undefined) return NOT_FINITE;
    return store(draft, args[1]!, withField(old, args, sum)) ?? sum;
  });
}

/** Returns the whole hash in one page, as Redis does for a small one. */
export function hscan(draft: KeyDraft, args: Args): Applied {
  const cursor = /^\s*(?:\+|-(?=0+$))?0*(\d{1,20})$/.exec(byteText(args[2]!.subarray(0, 64)))?.[1];
  if (cursor === undefined || args[2]!.length > 64 || BigInt(cursor) >= 1n << 64n)
    return errorReply('ERR invalid cursor');
  return onHash(draft, args, (hash) => {
    if (hash === EMPTY_HASH) return [LAST_CURSOR, []];
    const options = scanOptionsOf(args);
    if (isErrorReply(options)) return options;
    const items = itemsOf(hash);
    const page: Uint8Array[] = [];
    for (let at = 0; at < items.length; at += 2) {
      if (options.glob?.matches(items[at]!) === false) continue;
      page.push(items[at]!);
      if (options.hasValues) page.push(items[at + 1]!);
    }
    return [LAST_CURSOR, page];
  });
}

function scanOptionsOf(
  args: Args,
): { readonly glob: Glob | undefined; readonly hasValues: boolean } | ErrorReply {
  let pattern: Uint8Array | undefined;
  let hasValues = true;
  for (let at = 3; at < args.length; at++) {
    const word = wordOf(args[at]!);
    if (word === 'noscores') return errorReply('ERR NOSCORES option can only be used in ZSCAN');
    if (word === 'novalues') {
      hasValues = false;
      continue;
    }
    const next = args[++at];
    if (next === undefined || (word !== 'match' && word !== 'count')) return SYNTAX_ERROR;
    if (word === 'match') pattern = next;
    const count = word === 'count' ? integerOf(next) : 1n;
    if (count === undefined) return NOT_AN_INTEGER;
    if (count < 1n) return SYNTAX_ERROR;
  }
  const glob = pattern && compileGlob(pattern);
  return isErrorReply(glob) ? glob : { glob, hasValues };
}
