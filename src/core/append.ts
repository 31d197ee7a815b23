import { byteText } from '../stdx/byte-text.js';
import { concatBytes, utf8Encode } from '../stdx/bytes.js';
import { badUsage, KvError } from './errors.js';
import { LIMITS } from './limits.js';
import { quoteBytes } from './quote-bytes.js';
import { hasHashTag } from './ring/token.js';
import { formatVersion, type Version } from './version/version.js';

/** The length of what a commit adds to the prefix of an append. */
export const APPEND_SUFFIX_BYTES = 39;

/**
 * Returns the key of an append: its prefix, the commit's version, and its position among the commit's
 * appends to that prefix. Both have a fixed width, so the keys of a prefix sort like their versions.
 * The tilde puts them after other text keys with that prefix, so none of those can make a consumer skip them.
 */
export function appendedKey(prefix: Uint8Array, version: Version, nth: number): Uint8Array {
  const suffix = `~${formatVersion(version)}-${nth.toString(16).padStart(4, '0')}`;
  return concatBytes(prefix, utf8Encode(suffix));
}

/** Returns the keys of a commit's appends, in the order of its writes. */
export function appendedKeys(
  writes: readonly { readonly kind: string; readonly key: Uint8Array }[],
  version: Version,
): Uint8Array[] {
  const keys: Uint8Array[] = [];
  let counts: Map<string, number> | undefined;
  for (const { kind, key: prefix } of writes) {
    if (kind !== 'append') continue;
    const name = byteText(prefix);
    const nth = counts?.get(name) ?? 0;
    (counts ??= new Map()).set(name, nth + 1);
    keys.push(appendedKey(prefix, version, nth));
  }
  return keys;
}

/** Returns the error for a prefix whose keys would be too long, or lie in different partitions. */
export function prefixRefusal(prefix: Uint8Array): KvError | undefined {
  const bytesMax = LIMITS.keyBytes - APPEND_SUFFIX_BYTES;
  if (prefix.length > bytesMax)
    return new KvError(
      'KV_KEY_INVALID',
      `the prefix of an append can have at most ${bytesMax} bytes; this one has ${prefix.length}`,
    );
  if (hasHashTag(prefix)) return undefined;
  return badUsage(
    `cannot append to ${quoteBytes(prefix)}, which has no hash tag: use a prefix such as {outbox}:`,
  );
}
