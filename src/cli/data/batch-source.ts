import { KvError } from '../../core/errors.js';
import { findColumn, listColumns } from './columns.js';
import type { CsvOptions } from './csv-layout.js';
import { openCsv } from './csv-table.js';
import { invalidInput, RowError } from './file-errors.js';
import type { Input } from './input.js';
import { findWrapper, jsonFormatOf } from './json-layout.js';
import { JsonSplitter } from './json-splitter.js';
import { jsonFields } from './json-table.js';
import { STORED_FIELDS } from './records.js';
import { lineSplitter, splitRows, type Fields, type Row } from './rows.js';
import type { Table } from './table.js';

/** The end of a row that `kv export --no-header` wrote as CSV. */
const EXPORTED_ROW = /,(?:utf8|base64),(?:(?:utf8|base64),[^,]*,$|,,"\[)/;
const TITLE_LINES_MAX = 60;
const AS_JSON = 'write JSON lines such as {"key":"a"}';

/** The lines of a batch. */
export type BatchSource = Pick<Table, 'rows' | 'fieldsOf'>;

/**
 * Opens JSON records, a table of records, or plain keys if `takesKeys`. The first line decides, so a
 * damaged line never becomes a key. @throws KvError
 */
export async function openBatch(input: Input, takesKeys: boolean): Promise<BatchSource> {
  const head = await input.peek((text) =>
    /^\s*[[{][ \t]*[\r\n]/.test(text) ? /^\s*.\s*\S/.test(text) : /[\r\n]/.test(text.trimStart()),
  );
  const isNamedJson = ['.json', '.jsonl', '.ndjson'].includes(input.extension);
  const format = jsonFormatOf(head) ?? (isNamedJson && /^\s*\[/.test(head) ? 'json' : undefined);
  if (format !== undefined) {
    const wrapper = await findWrapper(input, { format, keys: undefined, isBatch: true });
    const rows = splitRows(input, new JsonSplitter(wrapper ? 'json' : format, wrapper));
    return { rows, fieldsOf: (row) => jsonFields(input, row) };
  }
  const header = findHeader(input, head.split(/\r\n?|\n/));
  if (header !== undefined) return await openCsv(input, { keepTotals: true, ...header }, undefined);
  if (takesKeys || head.trim() === '') return { rows: keyRows(input), fieldsOf: keyFields };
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
    const headerLine = first + at + 1;
    if (at > 0) input.warn('above', 'the lines above this header are skipped', headerLine);
    return { separator, headerLine };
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

/** Yields plain keys, and warns of lines that are probably more than a key. */
async function* keyRows(input: Input): AsyncGenerator<readonly Row[]> {
  /** The separators that every line so far has. */
  let shared: readonly string[] | undefined;
  for await (const rows of splitRows(input, lineSplitter())) {
    for (const { line, text } of rows) {
      const warn = (topic: string, part: string): void =>
        input.warn(topic, `${part} taken as part of the key; remove them, or ${AS_JSON}`, line);
      if (shared === undefined && /^(?:keys?|id)$/i.test(text))
        input.warn('header', 'the line is taken as a key, although it may be a header', line);
      if (/^(["']).*\1,?$/.test(text)) warn('quotes', 'the quotes are');
      if (text !== text.trim()) warn('space', 'the spaces around it are');
      shared = (shared ?? [',', ';', '|']).filter((one) => text.includes(one));
    }
    yield rows;
  }
  if (shared?.[0] !== undefined)
    input.warn(
      'separator',
      `every line has "${shared[0]}" and is taken as one key; if this is a table, list only its keys`,
    );
}

/** Turns a plain key into a record, unless the line is evidently something else. @throws RowError */
function keyFields({ text }: Row): Fields {
  if (text.includes('\t')) throw new RowError('the line has a tab: list only keys, or use JSON');
  if (/^\s*\{\s*"/.test(text) && /"key"\s*:/.test(text))
    throw new RowError('the line is JSON, but the first line is a plain key: use one form for all');
  if (EXPORTED_ROW.test(text))
    throw new RowError('the line is a row of an export without its header: keep the header');
  return {
    names: ['key'],
    text: (name) => (name === 'key' ? text : undefined),
    isText: () => true,
    isNested: () => false,
    inside: () => undefined,
    json: () => JSON.stringify({ key: text }),
  };
}
