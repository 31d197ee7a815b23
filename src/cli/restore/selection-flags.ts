import { Flags, type Interfaces } from '@oclif/core';
import type { KeySelection } from '../../core/backup/key-selection.js';
import { badUsage } from '../../core/errors.js';
import { withoutBraces } from '../../core/scan/scan-filter.js';
import { KEY_ENCODINGS } from '../../host/key-encoding.js';
import { parseKey } from '../keys/keys.js';

/** A key may contain a comma, so these flags are repeated instead. */
const REPEATED = { multiple: true, multipleNonGreedy: true } as const;

/** The flags that limit a restore to some keys. */
export const SELECTION_FLAGS = {
  prefix: Flags.string({
    helpValue: 'TEXT',
    summary: 'only keys that start with this; repeat it for several',
    ...REPEATED,
  }),
  tag: Flags.string({
    helpValue: 'TAG',
    summary: 'only the key TAG and keys that contain {TAG}; repeat it for several',
    ...REPEATED,
  }),
  'key-encoding': Flags.option({
    summary: 'encoding of --prefix and --tag',
    default: 'utf8',
    options: KEY_ENCODINGS,
  })(),
};

/** Returns undefined for all keys. @throws KvError KV_USAGE, KV_KEY_INVALID */
export function selectionOf(
  flags: Omit<Interfaces.InferredFlags<typeof SELECTION_FLAGS>, 'json'>,
): KeySelection | undefined {
  if ((flags.prefix ?? flags.tag) === undefined) return undefined;
  const parsed = (name: 'prefix' | 'tag'): readonly Uint8Array[] =>
    (flags[name] ?? []).map((text) => {
      if (text === '') throw badUsage(`--${name} is empty: leave it out to restore all keys`);
      return parseKey(text, flags['key-encoding']);
    });
  const listOf = (items: readonly Uint8Array[]): string[] =>
    [...new Set(items.map((bytes) => bytes.toHex()))].sort();
  return { prefixes: listOf(parsed('prefix')), tags: listOf(parsed('tag').map(withoutBraces)) };
}
