import { assert } from '../stdx/assert.js';
import { byteText } from '../stdx/byte-text.js';
import { equalBytes, utf8Decode, utf8Encode } from '../stdx/bytes.js';
import { formatSize } from '../stdx/size.js';
import { prefixRefusal } from './append.js';
import { badUsage, KvError } from './errors.js';
import { waitsForFinish } from './features.js';
import { quoteBytes } from './quote-bytes.js';
import {
  malformedRange,
  rangeRefusal,
  type LiveKey,
  type RangeCondition,
} from './range-condition.js';
import { partitionOf } from './ring/token.js';
import { keyRefusal, valueRefusal } from './size-refusals.js';
import { originOf } from './version/origin.js';
import type { Lifetime } from './version/time-to-live.js';
import { compareVersions, formatVersion, type Version } from './version/version.js';

/** The operators that compare a counter with a number. */
export const COMPARISONS = ['==', '!=', '<', '<=', '>', '>='] as const;
export type Comparison = (typeof COMPARISONS)[number];

export type Condition = KeyCondition | RangeCondition;

/** A test of one key. If the key is missing, deleted or expired, only `absent` can hold. */
export type KeyCondition = { readonly key: Uint8Array } &
  /**
   * `absent` with `tombstone` also requires that nothing has written the key since a snapshot
   * reported that tombstone, or none.
   */
  (
    | { readonly kind: 'absent'; readonly tombstone?: Version | 'none' | undefined }
    | { readonly kind: 'present' }
    /** With `originUntilMs`, it also holds for a later version whose origin is not after that time. */
    | { readonly kind: 'version'; readonly version: Version; readonly originUntilMs?: number }
    | { readonly kind: 'value'; readonly value: Uint8Array }
    | { readonly kind: 'number'; readonly comparison: Comparison; readonly operand: bigint }
  );

/**
 * A change of one key. `add` counts a missing key as 0. Without `ttlMs`, it keeps the expiry of an
 * existing counter and gives a new one the namespace's default. With `originMs`, the record stores
 * that origin; see `version/origin.ts`. The `key` of an `append` is a prefix; see `append.ts`.
 */
export type TransactionWrite = { readonly key: Uint8Array; readonly originMs?: number } & (
  | ({ readonly kind: 'put'; readonly value: Uint8Array } & Lifetime)
  | ({ readonly kind: 'append'; readonly value: Uint8Array } & Lifetime)
  | { readonly kind: 'delete' }
  | {
      readonly kind: 'add';
      readonly amount: bigint;
      readonly ttlMs: number | undefined;
      /** Refuses a counter that is not in its shortest form, such as `007`, `+5` or `-0`. */
      readonly isStrict?: true | undefined;
    }
);

/**
 * Writes that all apply if every condition holds beforehand. Each key is written
 * at most once. Without writes, it only checks that the conditions hold at the same instant.
 */
export interface Transaction<C = Condition> {
  readonly conditions: readonly C[];
  readonly writes: readonly TransactionWrite[];
}

/** The value of a key that is neither deleted nor expired. */
export interface LiveValue {
  readonly value: Uint8Array;
  readonly version: Version;
}

/** Limits that keep a transaction, with its encoding overhead, within one frame. */
export const TRANSACTION_KEYS_MAX = 10_000;
/** What a decoder reads of one transaction or snapshot. It is more, so that a refusal names the limit. */
export const TRANSACTION_FIELDS_MAX = 32_768;
/** The limit for one hash tag, whose replicas read all its ranges in one step. */
export const TRANSACTION_RANGES_MAX = 64;
const BYTES_MAX = 4 * 1024 * 1024;
const ID_BYTES_MAX = 128;
/** An error must fit a gRPC trailer, so it carries only small values. */
const REPORTED_VALUE_BYTES = 1024;
/** The length of -9223372036854775808. */
const COUNTER_LENGTH_MAX = 20;

/** Parses a decimal signed 64-bit integer. Returns undefined for any other text. */
export function parseCounter(text: string): bigint | undefined {
  if (!/^[+-]?\d{1,19}$/.test(text)) return undefined;
  const number = BigInt(text);
  return isCounter(number) ? number : undefined;
}

/** Whether the number is a signed 64-bit integer. */
export function isCounter(number: bigint): boolean {
  return BigInt.asIntN(64, number) === number;
}

/** Returns the key that routes a transaction. It is empty if the transaction is. */
export function firstKeyOf({
  conditions,
  writes,
  anchorKey,
}: Transaction & { readonly anchorKey?: Uint8Array | undefined }): Uint8Array {
  return (conditions[0] ?? writes[0])?.key ?? anchorKey ?? new Uint8Array(0);
}

