import { KvError } from '../../core/errors.js';
import { Undecided, type Assumed } from './file-errors.js';
import type { SourceOptions } from './import-source.js';

/** Bounds the passes over a file whose rows keep bringing new fields. */
const REFUSALS_MAX = 12;

/**
 * Returns one error that has `first` and the refusals that would follow it, a line for each. To find
 * them, it repeats the check as if the user had taken each piece of advice.
 */
export async function allRefusals(
  first: Undecided,
  given: SourceOptions,
  check: (options: SourceOptions) => Promise<unknown>,
): Promise<KvError> {
  const messages = new Set([first.message]);
  let options = given;
  let last: unknown = first;
  while (last instanceof Undecided && messages.size < REFUSALS_MAX) {
    options = withAssumed(options, last.assumed);
    last = await check(options).catch((error: unknown) => error);
    if (!(last instanceof KvError) || messages.has(last.message)) break;
    // An assumed encoding may be wrong. Then the text seems invalid, or its columns seem to be missing.
    const mayBeEncoding = !(last instanceof Undecided) || last.assumed.encoding !== undefined;
    if (mayBeEncoding && options.encoding !== given.encoding) break;
    messages.add(last.message);
  }
  return new KvError(first.code, [...messages].join('\n'), { cause: first });
}

/** A flag that may be repeated keeps its earlier values. */
function withAssumed(options: SourceOptions, assumed: Assumed): SourceOptions {
  const both = (name: 'ttlColumn' | 'expiryColumn' | 'ignoredFields'): readonly string[] =>
    [options[name] ?? [], assumed[name] ?? []].flat();
  return {
    ...options,
    ...assumed,
    ttlColumn: both('ttlColumn'),
    expiryColumn: both('expiryColumn'),
    ignoredFields: both('ignoredFields'),
  };
}
