import { badUsage } from '../../core/errors.js';
import { quoted, shortened } from '../../stdx/nearest.js';
import {
  findColumn,
  findPath,
  hasTwoMeanings,
  listColumns,
  locate,
  requirePath,
  type Path,
} from './columns.js';
import { ExtraFields } from './extra-fields.js';
import { RowError } from './file-errors.js';
import type { Input } from './input.js';
import { ENTRIES_ADVICE } from './json-table.js';
import { compileKey, templateColumns } from './key-template.js';
import {
  lifetimeReader,
  UnusedLifetimes,
  type Lifetime,
  type LifetimeOptions,
} from './lifetimes.js';
import { decodingAdvice, storeOf, type OtherStore } from './other-stores.js';
import {
  decodeBytes,
  RECORD_FIELDS,
  recordKey,
  recordValues,
  STORED_FIELDS,
  type KeyRecord,
} from './records.js';
import {
  checkBytes,
  DUMP_DETAILS,
  DUMP_LIFETIMES,
  dumpedLifetime,
  dumpedName,
  entriesDumpAdvice,
  isRedisDump,
  namesDatabases,
  redisLossCheck,
} from './redis-dumps.js';
import type { Fields } from './rows.js';
import type { Table } from './table.js';
import { ttlInWords } from './ttl-text.js';

/** Where a row has its key and value, and how they are written. */
export interface MappingOptions extends LifetimeOptions {
  /** A column or a template. Without it, the rows must be records as `kv export` writes them. */
  readonly key?: string | undefined;
  /** The column that holds the value. By default, the value is the whole row. */
  readonly value?: string | undefined;
  /** A record's own encodings override these. */
  readonly keyEncoding?: string | undefined;
  readonly valueEncoding?: string | undefined;
}

const LIFETIME_FLAGS: Readonly<Record<string, string>> = {
  ttl: '--ttl-column',
  expiresAt: '--expiry-column',
};

interface ValueOptions extends MappingOptions {
  /** The column that a flag names as the TTL or expiry. It is not read as a record's field. */
  readonly lifetimeColumn: string | undefined;
}

/** @throws RowError */
type Mapping = (fields: Fields, line: number) => KeyRecord;

/** Returns the function that turns a row into a key and its values. @throws KvError KV_USAGE */
export function rowMapping(input: Input, table: Table, options: MappingOptions): Mapping {
  const { layout, sample } = table;
  const lifetime = lifetimeReader(input, table, options);
  const isDump = isRedisDump(sample);
  const mapping = isDump && options.key === undefined ? dumpMapping : valueMapping;
  const map = mapping(input, table, { ...options, lifetimeColumn: lifetime?.path[0] });
  const isEntries = options.value === 'value.value' && entriesDumpAdvice(sample) !== undefined;
  const checkLoss =
    (isDump && !namesDatabases(sample)) || isEntries
      ? redisLossCheck(input, options.key ?? '', isEntries)
      : undefined;
  const mayBeRedis = isEntries || ['key', 'type'].every((name) => layout.columns.includes(name));
  for (const fields of sample) checkLoss?.(fields);
  return (fields, line) => {
    const record = map(fields, line);
    checkLoss?.(fields, line);
    if (mayBeRedis) checkBytes(fields, isEntries, (topic, text) => input.warn(topic, text, line));
    const own = lifetime?.read(fields, line);
    const timed = withLifetime(record, own);
    input.sample.text ??= sampleOf(timed, own && lifetime?.cell(fields), fields);
    return timed;
  };
}

/** Says how a row's lifetime is read. Without a `cell`, it comes from the fields of a record or a dump. */
function sampleOf(
  { values }: KeyRecord,
  cell: string | undefined,
  row: Fields,
): string | undefined {
  const { ttlMs, expiresAtMs = 0 } = values[0] ?? {};
  if (ttlMs === undefined && expiresAtMs <= 0) return undefined;
  const names =
    ttlMs === undefined ? ['expiresAt', 'expiration', 'expireat', 'ttl'] : ['pttl', 'ttl'];
  const text = cell ?? names.map((name) => row.text(name)).find((one) => one && one !== '-1');
  const reading = ttlMs === undefined ? new Date(expiresAtMs).toISOString() : ttlInWords(ttlMs);
  return text && `${shortened(text)} is read as ${reading}`;
}

function withLifetime(record: KeyRecord, lifetime: Lifetime): KeyRecord {
  if (lifetime === undefined) return record;
  return {
    key: record.key,
    isChange: record.isChange,
    values: record.values.map(({ value }) => ({ value, ...lifetime })),
  };
}