/** Counts the bytes of a transaction's keys and values. */
export function transactionBytes({ conditions, writes }: Transaction): number {
  let bytes = 0;
  for (const part of [...conditions, ...writes])
    bytes += part.key.length + ('value' in part ? part.value.length : 0);
  for (const range of conditions) {
    if (range.kind !== 'range') continue;
    bytes += range.from.length + range.to.length;
    for (const { key } of range.keys) bytes += key.length;
  }
  return bytes;
}

/** Counts conditions for the limit. A range counts once for each key that it lists, and at least once. */
export function conditionCount(conditions: Iterable<Condition>): number {
  let count = 0;
  for (const one of conditions) count += one.kind === 'range' ? Math.max(1, one.keys.length) : 1;
  return count;
}

/** Returns the error for a transaction that is invalid whatever its keys hold. */
export function transactionRefusal(
  transaction: Transaction & {
    readonly id: string | undefined;
    readonly anchorKey?: Uint8Array | undefined;
  },
  valueBytesMax?: number,
): KvError | undefined {
  const { conditions, writes, id, anchorKey } = transaction;
  const parts = [
    ...conditions,
    ...writes,
    ...(anchorKey === undefined ? [] : [{ key: anchorKey }]),
  ];
  if (parts.length === 0) return badUsage('the transaction is empty: add a condition or a write');
  if (anchorKey !== undefined && id === undefined)
    return badUsage('an id key needs an id: add one');
  const count = conditionCount(conditions);
  if (Math.max(count, writes.length) > TRANSACTION_KEYS_MAX)
    return badUsage(
      `a transaction can have at most ${TRANSACTION_KEYS_MAX} conditions and ${TRANSACTION_KEYS_MAX} writes; this one has ${count} and ${writes.length}${count > conditions.length ? ', counting each key of a range' : ''}`,
    );
  const malformed = idRefusal(id) ?? rangesRefusal(conditions);
  if (malformed !== undefined) return malformed;
  for (const part of parts) {
    const refusal =
      ('kind' in part && part.kind === 'append' ? prefixRefusal(part.key) : keyRefusal(part.key)) ??
      ('value' in part ? valueRefusal(part.value, valueBytesMax) : undefined);
    if (refusal !== undefined) return refusal;
  }
  const bytes = transactionBytes(transaction);
  if (bytes > BYTES_MAX)
    return new KvError(
      'KV_VALUE_TOO_LARGE',
      `a transaction can have at most ${formatSize(BYTES_MAX)} of keys and values; this one has ${bytes} bytes`,
    );
  return duplicateRefusal(writes);
}

/** Returns the error for a key that lacks the hash tag to which a transaction is limited. */
export function partitionRefusal(a: Uint8Array, b: Uint8Array): KvError | undefined {
  if (equalBytes(partitionOf(a), partitionOf(b))) return undefined;
  return badUsage(
    `${quoteBytes(a)} and ${quoteBytes(b)} do not share a hash tag: give all keys the transaction's {tag}, or leave out its tag`,
  );
}

function rangesRefusal(conditions: readonly Condition[]): KvError | undefined {
  let counts: Map<string, number> | undefined;
  for (const one of conditions) {
    if (one.kind !== 'range') continue;
    const refusal = malformedRange(one);
    if (refusal !== undefined) return refusal;
    const tag = partitionOf(one.key);
    const count = (counts?.get(byteText(tag)) ?? 0) + 1;
    (counts ??= new Map()).set(byteText(tag), count);
    if (count > TRANSACTION_RANGES_MAX)
      return badUsage(
        `a transaction can have at most ${TRANSACTION_RANGES_MAX} ranges in the hash tag ${quoteBytes(tag)}: use fewer and wider ones`,
      );
  }
  return undefined;
}

/** Returns the refusal of a range or an append, for a cluster that may have nodes which know neither. */
export function unfinishedRefusal({ conditions, writes }: Transaction): KvError | undefined {
  if (conditions.some(({ kind }) => kind === 'range'))
    return waitsForFinish('a range in a transaction');
  return writes.some(({ kind }) => kind === 'append') ? waitsForFinish('an append') : undefined;
}

function duplicateRefusal(writes: readonly TransactionWrite[]): KvError | undefined {
  if (writes.length < 2) return undefined;
  const seen = new Set<string>();
  for (const { kind, key } of writes) {
    if (kind === 'append') continue;
    const name = key.toHex();
    if (seen.has(name))
      return badUsage(`the transaction writes ${quoteBytes(key)} twice: combine the two writes`);
    seen.add(name);
  }
  return undefined;
}

function idRefusal(id: string | undefined): KvError | undefined {
  if (id === undefined) return undefined;
  // UTF-8 would turn different unpaired surrogates into the same bytes.
  if (!id.isWellFormed()) return badUsage('an id must be valid Unicode text');
  const { length } = utf8Encode(id);
  if (length > 0 && length <= ID_BYTES_MAX) return undefined;
  return badUsage(`an id must have 1 to ${ID_BYTES_MAX} bytes; this one has ${length}`);
}

