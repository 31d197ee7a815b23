import { clipText } from '../../host/text-width.js';
import { utf8DecodeStrict } from '../../stdx/bytes.js';
import { isPrintable, keyText } from '../../stdx/inert-text.js';
import { shellQuote } from '../../stdx/shell-words.js';

/** Maximum key width on a terminal. JSON output has the full key. */
const KEY_CELLS = 60;

/**
 * Formats a key as text if it is printable, or else as `0x` and hex. Truncates it only if
 * `bounded`.
 */
export function showKey(
  key: Uint8Array,
  { bounded }: { readonly bounded: boolean } = { bounded: true },
): string {
  if (key.length === 0) return '(empty key)';
  const shown = keyText(key);
  return bounded ? clipText(shown, KEY_CELLS) : shown;
}

/**
 * Builds a pasteable command for a key: `kv put cart:9 '{"n":1}' -c quorum`. If an argument looks
 * like a flag, the flags and `--` come first.
 */
export function keyCommand(
  command: string,
  key: Uint8Array,
  {
    operands = [],
    flags,
  }: { readonly operands?: readonly string[]; readonly flags: readonly string[] },
): string {
  const text = utf8DecodeStrict(key);
  const isText = text !== undefined && isPrintable(text);
  const typed = [isText ? text : key.toHex(), ...operands];
  const allFlags = isText ? flags : ['--key-encoding hex', ...flags];
  const words = typed.map(shellQuote);
  return typed.some((word) => word.startsWith('-'))
    ? [command, ...allFlags, '--', ...words].join(' ')
    : [command, ...words, ...allFlags].join(' ');
}

/**
 * Replaces characters in untrusted text that could move the cursor or hide text with `?`. Keeps
 * line breaks.
 */
export function cleanText(text: string): string {
  return text.replaceAll(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, (character) =>
    character === '\n' ? character : '?',
  );
}
