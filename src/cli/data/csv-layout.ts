import { quoted } from '../../stdx/nearest.js';
import { findColumn } from './columns.js';
import { CsvSplitter, filledCells, type Dialect } from './csv-splitter.js';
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
/** A separator is a rival if it fits this share of the rows that the best one fits. */
const ALTERNATIVE_SHARE = 0.8;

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
  /** The share of the rows that have the wanted columns. */
  readonly fit: number;
  /** Between 0 and 1 for the regularity of the rows, plus up to 1 for the wanted columns. */
  readonly score: number;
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
  const layout = choose(input, layouts, search);
  const { separator, isSpaced } = layout.dialect;
  if (isBare && isSpaced && space === undefined)
    throw new Undecided(
      `${input.name} has a space after each separator: pass --separator '${separator} ' to remove it, or --separator '${separator}' to keep it`,
      { separator },
    );
  checkRowsAbove(input, layout, wanted);
  return layout;
}

/** @throws KvError if no layout was found, or if two separators fit */
function choose(input: Input, layouts: CsvLayout[], search: Search): CsvLayout {
  const [top] = layouts.sort((a, b) => b.score - a.score || b.width - a.width);
  if (top === undefined)
    throw invalidInput(
      `${input.name}, line ${search.firstLine}: no header was found: check its quotes, or pass its line as --header-line`,
    );
  const fitting = layouts.filter(
    ({ fit, width }) => width > 1 && fit > 0 && fit >= ALTERNATIVE_SHARE * top.fit,
  );
  if (fitting[0] !== top) return top;
  const strays = Math.min(...fitting.map((one) => one.strays));
  const alternatives = fitting.filter((one) => one.strays === strays);
  const [best = top, next] = alternatives;
  const tabs = alternatives.find(({ dialect }) => dialect.separator === '\t');
  if (tabs !== undefined && ['.tsv', '.tab'].includes(input.extension)) return tabs;
  if (next === undefined) return best;
  const [one, other] = [best, next].map(({ dialect }) =>
    dialect.separator === '\t' ? 'tab' : quoted(dialect.separator),
  );
  throw new Undecided(
    `${input.name}: the separators ${one} and ${other} both fit: choose one with --separator`,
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
  const widths = rows.slice(rows.indexOf(first)).map(({ cells = [] }) => cells.length);
  const width = commonest(widths);
  const regular = width > 1 ? widths.filter((one) => one === width).length / rows.length : 0;
  const found =
    columns === undefined
      ? Number(hasColumns(first, wanted))
      : rows.filter((row) => hasWidth(row, columns.length)).length / rows.length;
  const fit = columns === undefined ? found * regular : found;
  const score = (widths[0] === 1 ? 0 : regular) + found;
  return { dialect, first, rows, width, fit, score, strays };
}

/** Whether a row has this many fields, apart from empty ones at its end. */
export function hasWidth({ cells = [] }: Row, width: number): boolean {
  return cells.length >= width && cells.every((cell, i) => i < width || cell.trim() === '');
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

/**
 * Only a title may stand above the header: shorter rows, or a block that ends with an empty row.
 * So a data row that happens to contain a wanted name does not become the header.
 */
function findHeader(rows: readonly Row[], wanted: readonly string[]): Row | undefined {
  const filled = rows.map(filledCells);
  const typical = commonest(filled);
  const width = commonest(filled.filter((count) => count > 1));
  // pandas and R give the columns of the index no name.
  const isIndexed = (row: Row): boolean =>
    row.cells?.[0]?.trim() === '' && hasWidth(row, width) && !hasWidth(row, width - 1);
  const possible = rows.filter(
    (row, i) =>
      filled.slice(0, i).every((count) => count < filled[i]!) ||
      (isIndexed(row) && filled.slice(0, i).every((count) => count === 1)) ||
      (filled[i]! <= 2 && row.line > rows[i - 1]!.line + 1),
  );
  const isWide = (row: Row): boolean => 2 * filledCells(row) > typical;
  const named = possible.filter((row) => hasColumns(row, wanted));
  return (
    named.find(isWide) ??
    named.find(isIndexed) ??
    named[0] ??
    possible.find((row) => isWide(row) || isIndexed(row))
  );
}

/** @throws KvError if a row above the header has the shape of data */
function checkRowsAbove(input: Input, { first, rows }: CsvLayout, wanted: readonly string[]): void {
  const above = rows.slice(0, rows.indexOf(first));
  const { cells: titles = [] } = first;
  const ambiguous = above.find(
    (row, i) =>
      (i > 0 && hasColumns(above[i - 1]!, wanted)) ||
      ((row.cells?.length ?? 0) >= titles.length &&
        filledCells(row) >= Math.min(2, filledCells(first))),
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
