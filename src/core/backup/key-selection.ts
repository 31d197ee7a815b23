import { quoteBytes } from '../quote-bytes.js';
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

/** Applies a selection. Its flags are numbered: first the prefixes, then the tags. */
export class KeySelector {
  /** Each flag as a message names it, such as `--tag "ann"`. */
  readonly flags: readonly string[];
  readonly #prefixes: readonly Uint8Array[];
  readonly #tags: ReadonlyMap<string, number>;

  constructor(selection: KeySelection) {
    const prefixes = selection.prefixes.flatMap((hex) => fromHex(hex) ?? []);
    const tags = selection.tags.flatMap((hex) => fromHex(hex) ?? []);
    this.#prefixes = prefixes;
    this.#tags = new Map(tags.map((tag, at) => [byteText(tag), prefixes.length + at]));
    this.flags = [
      ...prefixes.map((prefix) => `--prefix ${quoteBytes(prefix)}`),
      ...tags.map((tag) => `--tag ${quoteBytes(tag)}`),
    ];
  }

  /** Whether a key has any of the prefixes, and any of the tags. */
  selects(key: Uint8Array): boolean {
    return (
      (this.#tags.size === 0 || this.#tags.has(byteText(partitionOf(key)))) &&
      (this.#prefixes.length === 0 || this.#prefixes.some((prefix) => hasPrefix(key, prefix)))
    );
  }

  /** Returns the numbers of the flags that a key matches. */
  flagsOf(key: Uint8Array): readonly number[] {
    const prefixes = this.#prefixes.keys().filter((at) => hasPrefix(key, this.#prefixes[at]!));
    const tag = this.#tags.get(byteText(partitionOf(key)));
    return tag === undefined ? [...prefixes] : [...prefixes, tag];
  }
}

function hasPrefix(key: Uint8Array, prefix: Uint8Array): boolean {
  return matchesKey({ prefix, tag: NO_TAG }, key);
}
