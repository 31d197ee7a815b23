/*
 * Finds the separator and the header of a table from its first rows.
 *
 * The header, for each separator:
 * 1. Only a title may stand above the header, so a data row that contains a wanted name is never taken.
 * 2. Of the rows that qualify, the header is the first that has the wanted columns, or else the first.
 * 3. A narrow row is a title, unless no other row has the wanted columns.
 *
 * The separator:
 * 4. A separator fits if it gives the wanted columns to nearly as many rows as any other does.
 * 5. Of several that fit, only those that leave the fewest stray quotes count.
 * 6. If several remain, the user chooses, unless one is a tab and the file is named `.tsv`.
 * 7. If none fits, the table has one column or lacks a wanted one, and the closest reading is taken:
 *    one that has the wanted columns, or else the most regular.
 */
import { quoted } from '../../stdx/nearest.js';
import { findColumn } from './columns.js';
import { CsvSplitter, filledCells, usedWidth, type Dialect } from './csv-splitter.js';
import { invalidInput, Undecided } from './file-errors.js';
import type { Input } from './input.js';
import { peekRows, type Row } from './rows.js';

/** `backslash` is `once`, unless a cell may be escaped `twice`. */
export const ESCAPES = ['none', 'backslash', 'once', 'twice'] as const;

const SEPARATORS = [',', ';', '\t', '|'];
/** The number of rows that detection compares. */
const SAMPLE_ROWS = 60;
/** The amount of text whose quotes are examined. */
const SAMPLE_CHARACTERS = 64 * 1024;
/** Enough for a title, a header and a row. */
const SAMPLE_ROWS_MIN = 3;
/** The first two rows are read however long they are. A later one of this size ends the sample. */
const LONG_ROW_BYTES = 1024 * 1024;
/** The share of rule 4. */
const NEARLY = 0.8;

/** What the user has said about a table. The rest is detected. */
export interface CsvOptions {
  /** One character. A space after it says that each separator is followed by one. */
  readonly separator?: string | undefined;
  readonly quote?: string | undefined;
  readonly escape?: (typeof ESCAPES)[number] | undefined;
  readonly headerLine?: number | undefined;
  /** The column names. They replace those in `headerLine`; without it, the table has no header. */
  readonly columns?: readonly string[] | undefined;
}

interface Search extends CsvOptions {
  /** The columns that the header should have. */
  readonly wanted: readonly string[];
  readonly firstLine: number;
}

/** One way to read the start of a table. */
export interface CsvLayout {
  readonly dialect: Dialect;
  /** The header, or the first row of a table without one. */
  readonly first: Row;
  /** The first rows that are not empty, including any above `first`. */
  readonly rows: readonly Row[];
  /** The usual number of fields in a row. */
  readonly width: number;
  /** The share of the rows that have that width. It is 0 for a single column. */
  readonly regular: number;
  /** The share of the rows that have the wanted columns. */
  readonly fit: number;
  /** The number of rows with a quote that the dialect does not explain. */
  readonly strays: number;
}

/**
 * Reads the start of a table in each dialect and returns the one that fits.
 * `wanted` lists columns that the header should have. @throws KvError
 */
export async function detectLayout(
  input: Input,
  options: CsvOptions,
  wanted: readonly string[],
): Promise<CsvLayout> {
  const head = await input.peek();
  const declared = /^"?sep=([^\r\n])"?[,;\t]*[\r\n]/i.exec(head)?.[1];
  const [given = declared, space] = options.separator ?? '';
  const quote = options.quote ?? (/^'[^'\r\n]*'[,;\t|] ?'/.test(head) ? "'" : '"');
  const firstLine = options.headerLine ?? (declared === undefined ? 1 : 2);
  const search = { wanted, firstLine, ...options };
  const hasEscapes = (options.escape ?? 'none') !== 'none';
  // Only a header shows that spaces belong to the layout.
  const isBare = options.columns !== undefined && options.headerLine === undefined;
  const layouts: CsvLayout[] = [];
  for (const separator of given === undefined ? SEPARATORS : [given]) {
    const dialect = { separator, quote, isSpaced: space !== undefined, hasEscapes };
    let layout = await layoutIn(input, dialect, search);
    const later = layout?.first.cells?.slice(1) ?? [];
    const maySpace = !isBare || options.separator === undefined;
    if (maySpace && later.length > 0 && later.every((cell) => cell.startsWith(' ')))
      layout = await layoutIn(input, { ...dialect, isSpaced: true }, search);
    if (layout !== undefined) layouts.push(layout);
  }
  const layout = chooseSeparator(input, layouts, search);
  const { separator, isSpaced } = layout.dialect;
  if (isBare && isSpaced && space === undefined)
    throw new Undecided(
      `${input.name} has a space after each separator: pass --separator '${separator} ' to remove it, or --separator '${separator}' to keep it`,
      { separator },
    );
  checkRowsAbove(input, layout, wanted);
  return layout;
}

