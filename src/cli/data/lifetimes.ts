import { parseDuration } from '../../stdx/duration.js';
import { nearest, quoted } from '../../stdx/nearest.js';
import { shellQuote } from '../../stdx/shell-words.js';
import {
  findPath,
  formatPath,
  locate,
  parsePath,
  requirePath,
  unlessInvalid,
  type Columns,
  type Path,
} from './columns.js';
import { RowError } from './file-errors.js';
import type { Input } from './input.js';
import { checkedExpiry, parseTime, type RecordValue } from './records.js';
import type { Fields } from './rows.js';

/** The column that says when each row expires, and how it is written. */
export interface LifetimeOptions {
  readonly ttlColumn?: string | undefined;
  readonly expiryColumn?: string | undefined;
  /** The unit of a TTL that is a plain number. */
  readonly ttlUnit?: 's' | 'ms' | undefined;
  /** The zone of an expiry that names none, as `Z` or an offset. */
  readonly timeZone?: string | undefined;
}

/** Undefined stands for a row without an expiry of its own. */
export type Lifetime = Omit<RecordValue, 'value'> | undefined;

const EXPIRED: Lifetime = { expiresAtMs: 0 };

/** How Redis, SQL databases and Go write that a row does not expire. -0.001 is Redis's -1 ms in seconds. */
const NEVER =
  /^(?:-1(?:\.0+)?(?:e\+?0+)?|-0\.001|null|\\N|none|never|infinity|000[01]-0[01]-0[01].*|)$/i;
const NUMBER = /^-?\d+(?:\.\d+)?(?:e[+-]?\d+)?$/i;
/** As a TTL this is 31 years, and as a Unix time the year 2001, so it divides the two. */
const UNIX_TIME_MIN_S = 1e9;
/** Patterns for a name in lower case and without punctuation. */
const TTL_NAME =
  /^p?ttl|ttl(?:in)?(?:ms|millis\w*|s|secs?|seconds)?$|timetolive|^maxage|expires?(?:in|after)/;
const EXPIRY_NAME =
  /expir(?:es?|y|ation)(?:at|on|date|time(?:stamp)?|ts)*(?:ms|millis|s|secs?|seconds|utc|epoch|unix)?$|^exp$|^valid(?:until|to|thru)$/;
/** How far the search for an unused column goes: its depth, rows, and cached names. */
const SEARCH = { depth: 3, rows: 20, names: 1024 };

/** Returns the function that reads the column of a flag, if one is given. @throws KvError KV_USAGE */
export function lifetimeReader(
  input: Input,
  table: Columns,
  options: LifetimeOptions,
): { readonly path: Path; readonly read: (row: Fields, line: number) => Lifetime } | undefined {
  const { ttlColumn, expiryColumn, ttlUnit, timeZone } = options;
  const column = ttlColumn ?? expiryColumn;
  if (column === undefined) return undefined;
  const flag = ttlColumn === undefined ? '--expiry-column' : '--ttl-column';
  // JSON often leaves the field out of rows that do not expire.
  const mayComeLater =
    (table.sample.length > 0 || table.columns.length === 0) &&
    findPath(column, table) === undefined &&
    nearest(column, table.columns) === undefined;
  if (mayComeLater) input.warn(flag, `${flag}: the first rows have no field ${quoted(column)}`);
  const path = mayComeLater ? parsePath(column) : requirePath(flag, column, table);
  const unit =
    ttlUnit ?? (/^pttl$|(?:[^a-z]ms|Ms|ttlms|[Mm]illis\w*)\W*$/.test(column) ? 'ms' : 's');
  const dumpedTtl = path.at(-1) === 'expireat' ? path.with(-1, 'ttl') : undefined;
  const read = (row: Fields, line: number): Lifetime => {
    const text = scalarAt(row, path);
    // redis-dump-load gives a permanent key the time of the dump as its expiry.
    if (NEVER.test(text) || (dumpedTtl && scalarAt(row, dumpedTtl) === '-0.001')) return undefined;
    if (NUMBER.test(text) && Number(text) === 0) {
      input.warn(
        'zero',
        `0 in ${quoted(column)} is taken to mean that the row has no expiry`,
        line,
      );
      return undefined;
    }
    if (ttlColumn === undefined) return expiryIn(text, timeZone);
    if (table.sample.length === 0 && ttlUnit === undefined && /^[1-9]\d{0,2}\.\d{3}$/.test(text))
      throw new RowError(
        `the point in the TTL ${quoted(text)} may group thousands: remove it, or confirm a fraction with --ttl-unit`,
      );
    return ttlIn(text, unit, ttlUnit !== undefined);
  };
  return { path, read };
}

