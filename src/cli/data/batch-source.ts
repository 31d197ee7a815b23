import { KvError } from '../../core/errors.js';
import { listedKeyAdvice } from '../keys/listed-key.js';
import { findColumn, listColumns } from './columns.js';
import type { CsvOptions } from './csv-layout.js';
import { openCsv } from './csv-table.js';
import { Doubt, invalidInput, RowError } from './file-errors.js';
import type { Input } from './input.js';
import { JsonFields } from './json-fields.js';
import { findWrapper, jsonFormatOf } from './json-layout.js';
import { JsonSplitter } from './json-splitter.js';
import { STORED_FIELDS } from './records.js';
import { lineSplitter, splitRows, type Fields, type Row } from './rows.js';
import type { Table } from './table.js';

/** The end of a row that `kv export --no-header` wrote as CSV. */
const EXPORTED_ROW = /,(?:utf8|base64),(?:(?:utf8|base64),[^,]*,(?:,[^,]*)?$|,,"\[)/;
const TITLE_LINES_MAX = 60;
const AS_JSON = 'write JSON lines such as {"key":"a"}';

/** How the lines of a batch are read. */
export interface BatchReading {
  readonly kind: 'get' | 'put' | 'delete';
  /** The user has chosen the encoding of the keys, so a plain key is never in doubt. */
  readonly isLiteral?: boolean;
  /** The fields that the batch treats as absent. */
  readonly ignoredFields?: readonly string[] | undefined;
}

/** The lines of a batch. */
export type BatchSource = Pick<Table, 'rows' | 'fieldsOf'>;

/**
 * Opens JSON records, a table of records, or plain keys unless for a put. The first line decides, so a
 * damaged line never becomes a key. @throws KvError
 */
export async function openBatch(input: Input, reading: BatchReading): Promise<BatchSource> {
  const head = await input.peek((text) =>
    /^\s*[[{][ \t]*[\r\n]/.test(text) ? /^\s*.\s*\S/.test(text) : /[\r\n]/.test(text.trimStart()),
  );
  const isNamedJson = ['.json', '.jsonl', '.ndjson'].includes(input.extension);
  const format = jsonFormatOf(head) ?? (isNamedJson && /^\s*\[/.test(head) ? 'json' : undefined);
  if (format !== undefined) {
    const wrapper = await findWrapper(input, {
      format,
      keys: undefined,
      isBatch: true,
      ignoredFields: reading.ignoredFields,
    });
    const rows = splitRows(input, new JsonSplitter(wrapper ? 'json' : format, wrapper));
    return { rows, fieldsOf: ({ text }) => new JsonFields(text, true) };
  }
  const header = findHeader(input, head.split(/\r\n?|\n/));
  if (header !== undefined) {
    const table = await openCsv(input, { keepTotals: true, ...header }, undefined);
    const fieldsOf = (row: Row): Fields => {
      if (row.doubt === undefined) return table.fieldsOf(row);
      throw new Doubt(`${row.doubt.message}; only an import has these flags`);
    };
    return { rows: table.rows, fieldsOf };
  }
  if (reading.kind !== 'put' || head.trim() === '')
    return { rows: keyRows(input), fieldsOf: (row) => keyFields(row, reading) };
  const message = `${input.name} is not JSON Lines: write lines like {"key":"a","value":"b"}`;
  throw new KvError('KV_INPUT_INVALID', message, { hints: ['kv help import'] });
}

/**
 * Finds the header of records. Only a file that is named like a table may have a title above it.
 * @throws KvError for another table
 */
function findHeader(input: Input, lines: readonly string[]): CsvOptions | undefined {
  const isNamedTable = ['.csv', '.tsv'].includes(input.extension);
  const first = Math.max(
    0,
    lines.findIndex((line) => line.trim() !== ''),
  );
  const rows = lines.slice(first, first + (isNamedTable ? TITLE_LINES_MAX : 1)).map((line) => {
    const separator = /[,;\t]/.exec(line)?.[0] ?? ',';
    const names = line.split(separator).map((name) => name.trim().replace(/^"(.*)"$/, '$1'));
    return { separator, names, fields: names.map((name) => findColumn(name, [...STORED_FIELDS])) };
  });
  for (const [at, { separator, fields }] of rows.entries()) {
    const isRecords =
      fields.includes('key') && (fields.includes('value') || !fields.includes(undefined));
    if (!isRecords || (fields.length === 1 && (at > 0 || !isNamedTable))) continue;
    return { separator, headerLine: at === 0 ? first + 1 : undefined };
  }
  const { names, fields } = rows[0]!;
  const isHeader =
    (isNamedTable || fields.includes('key')) &&
    names.every((name) => /^(?:[\p{L}_][^:]*)?$/u.test(name));
  if (names.length === 1 || !isHeader) return undefined;
  throw invalidInput(
    `${input.name} looks like a table that starts with ${listColumns(names)}, but a batch reads only the columns of an export: list one key per line, or ${AS_JSON}`,
  );
}

/** Yields plain keys, and warns if they may be the rows of a table. */
async function* keyRows(input: Input): AsyncGenerator<readonly Row[]> {
  /** The separators that every line so far has. */
  let shared: readonly string[] | undefined;
  for await (const rows of splitRows(input, lineSplitter())) {
    for (const { text } of rows)
      shared = (shared ?? [',', ';', '|']).filter((one) => text.includes(one));
    yield rows;
  }
  if (shared?.[0] !== undefined)
    input.warn(
      'separator',
      `every line has "${shared[0]}" and is taken as one key; if this is a table, list only its keys`,
    );
}

/** Says why a line may not be the key that it spells. */
function keyDoubt({ line, text }: Row): string | undefined {
  if (line === 1 && /^(?:keys?|id)$/i.test(text)) return 'the line may be a header: remove it';
  if (/^(["']).*\1,?$/.test(text)) return 'the key is in quotes: remove them';
  if (text !== text.trim()) return 'the key has spaces around it: remove them';
  if (listedKeyAdvice(text) === undefined) return undefined;
  return 'the key may be shown in hex: pipe the scan with --json';
}

/** Turns a plain key into a record, unless the line is evidently something else. @throws RowError */
function keyFields(row: Row, { isLiteral = false }: BatchReading): Fields {
  const { text } = row;
  if (text.includes('\t')) throw new RowError('the line has a tab: list only keys, or use JSON');
  if (/^\s*\{\s*"/.test(text) && /"key"\s*:/.test(text))
    throw new RowError('the line is JSON, but the first line is a plain key: use one form for all');
  if (EXPORTED_ROW.test(text))
    throw new RowError('the line is a row of an export without its header: keep the header');
  const doubt = isLiteral ? undefined : keyDoubt(row);
  if (doubt !== undefined)
    throw new Doubt(`${doubt}, or pass --key-encoding utf8 to take each line literally`);
  return {
    names: ['key'],
    text: (name) => (name === 'key' ? text : undefined),
    isText: () => true,
    isNested: () => false,
    inside: () => undefined,
    json: () => JSON.stringify({ key: text }),
  };
}