/** The first rows only suggest a dump, so each row is still read as a record, with all its own fields. */
function dumpMapping(input: Input, { sample }: Table, options: ValueOptions): Mapping {
  const { lifetimeColumn, keyEncoding, valueEncoding } = options;
  const known = [...RECORD_FIELDS, ...(namesDatabases(sample) ? DUMP_LIFETIMES : DUMP_DETAILS)];
  const extra = new ExtraFields(input, STORED_FIELDS, new Set(known));
  const unused = new UnusedLifetimes(
    input,
    known.map((name) => [name]),
  );
  return (whole, line) => {
    const row = lifetimeColumn === undefined ? whole : without(whole, lifetimeColumn);
    const fields = renamed(row, (name) => dumpedName(row, name));
    const key = recordKey(fields, keyEncoding);
    if (isDeletion(fields)) return { key, values: [] };
    const values = recordValues(fields, ({ names }) => extra.ignore(names, line), valueEncoding);
    unused.checkRow(row, line);
    const lifetime = dumpedLifetime(row, (topic, text) => input.warn(topic, text, line));
    return withLifetime(
      { key, values, isChange: row.text('change') === 'put' || undefined },
      lifetime,
    );
  };
}

function valueMapping(input: Input, table: Table, options: ValueOptions): Mapping {
  const { key, value, keyEncoding, valueEncoding } = options;
  if (key !== undefined && value === undefined && valueEncoding !== undefined)
    throw badUsage('--value-encoding needs --value: name the column to decode');
  const store = storeOf(table.sample);
  if (store === undefined)
    return key === undefined || table.layout.columns.length === 0
      ? recordMapping(input, table, options)
      : columnMapping(input, table, { ...options, key });
  if (valueEncoding === undefined || (store.hasEncodedKeys === true && keyEncoding === undefined)) {
    if (key === undefined) throw badUsage(`${input.name}: ${decodingAdvice(store)}`);
    input.warn('store', decodingAdvice(store));
  }
  const columns = key === undefined ? { key: 'key', value: store.value } : { key };
  if (valueEncoding === undefined) return columnMapping(input, table, { ...options, ...columns });
  const map = columnMapping(input, table, { ...options, ...columns, store });
  return (fields, line) => {
    if ((fields.text(store.lost) ?? '0') !== '0')
      input.warn('lost', `the key is stored without its ${store.name} ${store.lost}`, line);
    return map(fields, line);
  };
}

function columnMapping(
  input: Input,
  { layout, sample }: Table,
  options: ValueOptions & { readonly key: string; readonly store?: OtherStore },
): Mapping {
  const { key, value, keyEncoding, valueEncoding, store } = options;
  let { columns } = layout;
  if (store !== undefined && !columns.includes(store.value)) {
    input.warn('values', 'the first rows have no value, so their keys get an empty one');
    columns = [...columns, store.value];
  }
  const pathOf = (flag: string, text: string): Path => {
    if (hasTwoMeanings(text, { columns, sample }))
      input.warn(
        flag,
        `${flag} uses the field named ${quoted(text)}, not the nested field with that path`,
      );
    if (text === 'key' && sample.length === 1 && findColumn(text, columns) === undefined)
      throw badUsage(
        `${flag}: the only row has no field "key", but ${listColumns(columns)}; ${ENTRIES_ADVICE}`,
      );
    return requirePath(flag, text, { columns, sample });
  };
  // Another store's key is exact, spaces included.
  const keyOf = compileKey(
    key,
    (column) => pathOf('--key', column),
    keyEncoding ?? (store && 'utf8'),
  );
  const path = value === undefined ? undefined : pathOf('--value', value);
  // DynamoDB and MongoDB mark their binary values.
  if (valueEncoding === undefined && /\.(?:B|\$binary\.base64)$/.test(value ?? ''))
    input.warn(
      'store',
      'the values look binary, but are stored as text: to decode them, pass --value-encoding base64',
    );
  const mayBeRecords = path?.length === 1 && path[0] === 'value' && columns.includes('key');
  const isExport = columns.includes('valueEncoding');
  const valuesOf = valuesReader(new ExtraFields(input, STORED_FIELDS), options);
  const used = templateColumns(key).map((column) => findPath(column, { columns, sample }) ?? []);
  const unused =
    options.lifetimeColumn === undefined
      ? new UnusedLifetimes(input, [...used, path ?? []])
      : undefined;
  if (!mayBeRecords || !isExport) unused?.checkTable({ columns, sample });
  return (fields, line) => {
    if (mayBeRecords && (isExport || fields.text('valueEncoding') !== undefined)) {
      const values = valuesOf(fields, line);
      if (key === 'key') return { key: recordKey(fields, keyEncoding), values };
      if ((fields.text('encoding') || 'utf8') === 'utf8') return { key: keyOf(fields), values };
      throw new RowError('the key is encoded, so a template cannot use it: pass --key key');
    }
    unused?.checkRow(fields, line);
    const bytes = keyOf(fields);
    const text = path === undefined ? fields.json() : valueAt(fields, path, store && '');
    return { key: bytes, values: [{ value: decodeBytes('value', text, valueEncoding) }] };
  };
}