/** Reads a number or a duration. A negative one has run out. @throws RowError */
export function ttlIn(text: string, unit: 's' | 'ms', isUnitGiven = false): Lifetime {
  const isNumber = NUMBER.test(text);
  const ttlMs = isNumber ? Number(text) * (unit === 's' ? 1000 : 1) : parseDuration(text);
  if (ttlMs === undefined)
    throw new RowError(`the TTL ${quoted(text)} is not a number or a duration such as 3600 or 12h`);
  if (isNumber && !isUnitGiven && ttlMs >= 1000 * UNIX_TIME_MIN_S)
    throw new RowError(
      `the TTL ${quoted(text)} is over 31 years: use --expiry-column for a Unix time, or give --ttl-unit`,
    );
  return ttlMs > 0 ? { ttlMs: Math.max(1, Math.round(ttlMs)) } : EXPIRED;
}

/** Reads a date and time, or a Unix time whose size tells its unit. @throws RowError */
export function expiryIn(text: string, timeZone?: string): Lifetime {
  if (/^\d\.\d{1,5}E\+\d+$/.test(text))
    throw new RowError(`a spreadsheet has rounded the expiry ${quoted(text)}: save all its digits`);
  if (NUMBER.test(text)) {
    let timeMs = 1000 * Number(text);
    if (timeMs < 1000 * UNIX_TIME_MIN_S)
      throw new RowError(
        `the expiry ${quoted(text)} is too small for a Unix time: use --ttl-column for a time to live`,
      );
    // Milliseconds, microseconds and nanoseconds all lie after the year 5000 if taken as seconds.
    for (let step = 0; step < 3 && timeMs >= 1e14; step++) timeMs /= 1000;
    return { expiresAtMs: checkedExpiry(Math.round(timeMs), text) };
  }
  const time = text.replace(/^\d{4}-\d\d-\d\d$/, '$& 00:00');
  const timeMs = parseTime(time) ?? parseTime(time + (timeZone ?? ''));
  if (timeMs !== undefined) return { expiresAtMs: checkedExpiry(timeMs, text) };
  const problem =
    parseTime(`${time}Z`) === undefined
      ? 'is not a Unix time or a time such as 2030-01-31T12:00:00Z'
      : 'has no time zone: give one with --time-zone, such as UTC';
  throw new RowError(`the expiry ${quoted(text)} ${problem}`);
}

/** Looks through typed wrappers, such as MongoDB's `{"$date":…}` and DynamoDB's `{"N":…}`. */
function scalarAt(row: Fields, path: Path): string {
  let [fields, name] = locate(row, path);
  for (let depth = 0; depth < SEARCH.depth; depth++) {
    const inside = fields?.inside(name);
    const [only, other] = inside?.names ?? [];
    if (only === undefined || other !== undefined || !/^(?:\$\w+|[NS])$/.test(only)) break;
    [fields, name] = [inside, only];
  }
  return fields?.text(name)?.trim() ?? '';
}

/** Warns of the first column that probably holds an expiry, although no flag names it. */
export class UnusedLifetimes {
  readonly #input: Input;
  /** The paths of the key and the value, and the names that have been checked. */
  readonly #checked: Set<string>;

  constructor(input: Input, used: readonly Path[]) {
    this.#input = input;
    this.#checked = new Set(used.map(formatPath));
  }

  /** Looks at the columns and inside the first rows, so that the warning precedes the first write. */
  checkTable({ columns, sample }: Columns): void {
    const visit = (fields: Fields, path: Path): void => {
      for (const name of fields.names.slice(0, SEARCH.names)) {
        this.#check([...path, name], () => scalarAt(fields, [name]));
        const inside = path.length + 1 < SEARCH.depth ? fields.inside(name) : undefined;
        if (inside !== undefined) visit(inside, [...path, name]);
      }
    };
    for (const fields of sample.slice(0, SEARCH.rows)) unlessInvalid(() => visit(fields, []));
    for (const name of columns) this.#check([name], () => '');
  }

  /** A JSON row may have a field that the first rows lack. */
  checkRow(fields: Fields, line: number): void {
    for (const name of fields.names)
      if (!this.#checked.has(name)) this.#check([name], () => scalarAt(fields, [name]), line);
  }

  #check(path: Path, example: () => string, line?: number): void {
    const column = formatPath(path);
    if (this.#checked.has(column)) return;
    if (this.#checked.size < SEARCH.names) this.#checked.add(column);
    const plain = (path.at(-1) ?? '').toLowerCase().replaceAll(/[^a-z\d]/g, '');
    if (!TTL_NAME.test(plain) && !EXPIRY_NAME.test(plain)) return;
    const number = NUMBER.test(example()) ? Number(example()) : 0;
    const isTtl = number > 0 ? number < UNIX_TIME_MIN_S : TTL_NAME.test(plain);
    const flag = `${isTtl ? '--ttl-column' : '--expiry-column'} ${shellQuote(column)}`;
    this.#input.warn(
      'unused expiry',
      `${quoted(column)} looks like an expiry, but the keys are stored without it: to apply it, pass ${flag}`,
      line,
    );
  }
}
