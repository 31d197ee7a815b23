import { quoted } from '../../stdx/nearest.js';
import { NUMBER, provenStyle, type DecimalMark, type TypeOptions } from './cell-types.js';
import {
  findColumn,
  formatPath,
  locate,
  plainName,
  scalarAt,
  unlessInvalid,
  type Path,
} from './columns.js';
import { expiryReader, isCompactDate, type ExpiryOptions } from './expiry-text.js';
import { Doubt } from './file-errors.js';
import type { Input } from './input.js';
import { optionalColumn, type OptionalColumn } from './optional-column.js';
import type { RecordValue } from './records.js';
import type { Fields } from './rows.js';
import type { Table } from './table.js';
import {
  amountIn,
  DAY_MS,
  durationIn,
  ttlOfAmount,
  unitName,
  unitSpelt,
  type TtlUnit,
} from './ttl-text.js';

/** The columns that say when each row expires, and how they are written. */
export interface LifetimeOptions extends ExpiryOptions, Pick<TypeOptions, 'decimal' | 'numbers'> {
  readonly ttlColumn?: string | readonly string[] | undefined;
  readonly expiryColumn?: string | readonly string[] | undefined;
  /** The unit of a TTL that is a plain number. */
  readonly ttlUnit?: TtlUnit | undefined;
  /** What a TTL of 0 or an expiry at the start of 1970 stands for. */
  readonly zeroMeans?: 'never' | 'expired' | undefined;
  /** No other column is an expiry, whatever its name. */
  readonly noExpiryColumn?: boolean | undefined;
}

/** Undefined stands for a row without an expiry of its own. */
export type Lifetime = Omit<RecordValue, 'value'> | 'never' | undefined;

/** How SQL databases and Go write a missing value. */
export const UNSET = /^(?:null|\\N|none|000[01]-0[01]-0[01].*|)$/i;
const NEVER = /^(?:never|infinity)$/i;

/** The only names that give a number its unit. `ttl_min` may be a minimum, and `ttl_us` a region. */
const TTL_WITH_UNIT =
  /^(?:expiration[ _-]?)?ttl[ _-]?(|ms|millis|milliseconds|s|secs?|seconds|mins|minutes|h|hours|d|days|weeks)$/i;

export interface LifetimeColumn extends OptionalColumn {
  /** The paths that it accounts for. redis-dump-load writes each lifetime as `ttl` and as `expireat`. */
  readonly paths: readonly Path[];
  readonly read: (row: Fields, line: number) => Lifetime;
}

/** Returns the columns that the flags name. @throws KvError KV_USAGE */
export function lifetimeColumns(
  input: Input,
  table: Table,
  options: LifetimeOptions,
): readonly LifetimeColumn[] {
  const named = (flag: string, names: string | readonly string[] = []) =>
    [names].flat().map((name) => optionalColumn(input, table, { flag, name }));
  const ttls = named('--ttl-column', options.ttlColumn);
  return [...ttls, ...named('--expiry-column', options.expiryColumn)].map((column) => {
    const { path } = column;
    const name = path.at(-1) ?? '';
    const isDumped = path.length > 1 && ['ttl', 'expireat'].includes(name);
    const paths = isDumped ? [path.with(-1, 'ttl'), path.with(-1, 'expireat')] : [path];
    // Of several columns, --ttl-unit is for those whose name has no unit.
    const hasOwnUnit = ttls.length > 1 && TTL_WITH_UNIT.test(name);
    const reading = { ...options, input, table, ttlUnit: hasOwnUnit ? undefined : options.ttlUnit };
    return { ...column, paths, read: lifetimeReader(column, ttls.includes(column), reading) };
  });
}

/** Whether the first lifetime ends before the second. One that is given ends before one that is not. */
export function endsBefore(one: Lifetime, other: Lifetime): boolean {
  if (one === undefined || other === undefined) return one !== undefined;
  if (one === 'never' || other === 'never') return one !== 'never';
  const nowMs = Date.now();
  const endMs = ({ expiresAtMs, ttlMs = 0 }: typeof one): number => expiresAtMs ?? nowMs + ttlMs;
  return endMs(one) < endMs(other);
}

function lifetimeReader(
  { name, path, cell }: OptionalColumn,
  isTtl: boolean,
  options: LifetimeOptions & { readonly input: Input; readonly table: Table },
): LifetimeColumn['read'] {
  const { input, table, zeroMeans } = options;
  const sample =
    table.firstCells?.(path[0]!) ?? table.sample.map((row) => unlessInvalid(() => cell(row)) ?? '');
  const expiryIn = expiryReader({ name, sample }, options);
  const ttl = ttlReader({ path, sample }, table.layout, options);
  const dumpedTtl = path.at(-1) === 'expireat' ? path.with(-1, 'ttl') : undefined;
  return (row, line) => {
    const text = cell(row);
    // redis-dump-load gives a permanent key the time of the dump as its expiry.
    if (NEVER.test(text) || (dumpedTtl && scalarAt(row, dumpedTtl) === '-0.001')) return 'never';
    if (UNSET.test(text)) return undefined;
    const amount = isTtl ? ttl.amountOf(text, row) : amountIn(text);
    // Redis writes -1 for no expiry, and some tools divide that by 1,000.
    if (amount === -1 || amount === -0.001) return 'never';
    if (amount !== 0) {
      if (isTtl)
        return livingFor(ttl.read(text, row, (message) => input.warn('unit', message, line)));
      const expiresAtMs = expiryIn(text);
      if (expiresAtMs >= DAY_MS) return { expiresAtMs };
    }
    if (zeroMeans !== undefined) return zeroMeans === 'never' ? zeroMeans : livingFor(0);
    throw new Doubt(
      `${quoted(text)} in ${quoted(name)} has two meanings: pass --zero-means never or expired`,
      { zeroMeans: 'never' },
    );
  };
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
  const assumed = { ttlUnit: 's' } as const;
  const advice = separator && 'pass --decimal point or comma';
  const amountOf = (text: string, row: Fields): number | undefined =>
    amountIn(text, markOf(row), advice);
  const read = (text: string, row: Fields, warn: (message: string) => void): number => {
    const mark = markOf(row);
    const amount = amountIn(text, mark, advice);
    if (advice && mark === undefined && /^[1-9]\d{0,2}\.\d{3}(?![\d.])/.test(text))
      throw new Doubt(`the point in the TTL ${quoted(text)} may group thousands: ${advice}`, {
        decimal: 'point',
      });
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
      throw new Doubt(
        `${quoted(own.field)} may hold the unit of ${column}: pass --ttl-unit`,
        assumed,
      );
    if (word === undefined)
      throw new Doubt(
        `${quoted(text)} in ${column} has no unit: pass --ttl-unit, such as s or d`,
        assumed,
      );
    if (isCompactDate(text))
      throw new Doubt(
        `the TTL ${quoted(text)} may be a date: use --expiry-column, or pass --ttl-unit`,
        assumed,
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
