import { utf8DecodeStrict } from './bytes.js';

/** Characters that end a line, control a terminal, or hide or reorder text. */
const ACTIVE = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;

/** The same without those below U+0020, which JSON strings never hold raw. */
const ACTIVE_IN_JSON = /[\u007f-\u009f\p{Cf}\p{Zl}\p{Zp}]/gu;

/** The same in text of several lines. Joiners stay inside the words and emoji that need them. */
const ACTIVE_IN_LINES =
  /(?![\t\n]|\r\n|(?<=[^\0-\x7f])[\u200c\u200d][^\0-\x7f])[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;

/** Matches text with no control, invisible or reordering characters. */
const PRINTABLE = /^[^\p{Cc}\p{Cf}\p{Co}\p{Cn}\p{Zl}\p{Zp}]+$/u;

/** Whether text can be printed on one line and copied back unchanged. */
export function isPrintable(text: string): boolean {
  return PRINTABLE.test(text);
}

/** Returns a key as text if it is printable, or else as `0x` and hex. */
export function keyText(key: Uint8Array): string {
  const text = utf8DecodeStrict(key);
  return text !== undefined && isPrintable(text) ? text : `0x${key.toHex()}`;
}

/** Makes untrusted text safe to print on one line, by writing active characters as `\uXXXX`. */
export function inertLine(text: string): string {
  return text.replace(ACTIVE, escaped);
}

/** Like `inertLine`, but keeps tabs and line ends. A carriage return on its own is no line end. */
export function inertLines(text: string): string {
  return text.replace(ACTIVE_IN_LINES, escaped);
}

/** Escapes the active characters that JSON encoders leave in place. The parsed value is the same. */
export function inertJson(json: string): string {
  return json.replace(ACTIVE_IN_JSON, escaped);
}

function escaped(character: string): string {
  const units = Array.from({ length: character.length }, (_, i) => character.charCodeAt(i));
  return units.map((unit) => `\\u${unit.toString(16).padStart(4, '0')}`).join('');
}
