import { KvError } from '../../core/errors.js';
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

/** A change of one key. */
export type WriteInput = { readonly key: BytesLike } & (
  | ({ readonly kind: 'put'; readonly value: BytesLike } & Expiry)
  | { readonly kind: 'delete' }
  | { readonly kind: 'add'; readonly amount: number | bigint; readonly ttlMs?: number | undefined }
);

/** Conditions and writes on any keys of one namespace. */
export interface TransactionInput {
  readonly conditions?: readonly ConditionInput[] | undefined;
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
});
export const ADD_EXPIRY = { ttlMs: NUMBER };
export const PUT_EXPIRY = { ttlMs: NUMBER, expiresAtMs: EXPIRY };
const WRITE = byKind('a write', {
  put: objectWith('a write', { ...KEYED, value: BYTES }, PUT_EXPIRY),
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

function conditionOf(input: ConditionInput): Condition {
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
  return { kind: 'put', key, value: bytesOf('value', input.value), ttlMs, expiresAtMs };
}

function integerOf(name: string, given: number | bigint): bigint {
  INTEGER(name, given);
  if (isCounter(BigInt(given))) return BigInt(given);
  throw new KvError('KV_COUNTER_OVERFLOW', `the ${name} does not fit a signed 64-bit integer`);
}