/** What conditions test besides values. */
interface KeyLookups {
  /** Returns the version that a snapshot reports for a key without a value. */
  readonly tombstoneOf?: (key: Uint8Array) => Version | undefined;
  /** Returns the live keys of a range, in ascending order. */
  readonly liveIn?: (range: RangeCondition) => readonly LiveKey[];
}

/**
 * Returns KV_CONDITION_FAILED for the first condition that does not hold, or KV_NOT_A_COUNTER if it
 * compares a number with some other value.
 */
export function conditionsRefusal(
  conditions: readonly Condition[],
  valueOf: (key: Uint8Array) => LiveValue | undefined,
  { tombstoneOf = () => undefined, liveIn }: KeyLookups = {},
): KvError | undefined {
  for (const [index, condition] of conditions.entries()) {
    if (condition.kind === 'range') {
      assert(liveIn !== undefined, 'a caller with range conditions can read ranges');
      const refusal = rangeRefusal(condition, liveIn(condition), index);
      if (refusal !== undefined) return refusal;
      continue;
    }
    const { key } = condition;
    const live = valueOf(key);
    const mismatch =
      live === undefined ? absentMismatchOf(condition, tombstoneOf) : mismatchOf(condition, live);
    if (mismatch === undefined) continue;
    if (mismatch instanceof KvError) return mismatch;
    const isSmall = live !== undefined && live.value.length <= REPORTED_VALUE_BYTES;
    const value = isSmall ? live.value : undefined;
    return new KvError('KV_CONDITION_FAILED', `${quoteBytes(key)} ${mismatch}`, {
      condition: { index, key, found: live !== undefined, value, version: live?.version },
    });
  }
  return undefined;
}

function absentMismatchOf(
  condition: KeyCondition,
  tombstoneOf: (key: Uint8Array) => Version | undefined,
): string | undefined {
  if (condition.kind !== 'absent') return 'does not exist';
  const { key, tombstone: seen } = condition;
  if (seen === undefined) return undefined;
  const tombstone = tombstoneOf(key);
  // The key has no tombstone. A write since the snapshot would have left a value or a tombstone, so
  // the one that the snapshot saw, if any, was only purged.
  if (tombstone === undefined) return undefined;
  return seen !== 'none' && compareVersions(tombstone, seen) === 0
    ? undefined
    : 'was written since it was read';
}

function mismatchOf(condition: KeyCondition, live: LiveValue): string | KvError | undefined {
  switch (condition.kind) {
    case 'absent':
      return 'already exists';
    case 'present':
      return undefined;
    case 'version':
      if (compareVersions(live.version, condition.version) === 0) return undefined;
      if (originOf(live.version) <= (condition.originUntilMs ?? -1)) return undefined;
      return `is not at version ${formatVersion(condition.version)}`;
    case 'value':
      if (equalBytes(live.value, condition.value)) return undefined;
      return `is ${quoteBytes(live.value)}, not ${quoteBytes(condition.value)}`;
    case 'number': {
      const { key, comparison, operand } = condition;
      const number = counterIn(key, live.value);
      if (number instanceof KvError) return number;
      if (COMPARE[comparison](number, operand)) return undefined;
      return `is ${number}, but must be ${comparison} ${operand}`;
    }
  }
}

const COMPARE: Readonly<Record<Comparison, (a: bigint, b: bigint) => boolean>> = {
  '==': (a, b) => a === b,
  '!=': (a, b) => a !== b,
  '<': (a, b) => a < b,
  '<=': (a, b) => a <= b,
  '>': (a, b) => a > b,
  '>=': (a, b) => a >= b,
};

/** Returns the counter after an addition, or KV_NOT_A_COUNTER or KV_COUNTER_OVERFLOW. */
export function sumOf(
  { key, amount, isStrict }: Omit<Extract<TransactionWrite, { kind: 'add' }>, 'kind' | 'ttlMs'>,
  value: Uint8Array | undefined,
): bigint | KvError {
  const before = value === undefined ? 0n : counterIn(key, value, isStrict);
  if (before instanceof KvError) return before;
  if (isCounter(before + amount)) return before + amount;
  return new KvError(
    'KV_COUNTER_OVERFLOW',
    `${quoteBytes(key)} is ${before}: adding ${amount} would overflow a 64-bit integer`,
  );
}

function counterIn(key: Uint8Array, value: Uint8Array, isStrict = false): bigint | KvError {
  const number = value.length > COUNTER_LENGTH_MAX ? undefined : parseCounter(utf8Decode(value));
  // A strict counter must be in its shortest form. Comparing lengths is enough, because every other
  // form of the number is longer.
  if (number !== undefined && (!isStrict || `${number}`.length === value.length)) return number;
  return new KvError(
    'KV_NOT_A_COUNTER',
    `${quoteBytes(key)} holds ${quoteBytes(value)}, which is not a 64-bit integer: put a number first, or use another key`,
  );
}
