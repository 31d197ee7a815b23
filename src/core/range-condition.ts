import { compareBytes, equalBytes } from '../stdx/bytes.js';
import { badUsage, KvError } from './errors.js';
import { LIMITS } from './limits.js';
import { quoteBytes } from './quote-bytes.js';
import { hasHashTag, hashTagOf, partitionOf } from './ring/token.js';
import { keyRefusal } from './size-refusals.js';
import { compareVersions, type Version } from './version/version.js';

/** A key that is neither deleted nor expired. */
export interface LiveKey {
  readonly key: Uint8Array;
  readonly version: Version;
}

/** Holds if the live keys of one partition, from `from` and below `to`, are exactly `keys`. */
export interface RangeCondition {
  readonly kind: 'range';
  /** Any key with the partition's hash tag, such as `{tag}`. */
  readonly key: Uint8Array;
  readonly from: Uint8Array;
  /** Empty if the range has no end. */
  readonly to: Uint8Array;
  /** In ascending order. */
  readonly keys: readonly LiveKey[];
}

export type KeyRange = Omit<RangeCondition, 'kind' | 'keys'>;

/** Returns the range that a checked filter with a hash tag selects. */
export function rangeOfFilter(
  filter: Record<'tag' | 'prefix' | 'from' | 'to', Uint8Array>,
): KeyRange {
  const { tag, prefix } = filter;
  const ends = [filter.to, afterPrefix(prefix)].filter(({ length }) => length > 0);
  const to = ends.sort(compareBytes)[0] ?? filter.to;
  const from = compareBytes(prefix, filter.from) > 0 ? prefix : filter.from;
  const isEmpty = to.length > 0 && compareBytes(from, to) > 0;
  return { key: Uint8Array.of(0x7b, ...tag, 0x7d), from: isEmpty ? to : from, to };
}

/** Returns the lowest key above all keys with the prefix, or no bytes if there is none. */
export function afterPrefix(prefix: Uint8Array): Uint8Array {
  const last = prefix.findLastIndex((byte) => byte !== 0xff);
  return Uint8Array.from(prefix.subarray(0, last + 1), (byte, at) =>
    at === last ? byte + 1 : byte,
  );
}

/** Whether a key belongs to the range's partition, and lies between its bounds. */
export function isInRange(range: KeyRange, key: Uint8Array): boolean {
  return (
    compareBytes(key, range.from) >= 0 &&
    (range.to.length === 0 || compareBytes(key, range.to) < 0) &&
    equalBytes(partitionOf(key), partitionOf(range.key))
  );
}

/** Returns the key that a turn reserves for a range. It stands for all keys of the range's partition. */
export function rangeTurnKey({ key }: Pick<KeyRange, 'key'>): Uint8Array {
  return Uint8Array.of(0x7b, ...partitionOf(key), 0x7d, 0xff);
}

/** Orders by key. */
export function byKey(a: { readonly key: Uint8Array }, b: { readonly key: Uint8Array }): number {
  return compareBytes(a.key, b.key);
}

/** Returns the error for a range condition that is invalid whatever its range holds. */
export function malformedRange(range: RangeCondition): KvError | undefined {
  const tag = hashTagOf(range.from) ?? partitionOf(range.key);
  if (!hasHashTag(range.key) || !equalBytes(tag, partitionOf(range.key)))
    return badUsage(
      'a range must lie within one hash tag: give its key and its bounds the same {tag}',
    );
  // A range that ends just after a key has one byte more.
  if (Math.max(range.from.length, range.to.length) > LIMITS.keyBytes + 1)
    return badUsage(
      `a range's bound is longer than a key, which has at most ${LIMITS.keyBytes} bytes`,
    );
  if (range.to.length > 0 && compareBytes(range.from, range.to) > 0)
    return badUsage('a range starts after its end: swap "from" and "to"');
  for (const [at, { key }] of range.keys.entries()) {
    const refusal = keyRefusal(key);
    if (refusal !== undefined) return refusal;
    if (!isInRange(range, key))
      return badUsage(
        `a range condition lists ${quoteBytes(key)}, which is outside its range: give it the tag, prefix and bounds of the scan`,
      );
    if (at > 0 && compareBytes(range.keys[at - 1]!.key, key) >= 0)
      return badUsage(`a range condition lists ${quoteBytes(key)} twice: list each key once`);
  }
  return undefined;
}

/**
 * Returns KV_CONDITION_FAILED for the first key of a range that has changed, appeared or gone.
 * @param live the live keys of the range, in ascending order. One more than the condition lists is enough.
 * @param index the condition's position in its request
 */
export function rangeRefusal(
  { keys }: RangeCondition,
  live: readonly LiveKey[],
  index = 0,
): KvError | undefined {
  const failed = (key: Uint8Array, what: string, version?: Version): KvError =>
    new KvError('KV_CONDITION_FAILED', `the range has changed: ${quoteBytes(key)} ${what}`, {
      condition: { index, key, found: version !== undefined, value: undefined, version },
    });
  for (const [at, listed] of keys.entries()) {
    const found = live[at];
    if (found === undefined || byKey(listed, found) < 0) return failed(listed.key, 'is gone');
    if (byKey(listed, found) > 0) return failed(found.key, 'is new', found.version);
    if (compareVersions(listed.version, found.version) !== 0)
      return failed(found.key, 'has another version', found.version);
  }
  const extra = live[keys.length];
  return extra && failed(extra.key, 'is new', extra.version);
}
