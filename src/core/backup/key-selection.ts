import { partitionOf } from '../ring/token.js';
import { matchesKey } from '../scan/scan-filter.js';
import { byteText } from '../../stdx/byte-text.js';
import { fromHex } from '../../stdx/bytes.js';

const NO_TAG = new Uint8Array(0);

/** The keys of a partial restore, in hex and sorted. An empty list rules out nothing. */
export interface KeySelection {
  readonly prefixes: readonly string[];
  readonly tags: readonly string[];
}

/** Returns the test for keys that have any of the prefixes, and any of the tags. */
export function selectorOf(selection: KeySelection): (key: Uint8Array) => boolean {
  const prefixes = selection.prefixes.flatMap((hex) => fromHex(hex) ?? []);
  const tags = new Set(selection.tags.flatMap((hex) => fromHex(hex) ?? []).map(byteText));
  return (key) =>
    (tags.size === 0 || tags.has(byteText(partitionOf(key)))) &&
    (prefixes.length === 0 || prefixes.some((prefix) => matchesKey({ prefix, tag: NO_TAG }, key)));
}
