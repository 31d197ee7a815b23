import { badUsage, KvError } from '../../core/errors.js';
import { byKey, rangeOfFilter, type KeyRange } from '../../core/range-condition.js';
import { checkedFilter } from '../../core/scan/scan-filter.js';
import {
  COMPARISONS,
  isCounter,
  type Comparison,
  type Condition,
  type Transaction,
  type TransactionWrite,
} from '../../core/transaction.js';
import type { Version } from '../../core/version/version.js';
import { VERSION, versionOf } from '../versions.js';
import {
  arrayOf,
  byKind,
  BYTES,
  bytesOf,
  check,
  checkOptions,
  EXPIRY,
  NUMBER,
  objectWith,
  anyObject,
  oneOf,
  TEXT,
  type BytesLike,
} from './arguments.js';

/** A test of one key. If the key has no value, only `absent` holds. */
export type ConditionInput = { readonly key: BytesLike } & (
  | { readonly kind: 'absent' | 'present' }
  | { readonly kind: 'version'; readonly version: Version | string }
  | { readonly kind: 'value'; readonly value: BytesLike }
  | { readonly kind: 'number'; readonly comparison: Comparison; readonly operand: number | bigint }
);

/** Holds if a scan of one hash tag with these filters would return exactly `entries`. */
export interface RangeConditionInput {
  readonly kind: 'range';
  readonly prefix?: BytesLike | undefined;
  readonly tag?: BytesLike | undefined;
  readonly from?: BytesLike | undefined;
  readonly to?: BytesLike | undefined;
  /** What the scan returned, in any order. With none, the range must be empty. */
  readonly entries: readonly { readonly key: BytesLike; readonly version: Version | string }[];
}

/** When the value of a put expires. */
export interface Expiry {
  /** Time to live, in ms from now. If unset, the namespace's setting applies. */
  readonly ttlMs?: number | undefined;
  /**
   * Instead of `ttlMs`: the exact expiry, in ms since the Unix epoch. A time that has passed only
   * removes the old value. `never` overrides the namespace's default TTL.
   */
  readonly expiresAtMs?: number | 'never' | undefined;
}

/** A change of one key. For `append`, `key` is a prefix with a hash tag, and the commit adds a suffix. */
export type WriteInput = { readonly key: BytesLike } & (
  | ({ readonly kind: 'put'; readonly value: BytesLike } & Expiry)
  | ({ readonly kind: 'append'; readonly value: BytesLike } & Expiry)
  | { readonly kind: 'delete' }
  | { readonly kind: 'add'; readonly amount: number | bigint; readonly ttlMs?: number | undefined }
);

/** Conditions and writes on any keys of one namespace. */
export interface TransactionInput {
  readonly conditions?: readonly (ConditionInput | RangeConditionInput)[] | undefined;
  readonly writes?: readonly WriteInput[] | undefined;
}

/** Conditions on the key of a put or delete, in a `serial` namespace. */
export interface ConditionOptions {
  /** Write only if the key has no value. */
  readonly ifAbsent?: boolean | undefined;
  /** Write only if the key has a value with this version. Passing `undefined` is an error. */
  readonly ifVersion?: Version | string | undefined;
  /** Write only if the key has exactly this value. Passing `undefined` is an error. */
  readonly ifValue?: BytesLike | undefined;
}

const INTEGER = check(
  'a safe integer or a bigint',
  (given) => typeof given === 'bigint' || Number.isSafeInteger(given),
);
const KEYED = { kind: TEXT, key: BYTES };
const CONDITION = byKind('a condition', {
  absent: objectWith('a condition', KEYED),
  present: objectWith('a condition', KEYED),
  version: objectWith('a condition', { ...KEYED, version: VERSION }),
  value: objectWith('a condition', { ...KEYED, value: BYTES }),
  number: objectWith('a condition', {
    ...KEYED,
    comparison: oneOf(...COMPARISONS),
    operand: INTEGER,
  }),
  range: objectWith(
    'a condition',
    { kind: TEXT, entries: arrayOf(anyObject('an entry of a scan')) },
    { prefix: BYTES, tag: BYTES, from: BYTES, to: BYTES },
  ),
});
export const ADD_EXPIRY = { ttlMs: NUMBER };
export const PUT_EXPIRY = { ttlMs: NUMBER, expiresAtMs: EXPIRY };
const WRITE = byKind('a write', {
  put: objectWith('a write', { ...KEYED, value: BYTES }, PUT_EXPIRY),
  append: objectWith('a write', { ...KEYED, value: BYTES }, PUT_EXPIRY),
  delete: objectWith('a write', KEYED),
  add: objectWith('a write', { ...KEYED, amount: INTEGER }, ADD_EXPIRY),
});
const PARTS = { conditions: arrayOf(CONDITION), writes: arrayOf(WRITE) };

