import { KvError } from '../../core/errors.js';
import { formatPath, namesIn } from './columns.js';
import { invalidInput, RowError } from './file-errors.js';
import type { Input } from './input.js';
import { JsonFields } from './json-fields.js';
import { findWrapper, type RowSearch } from './json-layout.js';
import { JsonSplitter } from './json-splitter.js';
import { eachEntry, valueEnd } from './json-syntax.js';
import { splitRows, TOO_MANY_FIELDS, type Fields, type Row } from './rows.js';
import { readSample, SAMPLE_CHARACTERS, type Table } from './table.js';

export const ENTRIES_ADVICE = 'for one object from key to value, pass --entries';

/** Opens JSON in any layout. @throws KvError */
export async function openJson(input: Input, search: RowSearch): Promise<Table> {
  try {
    return await openRows(input, search);
  } catch (error) {
    if (!(error instanceof KvError) || search.entries === true) throw error;
    const isLarge = error.reason === 'first-row-too-large';
    throw isLarge ? invalidInput(`${error.message}; ${ENTRIES_ADVICE}`) : error;
  }
}

async function openRows(input: Input, search: RowSearch): Promise<Table> {
  const { entries = false } = search;
  const wrapper = await findWrapper(input, search);
  const format = wrapper === undefined ? search.format : 'json';
  const first = await readSample(
    splitRows(input, new JsonSplitter(entries ? 'entries' : format, wrapper)),
  );
  const fieldsOf = (row: Row): Fields => new JsonFields(entries ? asRecord(row) : row.text, true);
  const sample: Fields[] = [];
  let problem: KvError | undefined;
  for (const row of first.sample) {
    try {
      sample.push(fieldsOf(row));
    } catch (error) {
      if (!(error instanceof RowError)) throw error;
      const isLarge = row.line === 1 && error.message === TOO_MANY_FIELDS;
      const message = `${input.name}, line ${row.line}: ${error.message}`;
      problem ??= invalidInput(message, isLarge ? 'first-row-too-large' : undefined);
    }
  }
  const columns = namesIn(sample);
  if (columns.length === 0 && first.sample.length > 0)
    throw problem ?? invalidInput(`the rows of ${input.name} have no fields`);
  return {
    layout: { format, rowsPath: wrapper && formatPath(wrapper.path), columns, notes: [] },
    sample,
    firstRows: first.sample,
    rows: first.rows,
    emptyRows: () => 0,
    fieldsOf,
    // A byte order mark overrides the --encoding of the original.
    rejectedHeader: ['utf-8', 'binary'].includes(input.encoding) ? '' : '\uFEFF',
    rejectedText: ({ line, text }, reason) =>
      `# line ${line}: ${reason}\n${oneLine(entries ? `{${text}}` : text)}\n`,
  };
}

/** Turns the member `"a": 1` into a record. @throws RowError */
function asRecord({ text }: Row): string {
  const object = `{${text}}`;
  let record = '';
  eachEntry(object, 0, (name, start) => {
    const end = valueEnd(object, start);
    record = `{"key":${JSON.stringify(name)},"value":${object.slice(start, end)}}`;
    return end;
  });
  return record;
}

/** Leaves a large row as it is, because the replacement needs memory for every line. */
function oneLine(text: string): string {
  return (text.length > SAMPLE_CHARACTERS ? text : text.replaceAll(/[\r\n]\s*/g, ' ')).trim();
}
