import { LIMITS } from '../../core/limits.js';
import { fromHex } from '../../stdx/bytes.js';
import { parseDuration } from '../../stdx/duration.js';
import { inertJson } from '../../stdx/inert-text.js';
import { encodeKey, fromBase64 } from '../keys.js';
import { quoted, RowError } from './file-errors.js';
import { JsonFields, parseJson } from './json-rows.js';
import type { Fields } from './rows.js';

/** A value to write. */
export interface RecordValue {
  readonly value: Uint8Array;
  readonly expiresAtMs?: number | undefined;
  readonly ttlMs?: number | undefined;
}

/** A key with its value, or with all its siblings. */
export interface KeyRecord {
  readonly key: Uint8Array;
  readonly values: readonly RecordValue[];
}

/** The fields of a record that decide what is stored. */
export const STORED_FIELDS: ReadonlySet<string> = new Set([
  'key',
  'encoding',
  'value',
  'valueEncoding',
  'expiresAt',
  'ttl',
  'siblings',
]);

/** Adds the fields that `scan` and `get` print only for information. */
export const RECORD_FIELDS: ReadonlySet<string> = new Set([
  ...STORED_FIELDS,
  ...['found', 'version', 'context', 'writtenAt', 'sizeBytes', 'coordinator', 'tookMs', 'trace'],
]);

/** Converts text to the bytes that it stands for. @throws RowError */
export function decodeBytes(what: 'key' | 'value', text: string, encoding = 'utf8'): Uint8Array {
  if (encoding === 'utf8') {
    if (text.isWellFormed()) return Buffer.from(text);
    throw new RowError(`the ${what} has an unpaired surrogate, which UTF-8 cannot encode`);
  }
  if (encoding !== 'hex' && encoding !== 'base64')
    throw new RowError(`the encoding ${quoted(encoding)} is unknown: use utf8, hex or base64`);
  const bytes = encoding === 'hex' ? fromHex(text) : fromBase64(text);
  if (bytes === undefined) throw new RowError(`the ${what} is not valid ${encoding}`);
  return bytes;
}

/** Like `decodeBytes`, and checks the length. @throws RowError */
export function decodeKey(text: string, encoding?: string): Uint8Array {
  const key = decodeBytes('key', text, encoding);
  if (key.length === 0) throw new RowError('the key is empty');
  if (key.length > LIMITS.keyBytes)
    throw new RowError(`the key has ${key.length} bytes: the limit is ${LIMITS.keyBytes}`);
  return key;
}

/** Returns a field that must be present. @throws RowError */
export function requiredText(fields: Fields, name: string): string {
  const text = fields.text(name);
  if (text === undefined) throw new RowError(`the field ${quoted(name)} is missing or null`);
  return text;
}

/** Reads a record's key. `encoding` applies unless the record names one. @throws RowError */
export function recordKey(fields: Fields, encoding?: string): Uint8Array {
  const text = requiredText(fields, 'key');
  if (fields.isNested('key')) throw new RowError('the key is an object or an array');
  return decodeKey(text, fields.text('encoding') || encoding);
}

/** Reads a record's value, or its siblings if it has several. @throws RowError */
export function recordValues(fields: Fields): readonly RecordValue[] {
  const siblings = parseJson(fields.text('siblings') || '[]');
  if (!Array.isArray(siblings)) throw new RowError('"siblings" is not an array');
  // `get` repeats a single value under `siblings`. An edit to `value` must count.
  if (siblings.length <= 1) return [recordValue(fields)];
  return siblings.map((one: { readonly value?: unknown } | null) => {
    if (typeof one?.value !== 'string')
      throw new RowError('the value of a sibling must be a string');
    return recordValue(new JsonFields(JSON.stringify(one)));
  });
}

/** Reads a record's value and lifetime. @throws RowError */
export function recordValue(fields: Fields): RecordValue {
  const encoding = fields.text('valueEncoding') || undefined;
  const value = decodeBytes('value', requiredText(fields, 'value'), encoding);
  const ttl = fields.text('ttl');
  if (ttl) {
    const ttlMs = parseDuration(ttl) ?? 0;
    if (ttlMs > 0) return { value, ttlMs };
    throw new RowError(`the ttl ${quoted(ttl)} is not a duration such as 90s or 12h`);
  }
  const time = fields.text('expiresAt');
  if (!time) return { value };
  const isZoned = /^\+?\d+-\d\d-\d\d[T ][\d:.]+(?:Z|[+-]\d\d:\d\d)$/.test(time);
  const expiresAtMs = isZoned ? Date.parse(time) : Number.NaN;
  if (!Number.isNaN(expiresAtMs)) return { value, expiresAtMs };
  throw new RowError(`expiresAt ${quoted(time)} is not a time such as 2030-01-31T12:00:00Z`);
}

/** Formats one line of JSON Lines. Also escapes what a terminal or line reader would act on. */
export function jsonLine(item: object): string {
  return `${inertJson(JSON.stringify(item))}\n`;
}

/** A value as text. */
interface ValueItem {
  readonly value: string;
  readonly valueEncoding: string;
  readonly expiresAt: string | undefined;
}

/** A record as text. It has either the fields of one value, or `siblings`. */
interface RecordItem extends Partial<ValueItem> {
  readonly key: string;
  readonly encoding: string;
  readonly siblings?: readonly ValueItem[];
}

/** Reverses `recordKey` and `recordValues`. Text that matches `unsafe` also becomes base64. */
export function recordItem({ key, values }: KeyRecord, unsafe?: RegExp): RecordItem {
  const encode = (bytes: Uint8Array): ReturnType<typeof encodeKey> => {
    const plain = encodeKey(bytes, 'utf8');
    return unsafe?.test(plain.text) === true ? encodeKey(bytes, 'base64') : plain;
  };
  const items = values.map(({ value, expiresAtMs }) => {
    const { text, encoding } = encode(value);
    const expiresAt = expiresAtMs === undefined ? undefined : new Date(expiresAtMs).toISOString();
    return { value: text, valueEncoding: encoding, expiresAt };
  });
  const { text, encoding } = encode(key);
  return { key: text, encoding, ...(items.length === 1 ? items[0] : { siblings: items }) };
}
