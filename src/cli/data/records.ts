import { LIMITS } from '../../core/limits.js';
import { encodeKey } from '../../host/key-encoding.js';
import { fromHex } from '../../stdx/bytes.js';
import { parseDuration } from '../../stdx/duration.js';
import { inertJson } from '../../stdx/inert-text.js';
import { quoted } from '../../stdx/nearest.js';
import { fromBase64 } from '../keys/keys.js';
import { unlessImpossible } from './cell-types.js';
import { RowError } from './file-errors.js';
import { JsonFields } from './json-fields.js';
import type { Fields } from './rows.js';
import { DAY_MS } from './ttl-text.js';

/** A value to write. */
export interface RecordValue {
  readonly value: Uint8Array;
  readonly expiresAtMs?: number | undefined;
  readonly ttlMs?: number | undefined;
}

/** A key with its value, or with all its siblings. Without any, it stands for a deletion. */
export interface KeyRecord {
  readonly key: Uint8Array;
  readonly values: readonly RecordValue[];
  /** Values without an expiry are meant to have none, so a default TTL does not apply. */
  readonly isLasting?: boolean;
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
  'namespace',
]);

/** Adds the fields that other commands print only for information. */
export const RECORD_FIELDS: ReadonlySet<string> = new Set([
  ...STORED_FIELDS,
  'change',
  'found',
  'version',
  'context',
  'writtenAt',
  'sizeBytes',
  'coordinator',
  'tookMs',
  'trace',
  'acks',
  'warnings',
  'ageMs',
  'overwrittenBy',
  'repeated',
  'idExpiresAt',
]);

const TIME =
  /^((?:\d{4}|\+\d{6})-\d\d-\d\d)[T ](\d\d?)(:\d\d(?::[0-5]\d(?:\.\d+)?)?) ?(Z|UTC|[+-]\d\d(?::?\d\d)?)$/;
/** A record stores its expiry in 48 bits. */
const EXPIRY_END_MS = 2 ** 48;

/** Converts text to the bytes that it stands for. @throws RowError */
export function decodeBytes(what: 'key' | 'value', text: string, encoding = 'utf8'): Uint8Array {
  if (encoding === 'utf8') {
    if (text.isWellFormed()) return Buffer.from(text);
    throw new RowError(`the ${what} has an unpaired surrogate, which UTF-8 cannot encode`);
  }
  if (encoding !== 'hex' && encoding !== 'base64')
    throw new RowError(`the encoding ${quoted(encoding)} is unknown: use utf8, hex or base64`);
  // SQL databases put a prefix before hex, and break base64 into lines.
  const bytes =
    encoding === 'hex'
      ? fromHex(text.replace(/^[0\\]x/, ''))
      : fromBase64(text.replaceAll(/[\r\n]/g, ''));
  if (bytes === undefined || text.startsWith('='))
    throw new RowError(`the ${what} is not valid ${encoding}`);
  return bytes;
}

/** Checks the length of a key. @throws RowError */
export function checkedKey(key: Uint8Array): Uint8Array {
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
  return checkedKey(decodeBytes('key', text, fields.text('encoding') || encoding));
}

/** Reads a record's value, or its siblings if it has several. `check` sees each sibling. @throws RowError */
export function recordValues(
  fields: Fields,
  check: (fields: Fields) => void,
  encoding?: string,
): readonly RecordValue[] {
  const text = fields.text('siblings');
  if (!text) return [recordValue(fields, encoding)];
  if (!text.trimStart().startsWith('[')) throw new RowError('"siblings" is not an array');
  const siblings = new JsonFields(text, true, '[');
  const { names } = siblings;
  // `get` repeats a single value under `siblings`. An edit to `value` must count.
  if (names.length <= 1) return [recordValue(fields, encoding)];
  if (names.length > LIMITS.siblings)
    throw new RowError(`the key has ${names.length} siblings: the limit is ${LIMITS.siblings}`);
  if (fields.text('value'))
    throw new RowError('the row has a value and several siblings: remove one of the two');
  const ttlMs = ttlOf(fields);
  return names.map((index) => {
    const one = siblings.inside(index);
    if (one?.isText('value') !== true)
      throw new RowError('the value of a sibling must be a string');
    check(one);
    const own = recordValue(one, encoding);
    return ttlMs === undefined ? own : { value: own.value, ttlMs: own.ttlMs ?? ttlMs };
  });
}

