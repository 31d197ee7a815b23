import { compareBytes, equalBytes } from '../../stdx/bytes.js';
import { badUsage } from '../errors.js';
import { isPartialMark } from '../feed/mirror-marks.js';
import { LIMITS } from '../limits.js';
import { quoteBytes } from '../quote-bytes.js';
import { hashTagOf, partitionOf } from '../ring/token.js';
import type { ScanFilter } from './scan-messages.js';

const CLOSE_BRACE = 0x7d;

/**
 * Validates a filter, and fills in the hash tag that its prefix or bounds imply.
 * @throws KvError KV_USAGE
 */
export function checkedFilter(filter: ScanFilter): ScanFilter {
  const { prefix, from, to, newerThanMs, olderThanMs, reverse } = filter;
  for (const name of ['prefix', 'tag', 'from', 'to'] as const)
    if (filter[name].length > LIMITS.keyBytes)
      throw badUsage(
        `"${name}" has ${filter[name].length} bytes, but a key has at most ${LIMITS.keyBytes}`,
      );
  const tag = impliedTag(filter);
  if (tag.length === 0 && from.length + to.length > 0)
    throw badUsage(
      '"from" and "to" need a hash tag, because only keys with the same {tag} are stored in order; name the tag, or filter by prefix',
    );
  if (tag.length === 0 && reverse === true)
    throw badUsage(
      'a reverse scan needs a hash tag, because only keys with the same {tag} are stored in order; name the tag',
    );
  if (to.length > 0 && compareBytes(from, to) > 0)
    throw badUsage(
      `the range starts at ${quoteBytes(from)}, after its end ${quoteBytes(to)}; swap "from" and "to"`,
    );
  if (newerThanMs !== undefined && olderThanMs !== undefined && newerThanMs <= olderThanMs)
    throw badUsage('no key can match both ages; "newer than" must be longer than "older than"');
  return { prefix, tag, from, to, newerThanMs, olderThanMs, reverse };
}

/**
 * Whether a key has the prefix and the tag. Different tags can share a token. A mirror's mark is not
 * data, so it matches only a prefix that asks for it.
 */
export function matchesKey(
  { prefix, tag }: Pick<ScanFilter, 'prefix' | 'tag'>,
  key: Uint8Array,
): boolean {
  for (let i = 0; i < prefix.length; i++) if (key[i] !== prefix[i]) return false;
  if (isPartialMark(key) && !isPartialMark(prefix)) return false;
  return tag.length === 0 || equalBytes(partitionOf(key), tag);
}

/** Whether a value of this age passes the filter. */
export function matchesAge({ newerThanMs, olderThanMs }: ScanFilter, ageMs: number): boolean {
  return ageMs < (newerThanMs ?? Infinity) && ageMs >= (olderThanMs ?? -Infinity);
}

function impliedTag({ tag, prefix, from, to }: ScanFilter): Uint8Array {
  const implied = [prefix, from, to].map(hashTagOf).filter((one) => one !== undefined);
  const [first = tag, ...others] = tag.length === 0 ? implied : [withoutBraces(tag), ...implied];
  const other = others.find((one) => !equalBytes(one, first));
  if (other === undefined) return first;
  throw badUsage(
    `the filter names two hash tags, ${quoteBytes(first)} and ${quoteBytes(other)}; scan one at a time`,
  );
}

/** Accepts `{tag}` for `tag`. @throws KvError KV_USAGE */
export function withoutBraces(tag: Uint8Array): Uint8Array {
  if (!tag.includes(CLOSE_BRACE)) return tag;
  const inner = hashTagOf(tag);
  if (inner?.length === tag.length - 2) return inner;
  throw badUsage(`${quoteBytes(tag)} is not a hash tag; give only the text between the braces`);
}