/** @throws KvError KV_USAGE unless the columns are those of a record */
function recordMapping(input: Input, { layout, sample }: Table, options: ValueOptions): Mapping {
  const { separator } = layout;
  const columns = layout.columns.filter(
    (name) => name === 'value' || name !== options.lifetimeColumn,
  );
  const known = separator === undefined ? RECORD_FIELDS : STORED_FIELDS;
  const extra = new ExtraFields(input, STORED_FIELDS, known);
  const advice = `name the key column with --key; the columns are ${listColumns(columns)}`;
  for (const name of columns.includes('key') ? columns : []) {
    const field = extra.likelyField(name, columns);
    if (field === undefined) continue;
    const flag = LIFETIME_FLAGS[field];
    const instead = flag === undefined ? advice : `name it with ${flag}`;
    const message = `the field ${quoted(name)} is unknown: rename it to ${quoted(field)}, or ${instead}`;
    throw badUsage(message);
  }
  const hasValue = columns.includes('value') || columns.includes('siblings');
  const isRecords = columns.includes('key') && (hasValue || columns.every((one) => known.has(one)));
  const dumpAdvice = entriesDumpAdvice(sample);
  // Only --entries names a value column without a key column.
  if (dumpAdvice !== undefined && options.value !== undefined) input.warn('store', dumpAdvice);
  if (columns.length > 0 && !isRecords) {
    if (dumpAdvice !== undefined) throw badUsage(`${input.name}: ${dumpAdvice}`);
    // Objects that share no field, such as the databases of a Redis dump, are no rows of a table.
    const shareNone = sample.reduce((sum, { names }) => sum + names.length, 0) === columns.length;
    const mayBeEntries = sample.length === 1 || shareNone || layout.rowsPath !== undefined;
    throw badUsage(mayBeEntries ? `${advice}; ${ENTRIES_ADVICE}` : advice);
  }
  const valuesOf = valuesReader(extra, options);
  return (fields, line) => ({
    key: recordKey(fields, options.keyEncoding),
    values: isDeletion(fields) ? [] : valuesOf(fields, line),
    isChange: fields.text('change') === 'put' || undefined,
  });
}

/** A row with a value was stored by every release, so only one without can be a deletion. */
function isDeletion(fields: Fields): boolean {
  return (
    fields.text('change') === 'delete' &&
    (fields.text('value') ?? fields.text('siblings')) === undefined
  );
}

function valuesReader(extra: ExtraFields, { valueEncoding, lifetimeColumn }: ValueOptions) {
  return (row: Fields, line: number): KeyRecord['values'] => {
    const isOwn = lifetimeColumn === undefined || lifetimeColumn === 'value';
    const fields = isOwn ? row : without(row, lifetimeColumn);
    return recordValues(fields, ({ names }) => extra.check(names, line), valueEncoding);
  };
}

function without(row: Fields, hidden: string): Fields {
  return renamed(row, (name) => (name === hidden ? undefined : name));
}

/** Takes the text of each field from the one that `sourceOf` names, and hides those without one. */
function renamed(row: Fields, sourceOf: (name: string) => string | undefined): Fields {
  return {
    names: row.names.filter((name) => sourceOf(name) !== undefined),
    text: (name) => {
      const source = sourceOf(name);
      return source === undefined ? undefined : row.text(source);
    },
    isText: (name) => row.isText(name),
    isNested: (name) => row.isNested(name),
    inside: (name) => row.inside(name),
    json: () => row.json(),
  };
}

function valueAt(row: Fields, path: Path, ifMissing: string | undefined): string {
  const [fields, name] = locate(row, path);
  const text = fields?.text(name) ?? ifMissing;
  if (text !== undefined) return text;
  throw new RowError(`the field ${quoted(path.join('.'))} is missing or null`);
}
