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
import { fieldCheck, namespaceMismatch, renamed, without } from './extra-fields.js';
import { Doubt, RowError, Undecided } from './file-errors.js';
import type { Input } from './input.js';
import { ENTRIES_ADVICE } from './json-table.js';
import { compileKey, templateColumns } from './key-template.js';
import {
  endsBefore,
  lifetimeColumns,
  type Lifetime,
  type LifetimeColumn,
  type LifetimeOptions,
} from './lifetimes.js';
import { optionalColumn } from './optional-column.js';
import { storeOf, undecoded, type OtherStore } from './other-stores.js';
import {
  decodeBytes,
  isPrinted,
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
  entriesDumpRefusal,
  isRedisDump,
  namesDatabases,
  redisLossCheck,
} from './redis-dumps.js';
import type { Fields } from './rows.js';
import type { Table } from './table.js';
import { ttlInWords } from './ttl-text.js';
import {
  encodingFlag,
  encodingIn,
  lifetimeFlag,
  unusedEncodingCheck,
  unusedLifetimeCheck,
  type EncodingOptions,
} from './unused-fields.js';

/** Where a row has its key and value, and how they are written. */
export interface MappingOptions extends LifetimeOptions, EncodingOptions {
  /** A column or a template. Without it, the rows must be records as `kv export` writes them. */
  readonly key?: string | undefined;
  /** The column that holds the value. By default, the value is the whole row. */
  readonly value?: string | undefined;
  /** The target, if the user has not named it. Records from another namespace are then in doubt. */
  readonly impliedNamespace?: string | undefined;
}

interface ValueOptions extends MappingOptions {
  readonly lifetimes: readonly LifetimeColumn[];
  /** The columns that flags name for a lifetime or an encoding. They are not read as a record's fields. */
  readonly hidden: readonly string[];
  readonly encodingOf: (row: Fields) => string | undefined;
}

/** @throws RowError */
type Mapping = (fields: Fields) => KeyRecord;

/** Returns the function that turns a row into a key and its values. @throws KvError KV_USAGE */
export function rowMapping(
  input: Input,
  table: Table,
  options: MappingOptions,
): (fields: Fields, line: number) => KeyRecord {
  const { layout, sample } = table;
  const { key, value, valueEncoding, ignoredFields = [] } = options;
  const isWholeRow = key !== undefined && value === undefined;
  if (isWholeRow && (valueEncoding ?? options.valueEncodingColumn) !== undefined)
    throw badUsage('--value-encoding needs --value: name the column to decode');
  if (isWholeRow && ignoredFields.length > 0)
    throw badUsage('--ignore-fields needs --value, because --key alone stores the whole row');
  const isDump = isRedisDump(sample);
  const valueOptions = withColumns(input, table, options);
  const map =
    isDump && key === undefined
      ? dumpMapping(table, valueOptions)
      : valueMapping(input, table, valueOptions);
  const isEntries = value === 'value.value' && entriesDumpRefusal(input.name, sample) !== undefined;
  const checkLoss =
    !isWholeRow && ((isDump && !namesDatabases(sample)) || isEntries)
      ? redisLossCheck(options, isEntries)
      : undefined;
  const mayBeRedis = isEntries || ['key', 'type'].every((name) => layout.columns.includes(name));
  return (row, line) => {
    const fields = without(row, ignoredFields);
    checkLoss?.(fields);
    const record = map(fields);
    if (mayBeRedis && !isWholeRow && valueEncoding === undefined) checkBytes(row, isEntries);
    let earliest: Lifetime;
    let column: LifetimeColumn | undefined;
    for (const one of valueOptions.lifetimes) {
      const lifetime = one.read(fields, line);
      if (endsBefore(lifetime, earliest)) [earliest, column] = [lifetime, one];
    }
    const timed = withLifetime(record, earliest);
    input.sample.text ??= sampleOf(timed, column?.cell(fields), fields);
    return timed;
  };
}

