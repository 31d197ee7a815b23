import { isChanges } from './input.js';
import type { Fields, Row } from './rows.js';

export const FILE_FORMATS = ['csv', 'tsv', 'json', 'jsonl'] as const;
export type FileFormat = (typeof FILE_FORMATS)[number];

/** How a file is written, as detected or given. */
interface Layout {
  readonly format: FileFormat;
  readonly separator?: string;
  readonly quote?: string;
  /** Set if a backslash escapes the next character. */
  readonly escape?: 'backslash' | undefined;
  /** For JSON, the path of the array that holds the rows, if it is inside an object. */
  readonly rowsPath?: string | undefined;
  /** Undefined if the table has no header. */
  readonly headerLine?: number | undefined;
  /** For JSON, the fields of the first rows. */
  readonly columns: readonly string[];
  readonly notes: readonly string[];
}

/** The rows of a CSV or JSON file. */
export interface Table {
  readonly layout: Layout;
  /** For JSON, the first rows. Paths are looked up in them. */
  readonly sample: readonly Fields[];
  /** For CSV, returns a column's cells in the first rows. */
  firstCells?(column: string): readonly string[];
  /** The first rows, which `rows` yields again. */
  readonly firstRows: readonly Row[];
  /** Can be iterated once. */
  readonly rows: AsyncIterable<readonly Row[]>;
  /** The number of empty rows skipped so far. */
  emptyRows(): number;
  /** @throws RowError */
  fieldsOf(row: Row): Fields;
  /** The start of a file of rejected rows. */
  readonly rejectedHeader: string;
  /** Formats a row and its problem, so that it can be corrected and imported again. */
  rejectedText(row: Row, reason: string): string;
}

export const SAMPLE_ROWS = 200;
export const SAMPLE_CHARACTERS = 1024 * 1024;

/** Reads the first rows ahead. The returned `rows` still include them. */
export async function readSample(
  source: AsyncGenerator<readonly Row[]>,
): Promise<{ readonly sample: readonly Row[]; readonly rows: AsyncIterable<readonly Row[]> }> {
  let ahead: readonly Row[] = [];
  let characters = 0;
  while (ahead.length < SAMPLE_ROWS && characters < SAMPLE_CHARACTERS) {
    const next = await source.next();
    if (next.done === true) break;
    ahead = ahead.concat(next.value);
    for (const { text } of next.value) characters += text.length;
    if (isChanges(ahead[0]?.text ?? '')) break;
  }
  async function* rows(): AsyncGenerator<readonly Row[]> {
    yield ahead;
    yield* source;
  }
  return { sample: ahead.slice(0, SAMPLE_ROWS), rows: rows() };
}
