import { RowError } from './file-errors.js';
import { nextMatch } from './rows.js';

/*
 * Finds the parts of JSON text without building its values. `JSON.parse` would round large numbers,
 * and needs up to 40 times the text's size for small or deeply nested arrays.
 */

export const QUOTE = 0x22;
export const COMMA = 0x2c;
export const COLON = 0x3a;
export const BACKSLASH = 0x5c;
export const OPEN_ARRAY = 0x5b;
export const CLOSE_ARRAY = 0x5d;
export const OPEN_OBJECT = 0x7b;
export const CLOSE_OBJECT = 0x7d;

const SCALAR = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null/y;
const NOT_PLAIN = /["\\\x00-\x1f]/g;
const ESCAPE = /\\(?:["\\/bfnrt]|u[\da-fA-F]{4})/y;

/** Explains the characters with which common mistakes begin. */
const MISTAKES: Readonly<Record<string, string>> = {
  '/': 'comments are not allowed',
  N: 'write null for NaN or None',
  I: 'write null for Infinity',
  "'": 'strings need double quotes',
  '\\': 'write \\\\ for a backslash',
};

function unexpected(text: string, at: number): RowError {
  const code = text.codePointAt(at);
  if (code === undefined) return new RowError('invalid JSON: the row ends too early');
  const character = String.fromCodePoint(code);
  const advice = MISTAKES[character];
  const problem = `unexpected ${JSON.stringify(character)}${advice === undefined ? '' : `; ${advice}`}`;
  return new RowError(`invalid JSON: ${problem} (character ${at + 1})`);
}

function isSpace(code: number): boolean {
  return code === 0x20 || code === 0x0a || code === 0x0d || code === 0x09;
}

export function skipSpace(text: string, from: number): number {
  let at = from;
  while (at < text.length && isSpace(text.charCodeAt(at))) at += 1;
  return at;
}

/** Returns the offset after the next token, which must be the given character. */
function after(text: string, from: number, code: number): number {
  const at = skipSpace(text, from);
  if (text.charCodeAt(at) !== code) throw unexpected(text, at);
  return at + 1;
}

function matchEnd(text: string, at: number, pattern: RegExp): number {
  pattern.lastIndex = at;
  if (!pattern.test(text)) throw unexpected(text, at);
  return pattern.lastIndex;
}

function stringEnd(text: string, from: number): number {
  for (let at = after(text, from, QUOTE); ;) {
    at = nextMatch(text, at, NOT_PLAIN);
    if (text.charCodeAt(at) === QUOTE) return at + 1;
    at = matchEnd(text, at, ESCAPE);
  }
}

/** Returns the content of a valid JSON string. */
export function stringOf(source: string): string {
  return source.includes('\\') ? (JSON.parse(source) as string) : source.slice(1, -1);
}

/** The closing brackets of the open objects and arrays. It grows to the deepest value so far. */
let closers = new Uint8Array(64);

/** Checks the value at an offset, and returns the offset after it. @throws RowError */
export function valueEnd(text: string, from: number): number {
  let depth = 0;
  for (let at = from; ;) {
    if (depth > 0 && closers[depth - 1] === CLOSE_OBJECT)
      at = after(text, stringEnd(text, at), COLON);
    at = skipSpace(text, at);
    const code = text.charCodeAt(at);
    if (code === OPEN_OBJECT || code === OPEN_ARRAY) {
      if (depth === closers.length) closers = doubled(closers);
      closers[depth++] = code === OPEN_OBJECT ? CLOSE_OBJECT : CLOSE_ARRAY;
      at = skipSpace(text, at + 1);
      if (text.charCodeAt(at) !== closers[depth - 1]) continue;
    } else at = code === QUOTE ? stringEnd(text, at) : matchEnd(text, at, SCALAR);
    for (; depth > 0; depth--, at++) {
      at = skipSpace(text, at);
      if (text.charCodeAt(at) !== closers[depth - 1]) break;
    }
    if (depth === 0) return at;
    at = after(text, at, COMMA);
  }
}

function doubled(bytes: Uint8Array): Uint8Array<ArrayBuffer> {
  const larger = new Uint8Array(2 * bytes.length);
  larger.set(bytes);
  return larger;
}

/**
 * Visits the members of the object, or the elements of the array, that opens at an offset. `visit`
 * gets a name or index and the start of the value, and returns its end. Returns the offset after
 * the closing bracket. @throws RowError
 */
export function eachEntry(
  text: string,
  from: number,
  visit: (name: string, start: number) => number,
): number {
  const closer = text.charCodeAt(from) === OPEN_OBJECT ? CLOSE_OBJECT : CLOSE_ARRAY;
  let at = skipSpace(text, from + 1);
  for (let index = 0; text.charCodeAt(at) !== closer; index++) {
    if (index > 0) at = skipSpace(text, after(text, at, COMMA));
    const nameEnd = closer === CLOSE_OBJECT ? stringEnd(text, at) : undefined;
    const name = nameEnd === undefined ? String(index) : stringOf(text.slice(at, nameEnd));
    if (nameEnd !== undefined) at = skipSpace(text, after(text, nameEnd, COLON));
    at = skipSpace(text, visit(name, at));
  }
  return at + 1;
}

/** Checks that only white space follows an offset. @throws RowError */
export function requireEnd(text: string, from: number): void {
  const at = skipSpace(text, from);
  if (at < text.length) throw unexpected(text, at);
}

/** Removes the white space between the tokens of valid JSON. */
export function compact(text: string): string {
  if (!/[ \t\r\n]/.test(text)) return text;
  const bytes = Buffer.from(text);
  let length = 0;
  let isInString = false;
  for (let at = 0; at < bytes.length; at++) {
    const byte = bytes[at]!;
    if (byte === QUOTE) isInString = !isInString;
    if (isInString || !isSpace(byte)) bytes[length++] = byte;
    if (byte === BACKSLASH) bytes[length++] = bytes[++at]!;
  }
  return bytes.toString('utf8', 0, length);
}
