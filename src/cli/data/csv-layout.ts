import { csvSplitter, filledCells, type Dialect } from './csv-splitter.js';
import { findColumn } from './key-template.js';
import type { Row } from './rows.js';

/** The first column of a table of rejected rows. An import ignores it. */
export const REASON_COLUMN = 'kv_rejected';

const SEPARATORS = [',', ';', '\t', '|'];
/** The number of rows that detection compares. */
const SAMPLE_ROWS = 60;
const STEP_BYTES = 1024;

/** What the user has said about a table. The rest is detected. */
export interface CsvOptions {
  readonly separator?: string | undefined;
  readonly quote?: string | undefined;
  readonly headerLine?: number | undefined;
  /** The column names of a table that has no header. */
  readonly columns?: readonly string[] | undefined;
}

/** One way to read the start of a table. */
interface CsvLayout {
  readonly dialect: Dialect;
  /** The header, or the first row of a table without one. */
  readonly first: Row;
  /** The number of bytes above `first`. */
  readonly skipBytes: number;
  /** The usual number of fields in a row. */
  readonly width: number;
  /** Between 0 and 1 for the regularity of the rows, plus 1 if the wanted columns were found. */
  readonly score: number;
}

/**
 * Reads the start of a table in each dialect and returns the best fit. `wanted` lists columns that
 * the header should have. Returns undefined if no row can be the header.
 */
export function detectLayout(
  head: Buffer,
  options: CsvOptions,
  wanted: readonly string[],
): CsvLayout | undefined {
  const text = head.toString('utf8', 0, 4096);
  const given = options.separator ?? /^"?sep=([^\r\n])"?[,;\t]*[\r\n]/i.exec(text)?.[1];
  const quote = options.quote ?? (/^'[^'\r\n]*'[,;\t|] ?'/.test(text) ? "'" : '"');
  const layouts = (given === undefined ? SEPARATORS : [given]).flatMap((separator) => {
    const read = (isSpaced: boolean): CsvLayout | undefined =>
      layoutIn(head, { separator, quote, isSpaced }, { wanted, ...options });
    const plain = read(false);
    const later = plain?.first.cells?.slice(1) ?? [];
    const isSpaced = later.length > 0 && later.every((cell) => cell.startsWith(' '));
    return (isSpaced ? read(true) : plain) ?? [];
  });
  return layouts.sort((a, b) => b.score - a.score || b.width - a.width)[0];
}

function layoutIn(
  head: Buffer,
  dialect: Dialect,
  { wanted, headerLine, columns }: CsvOptions & { readonly wanted: readonly string[] },
): CsvLayout | undefined {
  const all = sampleRows(head, dialect, SAMPLE_ROWS + (headerLine ?? 0));
  const rows = all.filter(
    (row) => filledCells(row) > 0 && !(row.line === 1 && /^"?sep=/i.test(row.text)),
  );
  const fits = ({ cells = [] }: Row): boolean => {
    if (columns !== undefined) return cells.length === columns.length;
    const names = cells.map((cell) => cell.trim());
    return wanted.every((name) => findColumn(name, names) !== undefined);
  };
  let first = rows[0];
  if (headerLine !== undefined) first = rows.find(({ line }) => line === headerLine);
  else if (columns === undefined) first = findHeader(rows, fits);
  if (first === undefined) return undefined;
  const widths = rows.slice(rows.indexOf(first)).map(({ cells = [] }) => cells.length);
  const width = commonest(widths);
  const regular = width > 1 ? widths.filter((one) => one === width).length / rows.length : 0;
  const above = all.slice(0, all.indexOf(first));
  return {
    dialect,
    first,
    skipBytes: above.reduce((sum, { text }) => sum + Buffer.byteLength(text), 0),
    width,
    score: (widths[0] === 1 ? 0 : regular) + (fits(first) ? 1 : 0),
  };
}

/** A syntax error only ends the sample. It is reported when the table is read. */
function sampleRows(head: Buffer, dialect: Dialect, count: number): readonly Row[] {
  const splitter = csvSplitter(dialect);
  splitter.pending.add(head);
  for (let at = 0; at < head.length; at += STEP_BYTES) {
    splitter.write(head.subarray(at, at + STEP_BYTES));
    if (splitter.rows.length >= count) return splitter.rows.slice(0, count);
  }
  splitter.write();
  return splitter.rows;
}

/**
 * Only a title may stand above the header: shorter rows, or a block that ends with an empty row.
 * So a data row that happens to contain a wanted name does not become the header.
 */
function findHeader(rows: readonly Row[], fits: (row: Row) => boolean): Row | undefined {
  const filled = rows.map(filledCells);
  const usual = commonest(filled);
  const possible = rows.filter(
    (row, i) =>
      filled.slice(0, i).every((count) => count < filled[i]!) ||
      (filled[i]! <= 2 && row.line > rows[i - 1]!.line + 1),
  );
  const isWide = (row: Row): boolean => 2 * filledCells(row) > usual;
  const named = possible.filter(fits);
  return named.find(isWide) ?? named[0] ?? possible.find(isWide);
}

/** Returns the most frequent number, or the earliest of several. */
function commonest(numbers: readonly number[]): number {
  const counts = new Map<number, number>();
  for (const one of numbers) counts.set(one, (counts.get(one) ?? 0) + 1);
  return [...counts].sort((a, b) => b[1] - a[1])[0]?.[0] ?? 0;
}