/** kv names both encodings in each record that it prints, and such a record has all its expiries. */
export function isPrinted(fields: Fields): boolean {
  return Boolean(
    fields.text('encoding') && (fields.text('valueEncoding') || fields.text('siblings')),
  );
}

/** Reads a record's value and lifetime. @throws RowError */
export function recordValue(fields: Fields, defaultEncoding?: string): RecordValue {
  const change = fields.text('change') ?? 'put';
  if (change !== 'put') throw new RowError(`the change ${quoted(change)} cannot store a value`);
  const encoding = fields.text('valueEncoding') || defaultEncoding;
  const value = decodeBytes('value', requiredText(fields, 'value'), encoding);
  if (encoding === 'base64' && !fields.isText('value'))
    throw new RowError('a value in base64 must be a string');
  const ttlMs = ttlOf(fields);
  return ttlMs === undefined ? { value, expiresAtMs: expiryOf(fields) } : { value, ttlMs };
}

function ttlOf(fields: Fields): number | undefined {
  const ttl = fields.text('ttl');
  if (!ttl) return undefined;
  const ttlMs = parseDuration(ttl) ?? 0;
  if (ttlMs > 0) return ttlMs;
  const advice = /^-?[\d.]+$/.test(ttl) ? '; an import reads seconds with --ttl-column ttl' : '';
  throw new RowError(`the ttl ${quoted(ttl)} is not a duration such as 90s or 12h${advice}`);
}

function expiryOf(fields: Fields): number | undefined {
  const time = fields.text('expiresAt');
  if (!time) return undefined;
  const timeMs = parseTime(time);
  if (timeMs !== undefined) return checkedExpiry(timeMs, time);
  throw new RowError(
    `expiresAt ${quoted(time)} is not a time such as 2030-01-31T12:00:00Z; an import reads other forms with --expiry-column expiresAt`,
  );
}

/** Checks that a record can hold an expiry. @throws RowError */
export function checkedExpiry(timeMs: number, text: string): number {
  if (timeMs < EXPIRY_END_MS) return timeMs;
  throw new RowError(`the expiry ${quoted(text)} is too late: use a time before the year 10889`);
}

/** Parses a time with a zone. `Date.parse` would move an impossible time to a possible one. */
export function parseTime(time: string): number | undefined {
  const [, day, hour = '', rest = '', zone = ''] = TIME.exec(time) ?? [];
  if (day === undefined) return undefined;
  const clock = `${hour.padStart(2, '0')}${rest}`.slice(0, '00:00:00.000'.length);
  const isDayEnd = /^24[:.0]+$/.test(clock);
  const iso = `${day}T${isDayEnd ? '00' : clock}${zone.replace('UTC', 'Z')}`;
  return unlessImpossible(
    () => Temporal.Instant.from(iso).epochMilliseconds + (isDayEnd ? DAY_MS : 0),
  );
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
  /** Only in the preview of an import. */
  readonly ttl?: string;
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
  const items = values.map(({ value, expiresAtMs, ttlMs }) => {
    const { text, encoding } = encode(value);
    const expiresAt = expiresAtMs === undefined ? undefined : new Date(expiresAtMs).toISOString();
    const item = { value: text, valueEncoding: encoding, expiresAt };
    return ttlMs === undefined ? item : { ttl: `${ttlMs}ms`, ...item };
  });
  const { text, encoding } = encode(key);
  return { key: text, encoding, ...(items.length === 1 ? items[0] : { siblings: items }) };
}
