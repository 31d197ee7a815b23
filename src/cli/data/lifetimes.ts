import { nearest, quoted } from '../../stdx/nearest.js';
import { shellQuote } from '../../stdx/shell-words.js';
import { NUMBER, provenStyle, type DecimalMark, type TypeOptions } from './cell-types.js';
import {
  findColumn,
  findPath,
  formatPath,
  locate,
  parsePath,
  requirePath,
  unlessInvalid,
  type Path,
} from './columns.js';
import { expiryReader, isCompactDate, type ExpiryOptions } from './expiry-text.js';
import { Doubt } from './file-errors.js';
import type { Input } from './input.js';
import type { RecordValue } from './records.js';
import type { Fields } from './rows.js';
import type { Table } from './table.js';
import {
  amountIn,
  DAY_MS,
  durationIn,
  PLAIN_NUMBER,
  ttlOfAmount,
  unitName,
  unitSpelt,
  UNIX_TIME_MIN_S,
  type TtlUnit,
} from './ttl-text.js';

/** The column that says when each row expires, and how it is written. */
export interface LifetimeOptions extends ExpiryOptions, Pick<TypeOptions, 'decimal' | 'numbers'> {
  readonly ttlColumn?: string | undefined;
  readonly expiryColumn?: string | undefined;
  /** The unit of a TTL that is a plain number. */
  readonly ttlUnit?: TtlUnit | undefined;
  /** What a TTL of 0 or an expiry at the start of 1970 stands for. */
  readonly zeroMeans?: 'never' | 'expired' | undefined;
  /** No column is an expiry, whatever its name. */
  readonly noExpiryColumn?: boolean | undefined;
}

/** Undefined stands for a row without an expiry of its own. */
export type Lifetime = Omit<RecordValue, 'value'> | 'never' | undefined;

/** How SQL databases and Go write a missing value. */
const UNSET = /^(?:null|\\N|none|000[01]-0[01]-0[01].*|)$/i;
const NEVER = /^(?:never|infinity)$/i;
/** Patterns for a name in lower case and without punctuation. */
const TTL_NAME =
  /^p?ttl|ttls?$|(?:ttl|expir[a-z]+|retention|lifetime|valid(?:ity|for)?)(?:in)?(?:mins?|minutes|hours|hrs|days|weeks|months|years)$|(?:ttl|retention|lifetime)(?:in)?(?:ms|millis\w*|secs?|seconds)$|(?:time|s)tolive|^maxage|^retention$|^lifetime$|expires?(?:in|after)/;
const EXPIRY_NAME =
  /expir(?:es?|y|ation)(?:at|on|date|time(?:stamp)?|ts)*(?:ms|millis|s|secs?|seconds|utc|epoch|unix)?$|^exp$|expired(?:at|on)$|^notafter$|valid(?:until|till|to|thru)$/;
/** How far the search for an unused column goes: its depth, and cached names. */
const SEARCH = { depth: 3, names: 1024 };

/** The only names that give a number its unit. `ttl_min` may be a minimum, and `ttl_us` a region. */
const TTL_WITH_UNIT =
  /^ttl[ _-]?(|ms|millis|milliseconds|s|secs?|seconds|mins|minutes|h|hours|d|days|weeks)$/i;

interface LifetimeReader {
  readonly path: Path;
  readonly cell: (row: Fields) => string;
  readonly read: (row: Fields, line: number) => Lifetime;
}

/** Returns the function that reads the column of a flag, if one is given. @throws KvError KV_USAGE */
export function lifetimeReader(
  input: Input,
  source: Table,
  options: LifetimeOptions,
): LifetimeReader | undefined {
  const { ttlColumn, expiryColumn, zeroMeans } = options;
  const table = { columns: source.layout.columns, sample: source.sample };
  const column = ttlColumn ?? expiryColumn;
  if (column === undefined) return undefined;
  const flag = ttlColumn === undefined ? '--expiry-column' : '--ttl-column';
  // JSON often leaves the field out of rows that do not expire.
  const mayComeLater =
    (table.sample.length > 0 || table.columns.length === 0) &&
    findPath(column, table) === undefined &&
    nearest(column, table.columns) === undefined;
  if (!mayComeLater) input.sample.hasColumn = true;
  const path = mayComeLater ? parsePath(column) : requirePath(flag, column, table);
  const sample =
    source.firstCells?.(path[0]!) ??
    table.sample.map((row) => unlessInvalid(() => scalarAt(row, path)) ?? '');
  const expiryIn = expiryReader({ name: column, sample }, options);
  const ttl = ttlReader({ path, sample }, source.layout, options);
  const dumpedTtl = path.at(-1) === 'expireat' ? path.with(-1, 'ttl') : undefined;
  const read = (row: Fields, line: number): Lifetime => {
    const text = scalarAt(row, path);
    if (text !== '') input.sample.hasColumn = true;
    // redis-dump-load gives a permanent key the time of the dump as its expiry.
    if (NEVER.test(text) || (dumpedTtl && scalarAt(row, dumpedTtl) === '-0.001')) return 'never';
    if (UNSET.test(text)) return undefined;
    const amount = ttlColumn === undefined ? amountIn(text) : ttl.amountOf(text, row);
    // Redis writes -1 for no expiry, and some tools divide that by 1,000.
    if (amount === -1 || amount === -0.001) return 'never';
    if (amount !== 0) {
      if (ttlColumn !== undefined)
        return livingFor(ttl.read(text, row, (message) => input.warn('unit', message, line)));
      const expiresAtMs = expiryIn(text);
      if (expiresAtMs >= DAY_MS) return { expiresAtMs };
    }
    if (zeroMeans !== undefined) return zeroMeans === 'never' ? zeroMeans : livingFor(0);
    throw new Doubt(
      `${quoted(text)} in ${quoted(column)} has two meanings: pass --zero-means never or expired`,
    );
  };
  return { path, read, cell: (row) => scalarAt(row, path) };
}

