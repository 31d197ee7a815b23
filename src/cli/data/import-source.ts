import { extname } from 'node:path';
import { KvError } from '../../core/errors.js';
import { openCsv, type CsvTableOptions } from './csv-table.js';
import { invalidInput, RowError } from './file-errors.js';
import type { Input } from './input.js';
import { JsonFields, jsonFormatOf, jsonSplitter } from './json-rows.js';
import { compileKey, listColumns, requireColumn, templateColumns } from './key-template.js';
import {
  decodeBytes,
  decodeKey,
  RECORD_FIELDS,
  recordKey,
  recordValues,
  requiredText,
  STORED_FIELDS,
  type KeyRecord,
} from './records.js';
import { splitRows, type Fields, type Row } from './rows.js';
import { readSample, type FileFormat, type Layout, type Table } from './table.js';

/** How to read a file and turn its rows into keys and values. */
export interface SourceOptions extends CsvTableOptions {
  readonly format?: FileFormat | undefined;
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
  const head = (await input.peek()).toString();
  const { key, value } = options;
  // An empty namespace exports an empty file, but an empty table is a mistake.
  if (head.trim() === '' && key !== undefined) throw invalidInput(`${input.name} is empty`);
  if (/^\s*```/.test(head))
    throw invalidInput(`${input.name} starts with a Markdown code fence: remove the \`\`\` lines`);
  if (/^\s*<(?:\?xml|!doctype|html|table)/i.test(head))
    throw invalidInput(`${input.name} is HTML or XML: save its data as CSV or JSON`);
  const format = options.format ?? detectFormat(input.name, head);
  const separator = options.separator ?? (format === 'tsv' ? '\t' : undefined);
  const wanted = [...templateColumns(key ?? 'key'), ...(value === undefined ? [] : [value])];
  const table =
    format === 'csv' || format === 'tsv'
      ? await openCsv(input, { ...options, separator }, wanted)
      : await openJson(input, format, options);
  const map = mapping(table.layout, options);
  const end = /\r\n?|\n/.exec(head)?.[0];
  const lineEnds = end === '\r\n' ? 'CRLF' : end === '\r' ? 'CR' : 'LF';
  return { input, options, table, lineEnds, recordOf: (row) => map(table.fieldsOf(row)) };
}

/** The content decides first, because extensions are often wrong. */
function detectFormat(name: string, head: string): FileFormat {
  const extension = extname(name).toLowerCase();
  const isLines = extension === '.jsonl' || extension === '.ndjson' || head.trim() === '';
  return jsonFormatOf(head) ?? (isLines ? 'jsonl' : extension === '.json' ? 'json' : 'csv');
}

async function openJson(
  input: Input,
  format: 'json' | 'jsonl',
  { numbers, dates, columns: names, separator, headerLine, quote }: SourceOptions,
): Promise<Table> {
  if ((numbers ?? dates ?? names ?? separator ?? headerLine ?? quote) !== undefined)
    throw new KvError('KV_USAGE', `${input.name} is JSON: remove the flags that are for CSV`);
  const head = (await input.peek()).toString();
  const { sample, rows } = await readSample(splitRows(input, jsonSplitter(format, head)));
  const columns = new Set<string>();
  let problem: string | undefined;
  for (const { line, text } of sample) {
    try {
      for (const name of new JsonFields(text).names) columns.add(name);
    } catch (error) {
      if (!(error instanceof RowError)) throw error;
      problem ??= `${input.name}, line ${line}: ${error.message}`;
    }
  }
  if (columns.size === 0 && sample.length > 0)
    throw invalidInput(problem ?? `the rows of ${input.name} have no fields`);
  return {
    layout: { format, columns: [...columns], notes: [] },
    rows,
    emptyRows: () => 0,
    fieldsOf: ({ text }) => new JsonFields(text),
    // A byte order mark overrides the --encoding of the original.
    rejectedHeader: input.encoding === 'utf-8' ? '' : '\uFEFF',
    rejectedText: ({ line, text }, reason) =>
      `# line ${line}: ${reason}\n${text.replaceAll(/[\r\n]\s*/g, ' ').trim()}\n`,
  };
}

function mapping(
  { columns, format }: Layout,
  options: SourceOptions,
): (fields: Fields) => KeyRecord {
  if (columns.length === 0) return readRecord;
  if (options.key === undefined) {
    const known = format === 'csv' || format === 'tsv' ? STORED_FIELDS : RECORD_FIELDS;
    if (columns.includes('key') && columns.every((name) => known.has(name))) return readRecord;
    const message = `name the key column with --key; the columns are ${listColumns(columns)}`;
    throw new KvError('KV_USAGE', message);
  }
  const keyOf = compileKey(options.key, columns);
  const column =
    options.value === undefined ? undefined : requireColumn('--value', options.value, columns);
  if (column === 'value' && columns.includes('key') && columns.includes('valueEncoding'))
    return options.key === 'key' ? readRecord : (fields) => renamedRecord(fields, keyOf(fields));
  return (fields) => {
    const key = decodeKey(keyOf(fields));
    const text = column === undefined ? fields.json() : requiredText(fields, column);
    return { key, values: [{ value: decodeBytes('value', text) }] };
  };
}

/** Reads an exported record under another key. @throws RowError */
function renamedRecord(fields: Fields, key: string): KeyRecord {
  if ((fields.text('encoding') || 'utf8') !== 'utf8')
    throw new RowError('the key is encoded, so a template cannot use it: pass --key key');
  return { key: decodeKey(key), values: recordValues(fields) };
}

function readRecord(fields: Fields): KeyRecord {
  return { key: recordKey(fields), values: recordValues(fields) };
}
