import { badUsage } from '../../core/errors.js';
import { openCsv, type CsvTableOptions } from './csv-table.js';
import { Doubt, invalidInput, RowError, Undecided } from './file-errors.js';
import type { Input } from './input.js';
import { jsonFormatOf } from './json-layout.js';
import { openJson } from './json-table.js';
import { templateColumns } from './key-template.js';
import { restoredBytes } from './raw-bytes.js';
import type { KeyRecord } from './records.js';
import { rowMapping, type MappingOptions } from './row-mapping.js';
import type { Row } from './rows.js';
import type { FileFormat, Table } from './table.js';

/** How to read a file and turn its rows into keys and values. */
export interface SourceOptions extends CsvTableOptions, MappingOptions {
  readonly encoding?: string | undefined;
  readonly format?: FileFormat | undefined;
  /** The path of the array that holds the rows, inside a JSON object. */
  readonly rows?: string | undefined;
  /** The rows are the members of a JSON object, with the columns `key` and `value`. */
  readonly entries?: boolean | undefined;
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
  const { key, entries = false, value = entries ? 'value' : undefined } = options;
  // An empty namespace exports an empty file, but an empty table is a mistake.
  if (head.trim() === '' && key !== undefined) throw invalidInput(`${input.name} is empty`);
  if (/^\s*```/.test(head))
    throw invalidInput(`${input.name} starts with a Markdown code fence: remove the \`\`\` lines`);
  if (/^\s*<(?:\?xml|!doctype|html|table)/i.test(head))
    throw invalidInput(`${input.name} is HTML or XML: save its data as CSV or JSON`);
  if (entries && /^\s*\[\s*\{/.test(head))
    input.warn(
      'entries',
      'the members of all objects in the array are imported; a dump of Redis in this form has no expiries, its hashes, lists and sets become JSON text, and its tool may have changed bytes that are not ASCII; to keep them, see "Moving in from Redis" in docs/coding/redis.md',
    );
  const detected = entries && /^\s*\{/.test(head) ? 'json' : detectFormat(input, head);
  const table = await openTable(input, options.format ?? detected, options);
  const map = rowMapping(input, table, { ...options, value });
  const end = /\r\n?|\n/.exec(head)?.[0];
  const lineEnds = end === '\r\n' ? 'CRLF' : end === '\r' ? 'CR' : 'LF';
  return {
    input,
    options: { ...options, value },
    table,
    lineEnds,
    recordOf: (row) => {
      const record = map(table.fieldsOf(row), row.line);
      if (input.encoding !== 'binary') return record;
      const values = record.values.map((one) => ({ ...one, value: restoredBytes(one.value) }));
      return { ...record, key: restoredBytes(record.key), values };
    },
  };
}

/** Reads rows without storing them. A bad one is rejected later. @throws KvError at a doubt */
export function checkRows(source: ImportSource, rows: readonly Row[]): void {
  for (const row of rows) {
    try {
      source.recordOf(row);
    } catch (error) {
      if (error instanceof Doubt)
        throw new Undecided(
          `${source.input.name}, line ${row.line}: ${error.message}`,
          error.assumed,
        );
      if (!(error instanceof RowError)) throw error;
    }
  }
}

/** The content decides first, because extensions are often wrong. */
function detectFormat({ extension }: Input, head: string): FileFormat {
  const isLines = extension === '.jsonl' || extension === '.ndjson' || head.trim() === '';
  return jsonFormatOf(head) ?? (isLines ? 'jsonl' : extension === '.json' ? 'json' : 'csv');
}

async function openTable(input: Input, format: FileFormat, options: SourceOptions): Promise<Table> {
  const { key, value, rows, entries, numbers, dates, columns, separator, headerLine, quote } =
    options;
  const keys = key === undefined ? undefined : templateColumns(key);
  if (format === 'json' || format === 'jsonl') {
    const forCsv =
      numbers ??
      dates ??
      columns ??
      separator ??
      headerLine ??
      quote ??
      options.escape ??
      options.decimal;
    if (forCsv === undefined)
      return await openJson(input, {
        format,
        rows,
        keys,
        entries,
        ignoredFields: options.ignoredFields,
      });
    throw badUsage(`${input.name} is JSON: remove the flags that are for CSV`);
  }
  const forJson = entries === true ? '--entries' : rows === undefined ? undefined : '--rows';
  if (forJson !== undefined)
    throw badUsage(`${input.name} is not JSON: remove ${forJson}, which is for JSON`);
  const wanted = keys && [...keys, ...(value === undefined ? [] : [value])];
  const tab = format === 'tsv' ? '\t' : undefined;
  return await openCsv(input, { ...options, separator: separator ?? tab }, wanted);
}
