/* Finds the fields that seem to say when a value expires or how it is encoded, but that no flag names. */
import { quoted } from '../../stdx/nearest.js';
import { shellQuote } from '../../stdx/shell-words.js';
import { formatPath, locate, plainName, scalarAt, unlessInvalid, type Path } from './columns.js';
import { isCompactDate } from './expiry-text.js';
import { Doubt, type Assumed } from './file-errors.js';
import { UNSET } from './lifetimes.js';
import type { Fields } from './rows.js';
import { PLAIN_NUMBER, UNIX_TIME_MIN_S } from './ttl-text.js';

/** Patterns for a name in lower case and without punctuation. */
const TTL_NAME =
  /^p?ttl(?!.*units?$)|ttls?$|(?:ttl|expir[a-z]+|retention|lifetime|valid(?:ity|for)?)(?:in)?(?:mins?|minutes|hours|hrs|days|weeks|months|years)$|(?:ttl|retention|lifetime)(?:in)?(?:ms|millis\w*|secs?|seconds)$|(?:time|s)tolive|^maxage|^retention$|^lifetime$|expires?(?:in|after)/;
const EXPIRY_NAME =
  /expir(?:es?|y|ation)(?:at|on|date|time(?:stamp)?|ts)*(?:ms|millis|s|secs?|seconds|utc|epoch|unix)?$|^exp$|expired(?:at|on)$|^notafter$|valid(?:until|till|to|thru)$/;
/** Captures the column that the field describes, and whether the field is a yes or no for base64. */
const ENCODING_NAME = /^(.*?)(?:(?:is)?(base64|b64)(?:encoded)?|encoding)$/;
/** How far the search for an unused column goes: its depth, and cached names. */
const SEARCH = { depth: 3, names: 1024 };

/** How the keys and values of a file are written. */
export interface EncodingOptions {
  /** A record's own encodings override these. */
  readonly keyEncoding?: string | undefined;
  readonly valueEncoding?: string | undefined;
  /** The column that says how each row's value is written. It overrides `valueEncoding`. */
  readonly valueEncodingColumn?: string | undefined;
  /** The fields that the import treats as absent. */
  readonly ignoredFields?: readonly string[] | undefined;
}

/** The flag that would apply a field, as it is typed and as an option. */
export interface FieldFlag {
  readonly typed: string;
  readonly assumed: Assumed;
}

/** Returns the flag for a field whose name is that of a TTL or an expiry. */
export function lifetimeFlag(fields: Fields, path: Path): FieldFlag | undefined {
  const plain = plainName(path.at(-1) ?? '');
  if (!TTL_NAME.test(plain) && !EXPIRY_NAME.test(plain)) return undefined;
  const text = scalarAt(fields, path.slice(-1));
  const number = PLAIN_NUMBER.test(text) && !isCompactDate(text) ? Number(text) : 0;
  const isTtl = number > 0 ? number < UNIX_TIME_MIN_S : TTL_NAME.test(plain);
  const column = formatPath(path);
  return isTtl
    ? { typed: `--ttl-column ${shellQuote(column)}`, assumed: { ttlColumn: column } }
    : { typed: `--expiry-column ${shellQuote(column)}`, assumed: { expiryColumn: column } };
}

/**
 * Returns the function that throws a Doubt if a row has a field that may be its expiry. `used` are the
 * paths that flags name. If one of them `hasLifetime`, another field counts only where it holds a time.
 */