/** A TTL that is not positive has run out. */
export function livingFor(ttlMs: number): Lifetime {
  return ttlMs > 0 ? { ttlMs: Math.max(1, Math.round(ttlMs)) } : { expiresAtMs: 0 };
}

/** A number takes its unit from the flag, its row or the column's name, in that order. */
function ttlReader(
  { path, sample }: { readonly path: Path; readonly sample: readonly string[] },
  { columns, separator }: Table['layout'],
  options: LifetimeOptions,
) {
  const given = options.ttlUnit;
  const word = TTL_WITH_UNIT.exec(path.at(-1) ?? '')?.[1];
  const named = word ? unitSpelt(word) : undefined;
  const column = quoted(formatPath(path));
  // --number has already respelt its columns.
  const isRespelt = options.numbers?.some((name) => findColumn(name, columns) === path[0]);
  const numbers = sample.map((cell) => cell.replace(/(?<=\d)\s?\p{L}+$/u, ''));
  const textMark = isRespelt ? 'point' : (options.decimal ?? provenStyle(NUMBER, numbers));
  // A number in JSON has a point, whatever the strings beside it have.
  const markOf = (row: Fields): DecimalMark | undefined => {
    const [fields, name] = locate(row, path);
    return fields?.isText(name) === true ? textMark : undefined;
  };
  const advice = separator && 'pass --decimal point or comma';
  const amountOf = (text: string, row: Fields): number | undefined =>
    amountIn(text, markOf(row), advice);
  const read = (text: string, row: Fields, warn: (message: string) => void): number => {
    const mark = markOf(row);
    const amount = amountIn(text, mark, advice);
    if (advice && mark === undefined && /^[1-9]\d{0,2}\.\d{3}(?![\d.])/.test(text))
      throw new Doubt(`the point in the TTL ${quoted(text)} may group thousands: ${advice}`);
    if (amount === undefined) return durationIn(text, mark);
    const own = unitField(row, path);
    if (given !== undefined) {
      const other = own?.unit ?? named ?? given;
      if (other !== given)
        warn(`--ttl-unit applies to ${column}, although the file says ${unitName(other)}`);
      return ttlOfAmount(amount, given, true);
    }
    if (own?.isOwn === true && own.unit !== undefined) return ttlOfAmount(amount, own.unit, true);
    if (own !== undefined)
      throw new Doubt(`${quoted(own.field)} may hold the unit of ${column}: pass --ttl-unit`);
    if (word === undefined)
      throw new Doubt(`${quoted(text)} in ${column} has no unit: pass --ttl-unit, such as s or d`);
    if (isCompactDate(text))
      throw new Doubt(
        `the TTL ${quoted(text)} may be a date: use --expiry-column, or pass --ttl-unit`,
      );
    return ttlOfAmount(amount, named ?? 's');
  };
  return { amountOf, read };
}

/** Finds the field beside a TTL that may name its unit. Only `ttl_unit` is the own field of `ttl`. */
function unitField(row: Fields, path: Path) {
  const [fields, name] = locate(row, path);
  const found = (fields?.names ?? []).flatMap((field) => {
    const text = /units?$/i.test(field) ? fields?.text(field)?.trim() : undefined;
    const isOwn = Boolean(text) && plainName(field) === `${plainName(name)}unit`;
    const unit = !text || text === 'M' ? undefined : unitSpelt(text);
    return isOwn || unit !== undefined ? [{ field, unit, isOwn }] : [];
  });
  return found.find(({ isOwn }) => isOwn) ?? found[0];
}

const plainName = (name: string): string => name.toLowerCase().replaceAll(/[^a-z\d]/g, '');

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

/** Returns the flag that would apply a field, if its name is that of a TTL or an expiry. */
export function lifetimeFlag(fields: Fields, path: Path): string | undefined {
  const plain = plainName(path.at(-1) ?? '');
  if (!TTL_NAME.test(plain) && !EXPIRY_NAME.test(plain)) return undefined;
  const text = scalarAt(fields, path.slice(-1));
  const number = PLAIN_NUMBER.test(text) && !isCompactDate(text) ? Number(text) : 0;
  const isTtl = number > 0 ? number < UNIX_TIME_MIN_S : TTL_NAME.test(plain);
  return `${isTtl ? '--ttl-column' : '--expiry-column'} ${shellQuote(formatPath(path))}`;
}

/**
 * Returns the function that throws a Doubt if a row has a field that may be its expiry. `used` are
 * the paths of the key and the value.
 */
export function unusedLifetimeCheck(used: readonly Path[]): (row: Fields) => void {
  const usedPaths = new Set(used.map(formatPath));
  const harmless = new Set<string>();
  const visit = (fields: Fields, outer: Path): void => {
    const { names } = fields;
    // The elements of an array expire on their own, if at all.
    if (outer.length > 0 && names[0] === '0') return;
    for (const name of names) {
      if (!harmless.has(name)) {
        const path = [...outer, name];
        const flag = lifetimeFlag(fields, path);
        if (flag === undefined && harmless.size < SEARCH.names) harmless.add(name);
        if (flag !== undefined && !usedPaths.has(formatPath(path)))
          throw new Doubt(
            `${quoted(formatPath(path))} looks like an expiry: pass ${flag} to apply it, or --no-expiry-column if it is only data`,
          );
      }
      const inside =
        outer.length + 1 < SEARCH.depth ? unlessInvalid(() => fields.inside(name)) : undefined;
      if (inside !== undefined) visit(inside, [...outer, name]);
    }
  };
  return (row) => visit(row, []);
}
