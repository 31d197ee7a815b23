import { KvError } from '../../core/errors.js';
import { quoted } from '../../stdx/nearest.js';
import { hasTwoMeanings, listColumns, locate, requirePath, type Path } from './columns.js';
import { openCsv, type CsvTableOptions } from './csv-table.js';
import { invalidInput, RowError } from './file-errors.js';
import type { Input } from './input.js';
import { jsonFormatOf } from './json-layout.js';
import { openJson } from './json-table.js';
import { compileKey, templateColumns } from './key-template.js';
import {
  decodeBytes,
  decodeKey,
  likelyField,
  RECORD_FIELDS,
  recordKey,
  recordValues,
  requireKnown,
  STORED_FIELDS,
  unknownField,
  type KeyRecord,
} from './records.js';
import type { Fields, Row } from './rows.js';
import type { FileFormat, Table } from './table.js';

/** The fields of a record whose misspelling would go unnoticed. */
const OPTIONAL_FIELDS = new Set(['encoding', 'valueEncoding', 'expiresAt', 'ttl', 'siblings']);

/** How to read a file and turn its rows into keys and values. */
export interface SourceOptions extends CsvTableOptions {
  readonly format?: FileFormat | undefined;
  /** The path of the array that holds the rows, inside a JSON object. */
  readonly rows?: string | undefined;
  /** A column or a template. Without it, the rows must be records as `kv export` writes them. */
  readonly key?: string | undefined;
  /** The column that holds the value. By default, the value is the whole row. */
  readonly value?: string | undefined;
}

/** A file that is ready to import. */
export interface ImportSource {
  readonly input: Input;
  readonly options: SourceOptions;
  readonly table: Table;
  readonly lineEnds: 'LF' | 'CRLF' | 'CR';
  /** @throws RowError */
  recordOf(row: Row): KeyRecord;
}

/** Detects the layout of the input and checks the options against it. @throws KvError */
export async function openSource(input: Input, options: SourceOptions): Promise<ImportSource> {
  const head = await input.peek();
  const { key } = options;
  // An empty namespace exports an empty file, but an empty table is a mistake.
  if (head.trim() === '' && key !== undefined) throw invalidInput(`${input.name} is empty`);
  if (/^\s*```/.test(head))
    throw invalidInput(`${input.name} starts with a Markdown code fence: remove the \`\`\` lines`);
  if (/^\s*<(?:\?xml|!doctype|html|table)/i.test(head))
    throw invalidInput(`${input.name} is HTML or XML: save its data as CSV or JSON`);
  const table = await openTable(input, options.format ?? detectFormat(input, head), options);
  const map = mapping(input, table, options);
  const end = /\r\n?|\n/.exec(head)?.[0];
  const lineEnds = end === '\r\n' ? 'CRLF' : end === '\r' ? 'CR' : 'LF';
  return { input, options, table, lineEnds, recordOf: (row) => map(table.fieldsOf(row)) };
}

/** The content decides first, because extensions are often wrong. */
function detectFormat({ extension }: Input, head: string): FileFormat {
  const isLines = extension === '.jsonl' || extension === '.ndjson' || head.trim() === '';
  return jsonFormatOf(head) ?? (isLines ? 'jsonl' : extension === '.json' ? 'json' : 'csv');
}

async function openTable(input: Input, format: FileFormat, options: SourceOptions): Promise<Table> {
  const { key, value, rows, numbers, dates, columns, separator, headerLine, quote } = options;
  const keys = key === undefined ? undefined : templateColumns(key);
  if (format === 'json' || format === 'jsonl') {
    const forCsv =
      numbers ?? dates ?? columns ?? separator ?? headerLine ?? quote ?? options.escape;
    if (forCsv === undefined) return await openJson(input, { format, rows, keys });
    throw new KvError('KV_USAGE', `${input.name} is JSON: remove the flags that are for CSV`);
  }
  if (rows !== undefined)
    throw new KvError('KV_USAGE', `${input.name} is not JSON: remove --rows, which is for JSON`);
  const wanted = [...(keys ?? ['key']), ...(value === undefined ? [] : [value])];
  const tab = format === 'tsv' ? '\t' : undefined;
  return await openCsv(input, { ...options, separator: separator ?? tab }, wanted);
}

function mapping(
  input: Input,
  { layout, sample }: Table,
  { key, value }: SourceOptions,
): (fields: Fields) => KeyRecord {
  const { columns, format } = layout;
  if (key === undefined || columns.length === 0)
    return recordReader(
      columns,
      format === 'csv' || format === 'tsv' ? STORED_FIELDS : RECORD_FIELDS,
    );
  const pathOf = (flag: string, text: string): Path => {
    if (hasTwoMeanings(text, { columns, sample }))
      input.warn(
        flag,
        `${flag} uses the field named ${quoted(text)}, not the nested field with that path`,
      );
    return requirePath(flag, text, { columns, sample });
  };
  const keyOf = compileKey(key, (column) => pathOf('--key', column));
  const path = value === undefined ? undefined : pathOf('--value', value);
  const mayBeRecords = path?.length === 1 && path[0] === 'value' && columns.includes('key');
  const isExport = columns.includes('valueEncoding');
  return (fields) => {
    if (mayBeRecords && (isExport || fields.text('valueEncoding') !== undefined))
      return namedRecord(fields, key === 'key' ? undefined : keyOf(fields));
    const bytes = decodeKey(keyOf(fields));
    const text = path === undefined ? fields.json() : valueAt(fields, path);
    return { key: bytes, values: [{ value: decodeBytes('value', text) }] };
  };
}

/** @throws KvError KV_USAGE unless the columns are those of a record */
function recordReader(
  columns: readonly string[],
  known: ReadonlySet<string>,
): (fields: Fields) => KeyRecord {
  const unknown = columns.find((name) => !known.has(name));
  if (columns.length === 0 || (columns.includes('key') && unknown === undefined))
    return (fields) => {
      requireKnown(fields, known);
      return { key: recordKey(fields), values: recordValues(fields) };
    };
  const advice = `name the key column with --key; the columns are ${listColumns(columns)}`;
  const suggestion = columns.includes('key') ? likelyField(unknown ?? '', known) : undefined;
  if (unknown === undefined || suggestion === undefined) throw new KvError('KV_USAGE', advice);
  const message = `the field ${quoted(unknown)} is unknown: rename it to ${quoted(suggestion)}, or ${advice}`;
  throw new KvError('KV_USAGE', message);
}

function valueAt(row: Fields, path: Path): string {
  const [fields, name] = locate(row, path);
  const text = fields?.text(name);
  if (text !== undefined) return text;
  throw new RowError(`the field ${quoted(path.join('.'))} is missing or null`);
}

/** Reads an exported record whose columns the flags name, perhaps under another key. @throws RowError */
function namedRecord(fields: Fields, key: string | undefined): KeyRecord {
  for (const name of fields.names)
    if (!RECORD_FIELDS.has(name) && likelyField(name, OPTIONAL_FIELDS) !== undefined)
      throw unknownField(name, OPTIONAL_FIELDS);
  if (key === undefined) return { key: recordKey(fields), values: recordValues(fields) };
  if ((fields.text('encoding') || 'utf8') !== 'utf8')
    throw new RowError('the key is encoded, so a template cannot use it: pass --key key');
  return { key: decodeKey(key), values: recordValues(fields) };
}