export function unusedLifetimeCheck(
  used: readonly Path[],
  hasLifetime: boolean,
): (row: Fields) => void {
  const usedPaths = new Set(used.map(formatPath));
  const harmless = new Set(used.flatMap((path) => (path.length === 1 ? path : [])));
  const check = (fields: Fields, name: string, outer: Path): void => {
    const column = formatPath([...outer, name]);
    if (usedPaths.has(column)) return;
    const flag = lifetimeFlag(fields, [...outer, name]);
    if (flag === undefined) {
      if (harmless.size < SEARCH.names) harmless.add(name);
      return;
    }
    const text = scalarAt(fields, [name]);
    if (hasLifetime && (UNSET.test(text) || !/\d/.test(text))) return;
    throw new Doubt(
      `${quoted(column)} looks like an expiry: pass ${flag.typed} to apply it, or --no-expiry-column if it is only data`,
      flag.assumed,
    );
  };
  const visit = (fields: Fields, outer: Path): void => {
    const { names } = fields;
    // The elements of an array expire on their own, if at all.
    if (outer.length > 0 && names[0] === '0') return;
    for (const name of names) {
      if (!harmless.has(name)) check(fields, name, outer);
      if (outer.length + 1 === SEARCH.depth || !fields.isNested(name)) continue;
      const inside = unlessInvalid(() => fields.inside(name));
      if (inside !== undefined) visit(inside, [...outer, name]);
    }
  };
  return (row) => visit(row, []);
}

/** Returns the encoding that a field names, such as `base64` for `true`. An empty field names none. */
export function encodingIn(text: string): string | undefined {
  if (UNSET.test(text)) return undefined;
  if (/^(?:true|t|yes|y|1)$/i.test(text)) return 'base64';
  const isPlain = /^(?:false|f|no|n|0|utf-8|string|text|plain)$/i.test(text);
  return isPlain ? 'utf8' : text.toLowerCase();
}

/** Reads a field such as `"base64": true` or `"body_encoding": "hex"`. `subject` is `body`, or empty. */
function encodingMark(fields: Fields, name: string) {
  if (!/64|encoding/i.test(name)) return undefined;
  const [, subject, yesOrNo] = ENCODING_NAME.exec(plainName(name)) ?? [];
  const text = scalarAt(fields, [name]);
  const isMark = yesOrNo !== undefined || /^(?:base64|hex)$/i.test(text);
  const encoding = isMark ? encodingIn(text) : undefined;
  if (subject === undefined || !/^(?:utf8|base64|hex)$/.test(encoding ?? '')) return undefined;
  return { subject, encoding };
}

/** Returns the flag for a field that says how the value is encoded. */
export function encodingFlag(fields: Fields, path: Path): FieldFlag | undefined {
  const subject = encodingMark(fields, path.at(-1) ?? '')?.subject;
  if (subject === undefined || subject === 'key') return undefined;
  const column = formatPath(path);
  const typed = `--value-encoding-column ${shellQuote(column)}`;
  return { typed, assumed: { valueEncodingColumn: column } };
}

/**
 * Returns the function that throws a Doubt if a field beside the value gives it, or the key, another
 * encoding than the flags do.
 */
export function unusedEncodingCheck(
  { key, value }: { readonly key: readonly Path[]; readonly value: Path },
  options: EncodingOptions,
): (row: Fields) => void {
  const { keyEncoding, valueEncoding = 'utf8', valueEncodingColumn, ignoredFields } = options;
  const keyNames = key.map((path) => plainName(path.at(-1) ?? ''));
  return (row) => {
    const [fields, valueName] = locate(row, value);
    if (fields === undefined) return;
    for (const name of fields.names) {
      const mark = name === valueName ? undefined : encodingMark(fields, name);
      if (mark === undefined) continue;
      const path = value.with(-1, name);
      const column = formatPath(path);
      if (ignoredFields?.includes(column) === true) continue;
      const { subject, encoding } = mark;
      const described =
        (subject && fields.names.find((one) => plainName(one) === subject)) || valueName;
      const isOfKey = described !== valueName && keyNames.includes(subject);
      if (isOfKey && keyEncoding === undefined && encoding !== 'utf8')
        throw new Doubt(
          `${quoted(column)} says that the key is in ${encoding}: pass --key-encoding ${encoding} to decode every key, or utf8 to keep the text`,
          { keyEncoding: 'utf8' },
        );
      if (described !== valueName || encoding === valueEncoding) continue;
      const flag = valueEncodingColumn === undefined ? encodingFlag(fields, path) : undefined;
      if (flag !== undefined)
        throw new Doubt(
          `${quoted(column)} seems to say how the value is encoded: pass ${flag.typed} to apply it, or --ignore-fields ${shellQuote(column)}`,
          flag.assumed,
        );
    }
  };
}
