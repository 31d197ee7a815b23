import type { ReadResult } from '../../client/client.js';
import { badUsage } from '../../core/errors.js';
import { encodeKey, type KeyEncoding } from '../../host/key-encoding.js';
import { concatBytes, utf8DecodeStrict, utf8Encode } from '../../stdx/bytes.js';
import { inertLines } from '../../stdx/inert-text.js';
import { formatSize } from '../../stdx/size.js';
import { keyCommand, showKey } from '../output/show-key.js';

/** How values are written to standard output. */
export interface ValueForm {
  readonly raw: boolean;
  readonly hex: boolean;
  readonly onTerminal: boolean;
  /** Flags to repeat in a suggested command, such as `-n orders`. */
  readonly given: readonly string[];
}

interface Read {
  readonly key: Uint8Array;
  readonly result: ReadResult;
}

const NEWLINE = utf8Encode('\n');
/** Control characters other than tabs and line endings. */
const CONTROL = /[^\P{Cc}\t\n\r]/u;

/**
 * Returns a value's bytes. A terminal gets them with hidden characters escaped, and a newline.
 * @throws KvError KV_USAGE for binary on a terminal
 */
export function printableValue({ key, result }: Read, form: ValueForm): Uint8Array {
  if (!result.found || result.value === undefined) return new Uint8Array(0);
  const bytes = formed(key, result.value, form);
  return form.onTerminal && !form.raw ? concatBytes(bytes, NEWLINE) : bytes;
}

/**
 * Frames each value as a `KEY<TAB>LENGTH` line, its bytes and a newline. Omits missing keys.
 * @throws as `printableValue`
 */
export function frameValues(
  reads: readonly Read[],
  form: ValueForm & { readonly encoding: KeyEncoding },
): Uint8Array {
  const parts: Uint8Array[] = [];
  for (const { key, result } of reads) {
    if (!result.found || result.value === undefined) continue;
    const bytes = formed(key, result.value, form);
    const isListed = form.onTerminal && !form.raw && form.encoding === 'utf8';
    const name = isListed ? showKey(key, { bounded: false }) : encodeKey(key, form.encoding).text;
    const { length } = form.hex ? bytes : result.value;
    parts.push(utf8Encode(`${name}\t${length}\n`), bytes, NEWLINE);
  }
  return concatBytes(...parts);
}

function formed(key: Uint8Array, value: Uint8Array, form: ValueForm): Uint8Array {
  if (form.hex) return utf8Encode(value.toHex());
  if (!form.onTerminal || form.raw) return value;
  const text = utf8DecodeStrict(value);
  if (text === undefined || CONTROL.test(text)) {
    throw badUsage(
      `the value of ${showKey(key)} is binary (${formatSize(value.length)}), and standard output is a terminal; save it with --out FILE`,
      { hints: [keyCommand('kv get', key, { flags: [...form.given, '--hex'] })] },
    );
  }
  return utf8Encode(inertLines(text));
}

/** Whether a terminal is shown other text than the value has. */
export function isEscaped(value: Uint8Array, { onTerminal, raw, hex }: ValueForm): boolean {
  const text = (onTerminal && !raw && !hex ? utf8DecodeStrict(value) : undefined) ?? '';
  return inertLines(text) !== text;
}
