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
  type Columns,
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
  durationIn,
  PLAIN_NUMBER,
  ttlOfAmount,
  unitName,
  unitSpelt,
  UNIX_TIME_MIN_S,
  type TtlUnit,
  type Warn,
} from './ttl-text.js';

/** The column that says when each row expires, and how it is written. */
export interface LifetimeOptions extends ExpiryOptions, Pick<TypeOptions, 'decimal' | 'numbers'> {
  readonly ttlColumn?: string | undefined;
  readonly expiryColumn?: string | undefined;
  /** The unit of a TTL that is a plain number. */
  readonly ttlUnit?: TtlUnit | undefined;
}

/** Undefined stands for a row without an expiry of its own. */
export type Lifetime = Omit<RecordValue, 'value'> | undefined;

/** How SQL databases and Go write that a row does not expire. */
const NEVER = /^(?:null|\\N|none|never|infinity|000[01]-0[01]-0[01].*|)$/i;
/** Patterns for a name in lower case and without punctuation. */
const TTL_NAME =
  /^p?ttl|ttls?$|(?:ttl|expir[a-z]+|retention|lifetime|valid(?:ity|for)?)(?:in)?(?:mins?|minutes|hours|hrs|days|weeks|months|years)$|(?:ttl|retention|lifetime)(?:in)?(?:ms|millis\w*|secs?|seconds)$|(?:time|s)tolive|^maxage|expires?(?:in|after)/;
const EXPIRY_NAME =
  /expir(?:es?|y|ation)(?:at|on|date|time(?:stamp)?|ts)*(?:ms|millis|s|secs?|seconds|utc|epoch|unix)?$|^exp$|^valid(?:until|to|thru)$/;
/** How far the search for an unused column goes: its depth, rows, and cached names. */
const SEARCH = { depth: 3, rows: 20, names: 1024 };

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
  const { ttlColumn, expiryColumn } = options;
  const table = { columns: source.layout.columns, sample: source.sample };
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
  const sample =
    source.firstCells?.(path[0]!) ??
    table.sample.map((row) => unlessInvalid(() => scalarAt(row, path)) ?? '');
  const expiryIn = expiryReader({ name: column, sample }, options);
  const ttl = ttlReader({ path, sample }, source.layout, options);
  const dumpedTtl = path.at(-1) === 'expireat' ? path.with(-1, 'ttl') : undefined;
  const read = (row: Fields, line: number): Lifetime => {
    const text = scalarAt(row, path);
    // redis-dump-load gives a permanent key the time of the dump as its expiry.
    if (NEVER.test(text) || (dumpedTtl && scalarAt(row, dumpedTtl) === '-0.001')) return undefined;
    const warn: Warn = (topic, message) => input.warn(topic, message, line);
    const amount = ttlColumn === undefined ? amountIn(text) : ttl.amountOf(text, row);
    // Redis writes -1 for no expiry, and some tools divide that by 1,000.
    if (amount === -1 || amount === -0.001) return undefined;
    if (amount === 0) {
      warn('zero', `0 in ${quoted(column)} is taken to mean that the row has no expiry`);
      return undefined;
    }
    return ttlColumn === undefined
      ? { expiresAtMs: expiryIn(text, warn) }
      : livingFor(ttl.read(text, row, warn));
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
  const read = (text: string, row: Fields, warn: Warn): number => {
    const mark = markOf(row);
    const amount = amountIn(text, mark, advice);
    if (advice && mark === undefined && /^[1-9]\d{0,2}\.\d{3}(?![\d.])/.test(text))
      throw new Doubt(`the point in the TTL ${quoted(text)} may group thousands: ${advice}`);
    if (amount === undefined) return durationIn(text, warn, mark);
    const own = unitField(row, path);
    if (given !== undefined) {
      const other = own?.unit ?? named ?? given;
      if (other !== given)
        warn('unit', `--ttl-unit applies to ${column}, although the file says ${unitName(other)}`);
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
    const plain = plainName(path.at(-1) ?? '');
    if (!TTL_NAME.test(plain) && !EXPIRY_NAME.test(plain)) return;
    const number =
      PLAIN_NUMBER.test(example()) && !isCompactDate(example()) ? Number(example()) : 0;
    const isTtl = number > 0 ? number < UNIX_TIME_MIN_S : TTL_NAME.test(plain);
    const flag = `${isTtl ? '--ttl-column' : '--expiry-column'} ${shellQuote(column)}`;
    this.#input.warn(
      'unused expiry',
      `${quoted(column)} looks like an expiry, but the keys are stored without it: to apply it, pass ${flag}`,
      line,
    );
  }
}