/** Finds the columns that say when a value expires and how it is encoded. @throws KvError KV_USAGE */
function withColumns(input: Input, table: Table, options: MappingOptions): ValueOptions {
  const { valueEncoding, valueEncodingColumn: name } = options;
  const lifetimes = lifetimeColumns(input, table, options);
  const encodings =
    name === undefined
      ? undefined
      : optionalColumn(input, table, { flag: '--value-encoding-column', name });
  const hidden = [...lifetimes, encodings].flatMap((one) => one?.path[0] ?? []);
  return {
    ...options,
    lifetimes,
    hidden: hidden.filter((one) => one !== 'value'),
    encodingOf: (row) => (encodings && encodingIn(encodings.cell(row))) ?? valueEncoding,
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
  const { key, values } = record;
  if (lifetime === 'never')
    return { key, values: values.map(({ value }) => ({ value })), isLasting: true };
  return { key, values: values.map(({ value }) => ({ value, ...lifetime })) };
}

/** The first rows only suggest a dump, so each row is still read as a record, with all its own fields. */
function dumpMapping({ sample }: Table, options: ValueOptions): Mapping {
  const known = [...RECORD_FIELDS, ...(namesDatabases(sample) ? DUMP_LIFETIMES : DUMP_DETAILS)];
  const recordOf = recordReader(known, options);
  return (row) => {
    const isHidden = (name: string): boolean => options.hidden.includes(name);
    const record = recordOf(
      renamed(row, (name) => (isHidden(name) ? name : dumpedName(row, name))),
    );
    const lifetime = dumpedLifetime(without(row, options.hidden));
    return lifetime === 'never' ? { ...record, isLasting: true } : withLifetime(record, lifetime);
  };
}

function valueMapping(input: Input, table: Table, options: ValueOptions): Mapping {
  const { key, keyEncoding, valueEncoding } = options;
  const store = storeOf(table.sample);
  if (store === undefined)
    return key === undefined || table.layout.columns.length === 0
      ? recordMapping(input, table, options)
      : columnMapping(input, table, { ...options, key });
  const isEncoded =
    (valueEncoding === undefined && (key === undefined || options.value !== undefined)) ||
    (store.hasEncodedKeys === true && keyEncoding === undefined);
  if (isEncoded) throw undecoded(input.name, store);
  const columns = key === undefined ? { key: 'key', value: store.value } : { key };
  if (valueEncoding === undefined) return columnMapping(input, table, { ...options, ...columns });
  const map = columnMapping(input, table, { ...options, ...columns, store });
  return (fields) => {
    if ((fields.text(store.lost) ?? '0') === '0') return map(fields);
    throw new Doubt(
      `the ${store.name} ${store.lost} cannot be kept: pass --ignore-fields ${store.lost} to store the key without`,
      { ignoredFields: [store.lost] },
    );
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
      throw badUsage(
        `${flag}: ${quoted(text)} is both a name and a path: write a\\.b for the name, or a[b] for the path`,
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
    throw new Undecided(
      'the values look binary: pass --value-encoding base64 to decode them, or utf8 to keep the text',
      { valueEncoding: 'base64' },
      'KV_USAGE',
    );
  const mayBeRecords = path?.length === 1 && path[0] === 'value' && columns.includes('key');
  const isExport = columns.includes('valueEncoding');
  const used = templateColumns(key).map((column) => findPath(column, { columns, sample }) ?? []);
  const recordOf = recordReader(
    [...RECORD_FIELDS, ...used.flatMap((one) => one.slice(0, 1))],
    options,
  );
  const { lifetimes, encodingOf } = options;
  const named = [...used, path ?? [], ...lifetimes.flatMap(({ paths }) => paths)];
  const checkUnused =
    options.noExpiryColumn === true ? undefined : unusedLifetimeCheck(named, lifetimes.length > 0);
  const checkEncoding = path && unusedEncodingCheck({ key: used, value: path }, options);
  return (fields) => {
    if (mayBeRecords && (isExport || fields.text('valueEncoding') !== undefined)) {
      const record = recordOf(fields);
      if (key === 'key') return record;
      if ((fields.text('encoding') || 'utf8') === 'utf8') return { ...record, key: keyOf(fields) };
      throw new RowError('the key is encoded, so a template cannot use it: pass --key key');
    }
    checkUnused?.(fields);
    checkEncoding?.(fields);
    const bytes = keyOf(fields);
    const text = path === undefined ? fields.json() : valueAt(fields, path, store && '');
    return { key: bytes, values: [{ value: decodeBytes('value', text, encodingOf(fields)) }] };
  };
}

/** @throws KvError KV_USAGE unless the columns are those of a record */
function recordMapping(input: Input, { layout, sample }: Table, options: ValueOptions): Mapping {
  const { separator } = layout;
  const columns = layout.columns.filter((name) => !options.hidden.includes(name));
  const known = separator === undefined ? RECORD_FIELDS : STORED_FIELDS;
  const advice = `name the key column with --key; the columns are ${listColumns(columns)}`;
  const hasValue = columns.includes('value') || columns.includes('siblings');
  const isRecords = columns.includes('key') && (hasValue || columns.every((one) => known.has(one)));
  const dumpRefusal = entriesDumpRefusal(input.name, sample);
  // Only --entries names a value column without a key column.
  if (dumpRefusal !== undefined && options.value !== undefined) throw dumpRefusal;
  if (columns.length > 0 && !isRecords) {
    if (dumpRefusal !== undefined) throw dumpRefusal;
    // Objects that share no field, such as the databases of a Redis dump, are no rows of a table.
    const shareNone = sample.reduce((sum, { names }) => sum + names.length, 0) === columns.length;
    const mayBeEntries = sample.length === 1 || shareNone || layout.rowsPath !== undefined;
    if (mayBeEntries) throw badUsage(`${advice}; ${ENTRIES_ADVICE}`);
    throw new Undecided(advice, { key: columns[0] }, 'KV_USAGE');
  }
  return recordReader(known, options);
}

function recordReader(known: Iterable<string>, options: ValueOptions): Mapping {
  const { keyEncoding, encodingOf, hidden, impliedNamespace, ignoredFields = [] } = options;
  const check = fieldCheck(
    [...known, ...ignoredFields],
    (fields, name) => lifetimeFlag(fields, [name]) ?? encodingFlag(fields, [name]),
  );
  let source = impliedNamespace;
  return (row) => {
    const fields = without(row, hidden);
    check(fields);
    source ||= fields.text('namespace');
    const mismatch = namespaceMismatch(fields, source ?? '');
    if (mismatch !== undefined)
      throw new Doubt(
        impliedNamespace === undefined
          ? 'the rows are from several namespaces: split the file, or pass --ignore-fields namespace'
          : `${mismatch}, or name another target with -n`,
        { ignoredFields: ['namespace'] },
      );
    const key = recordKey(fields, keyEncoding);
    if (isDeletion(fields)) return { key, values: [] };
    return {
      key,
      values: recordValues(fields, check, encodingOf(row)),
      isLasting: isPrinted(fields),
    };
  };
}

function isDeletion(fields: Fields): boolean {
  return (
    fields.text('change') === 'delete' &&
    (fields.text('value') ?? fields.text('siblings')) === undefined
  );
}

function valueAt(row: Fields, path: Path, ifMissing: string | undefined): string {
  const [fields, name] = locate(row, path);
  const text = fields?.text(name) ?? ifMissing;
  if (text !== undefined) return text;
  throw new RowError(`the field ${quoted(path.join('.'))} is missing or null`);
}