/** Applies rules 4 to 7. @throws KvError if no layout was found, or if two separators fit */
function chooseSeparator(input: Input, layouts: readonly CsvLayout[], search: Search): CsvLayout {
  const named = ({ first }: CsvLayout): number => Number(hasColumns(first, search.wanted));
  const ranked = layouts.toSorted(
    (a, b) => b.fit - a.fit || named(b) - named(a) || b.regular - a.regular || b.width - a.width,
  );
  const [closest] = ranked;
  if (closest === undefined)
    throw invalidInput(
      `${input.name}, line ${search.firstLine}: no header was found: check its quotes, or pass its line as --header-line`,
    );
  const fitting = ranked.filter(
    ({ fit, width }) => width > 1 && fit > 0 && fit >= NEARLY * closest.fit,
  );
  const straysMin = Math.min(...fitting.map(({ strays }) => strays));
  const remaining = fitting.filter(({ strays }) => strays === straysMin);
  const tabs = remaining.find(({ dialect }) => dialect.separator === '\t');
  if (tabs !== undefined && ['.tsv', '.tab'].includes(input.extension)) return tabs;
  const [best = closest, next] = remaining;
  if (next === undefined) return best;
  const nameOf = ({ dialect }: CsvLayout): string =>
    dialect.separator === '\t' ? 'tab' : quoted(dialect.separator);
  throw new Undecided(
    `${input.name}: the separators ${nameOf(best)} and ${nameOf(next)} both fit: choose one with --separator`,
    { separator: best.dialect.separator },
  );
}

async function layoutIn(
  input: Input,
  dialect: Dialect,
  { wanted, firstLine, headerLine, columns }: Search,
): Promise<CsvLayout | undefined> {
  const { rows, strays } = await sampleRows(input, dialect, firstLine);
  const isGiven = headerLine !== undefined || columns !== undefined;
  const first = isGiven ? rows[0] : findHeader(rows, wanted);
  if (first === undefined || first.line !== (headerLine ?? first.line)) return undefined;
  const widthOf = ({ cells = [] }: Row): number => cells.length;
  const body = rows.slice(rows.indexOf(first));
  const width = commonest(body.map(widthOf));
  const regular = body.filter((row) => width > 1 && widthOf(row) === width).length / rows.length;
  const fit =
    columns === undefined
      ? Number(hasColumns(first, wanted)) * regular
      : rows.filter((row) => hasWidth(row, columns.length)).length / rows.length;
  return { dialect, first, rows, width, regular, fit, strays };
}

/** Whether a row has this many fields, apart from empty ones at its end. */
export function hasWidth(row: Row, width: number): boolean {
  return (row.cells?.length ?? 0) >= width && usedWidth(row) <= width;
}

function hasColumns({ cells = [] }: Row, wanted: readonly string[]): boolean {
  const names = cells.map((cell, i) => cell.trim() || `column${i + 1}`);
  return wanted.every((name) => findColumn(name, names) !== undefined);
}

/** A syntax error only ends the sample. It is reported when the table is read. */
async function sampleRows(
  input: Input,
  dialect: Dialect,
  firstLine: number,
): Promise<Pick<CsvLayout, 'rows' | 'strays'>> {
  const rows: Row[] = [];
  let count = 0;
  let strays = 0;
  let characters = 0;
  const splitter = new CsvSplitter(dialect, firstLine);
  const problem = await peekRows(input, splitter, (row) => {
    if (row === undefined) return rows.length < 2 || splitter.pending.sizeBytes < LONG_ROW_BYTES;
    if (rows.length < SAMPLE_ROWS && filledCells(row) > 0) rows.push(row);
    if (row.hasStrayQuote === true) strays += 1;
    characters += row.text.length + 1;
    count += 1;
    const needsMore = rows.length < SAMPLE_ROWS_MIN && count < SAMPLE_CHARACTERS;
    return characters < SAMPLE_CHARACTERS || needsMore;
  });
  return { rows, strays: problem === undefined ? strays : strays + 1 };
}

/** Applies rules 1 to 3. */
function findHeader(rows: readonly Row[], wanted: readonly string[]): Row | undefined {
  const filled = rows.map(filledCells);
  const width = commonest(filled.filter((count) => count > 1));
  // pandas and R give the columns of the index no name, but those count too.
  const namesIn = (row: Row): number =>
    row.cells?.[0]?.trim() === '' && usedWidth(row) === width ? width : filledCells(row);
  // The rows of a title are shorter than the header. Above a narrow table, an empty line ends them.
  const hasOnlyTitleAbove = (row: Row, i: number): boolean =>
    filled.slice(0, i).every((count) => count < namesIn(row)) ||
    (filled[i]! <= 2 && row.line > rows[i - 1]!.line + 1);
  const isWide = (row: Row): boolean => 2 * namesIn(row) > commonest(filled);
  const qualified = rows.filter(hasOnlyTitleAbove);
  const named = qualified.filter((row) => hasColumns(row, wanted));
  return named.find(isWide) ?? named[0] ?? qualified.find(isWide);
}

/** @throws KvError if a row above the header may be data: it fills most columns, or follows a header */
function checkRowsAbove(input: Input, { first, rows }: CsvLayout, wanted: readonly string[]): void {
  const above = rows.slice(0, rows.indexOf(first));
  const { cells: titles = [] } = first;
  const ambiguous = above.find(
    (row, i) =>
      (i > 0 && hasColumns(above[i - 1]!, wanted)) ||
      ((row.cells?.length ?? 0) >= titles.length && 2 * filledCells(row) > filledCells(first)),
  );
  if (ambiguous === undefined) return;
  throw new Undecided(
    `${input.name}, line ${ambiguous.line}: this row may be data: pass --header-line ${first.line} to skip it, or name the columns with --columns`,
    { headerLine: first.line },
  );
}

/** Returns the most frequent number, or the earliest of several. */
function commonest(numbers: readonly number[]): number {
  const counts = new Map<number, number>();
  for (const one of numbers) counts.set(one, (counts.get(one) ?? 0) + 1);
  return [...counts].sort((a, b) => b[1] - a[1])[0]?.[0] ?? 0;
}
