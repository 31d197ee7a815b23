import { formatPath, namesIn } from './columns.js';
import { invalidInput, RowError } from './file-errors.js';
import type { Input } from './input.js';
import { JsonFields } from './json-fields.js';
import { findWrapper, type RowSearch } from './json-layout.js';
import { JsonSplitter } from './json-splitter.js';
import { splitRows, type Fields } from './rows.js';
import { readSample, SAMPLE_CHARACTERS, type Table } from './table.js';

/** Opens JSON in any layout. @throws KvError */
export async function openJson(input: Input, search: RowSearch): Promise<Table> {
  const wrapper = await findWrapper(input, search);
  const format = wrapper === undefined ? search.format : 'json';
  const first = await readSample(splitRows(input, new JsonSplitter(format, wrapper)));
  const sample: Fields[] = [];
  let problem: string | undefined;
  for (const { line, text } of first.sample) {
    try {
      sample.push(new JsonFields(text));
    } catch (error) {
      if (!(error instanceof RowError)) throw error;
      problem ??= `${input.name}, line ${line}: ${error.message}`;
    }
  }
  const columns = namesIn(sample);
  if (columns.length === 0 && first.sample.length > 0)
    throw invalidInput(problem ?? `the rows of ${input.name} have no fields`);
  return {
    layout: { format, rowsPath: wrapper && formatPath(wrapper.path), columns, notes: [] },
    sample,
    rows: first.rows,
    emptyRows: () => 0,
    fieldsOf: ({ text }) => new JsonFields(text),
    // A byte order mark overrides the --encoding of the original.
    rejectedHeader: input.encoding === 'utf-8' ? '' : '\uFEFF',
    rejectedText: ({ line, text }, reason) => `# line ${line}: ${reason}\n${oneLine(text)}\n`,
  };
}

/** Leaves a large row as it is, because the replacement needs memory for every line. */
function oneLine(text: string): string {
  return (text.length > SAMPLE_CHARACTERS ? text : text.replaceAll(/[\r\n]\s*/g, ' ')).trim();
}