/** Validates and copies a transaction. @throws TypeError naming the field */
export function transactionOf(input: TransactionInput): Transaction {
  checkOptions(input, PARTS);
  return {
    conditions: (input.conditions ?? []).map(conditionOf),
    writes: (input.writes ?? []).map(writeOf),
  };
}

/**
 * Returns the conditions in the options of a put or delete. A read of a missing key yields an
 * undefined version and value, which must not turn into an unconditional write.
 * @throws TypeError naming the option
 */
export function conditionsIn(key: Uint8Array, options: ConditionOptions): readonly Condition[] {
  const conditions: Condition[] = [];
  if (options.ifAbsent === true) conditions.push({ kind: 'absent', key });
  if ('ifVersion' in options)
    conditions.push({ kind: 'version', key, version: versionOf('ifVersion', options.ifVersion) });
  if ('ifValue' in options)
    conditions.push({ kind: 'value', key, value: bytesOf('ifValue', options.ifValue) });
  return conditions;
}

/** Returns the range that the filters of a scan select. @throws KvError KV_USAGE without a hash tag */
export function rangeOf(filters: Omit<RangeConditionInput, 'kind' | 'entries'>): KeyRange {
  const filter = checkedFilter({
    prefix: bytesOf('prefix', filters.prefix ?? ''),
    tag: bytesOf('tag', filters.tag ?? ''),
    from: bytesOf('from', filters.from ?? ''),
    to: bytesOf('to', filters.to ?? ''),
    newerThanMs: undefined,
    olderThanMs: undefined,
  });
  if (filter.tag.length > 0) return rangeOfFilter(filter);
  throw badUsage('a range in a transaction needs a hash tag: use a prefix such as {bob}:holds:');
}

function conditionOf(input: ConditionInput | RangeConditionInput): Condition {
  if (input.kind === 'range') {
    const keys = input.entries.map(({ key, version }, at) => ({
      key: bytesOf(`entries[${at}].key`, key),
      version: versionOf(`entries[${at}].version`, version),
    }));
    return { kind: 'range', ...rangeOf(input), keys: keys.sort(byKey) };
  }
  const key = bytesOf('key', input.key);
  switch (input.kind) {
    case 'absent':
    case 'present':
      return { kind: input.kind, key };
    case 'version':
      return { kind: 'version', key, version: versionOf('version', input.version) };
    case 'value':
      return { kind: 'value', key, value: bytesOf('value', input.value) };
    case 'number': {
      const { comparison, operand } = input;
      return { kind: 'number', key, comparison, operand: integerOf('operand', operand) };
    }
  }
}

/** Copies a write whose expiry has been checked. @throws TypeError naming the field */
export function writeOf(input: WriteInput): TransactionWrite {
  const key = bytesOf('key', input.key);
  if (input.kind === 'delete') return { kind: 'delete', key };
  const ttlMs = input.ttlMs ?? undefined;
  if (input.kind === 'add')
    return { kind: 'add', key, amount: integerOf('amount', input.amount), ttlMs };
  const expiresAtMs = input.expiresAtMs ?? undefined;
  return { kind: input.kind, key, value: bytesOf('value', input.value), ttlMs, expiresAtMs };
}

function integerOf(name: string, given: number | bigint): bigint {
  INTEGER(name, given);
  if (isCounter(BigInt(given))) return BigInt(given);
  throw new KvError('KV_COUNTER_OVERFLOW', `the ${name} does not fit a signed 64-bit integer`);
}
