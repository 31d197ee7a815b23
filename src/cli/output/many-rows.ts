import { VIEW_LIMITS } from '../../core/views/view-limits.js';
import { wrapText } from '../../host/text-width.js';
import type { RenderOptions } from './render-options.js';
import { renderTable, type Column } from './table.js';

/** The rows that a summary keeps. */
export const SUMMARY_ROWS = 16;

/**
 * Whether a list is too long to read, and should be summarised. A pipe takes more rows than a
 * terminal, and `-o wide` and output without a header have all.
 */
export function isTooLong(rows: number, { wide, header, bounded }: RenderOptions): boolean {
  const max = bounded ? VIEW_LIMITS.readableRows : VIEW_LIMITS.completeOnRequestMembers;
  return rows > max && header && !wide;
}

/** How to choose the rows of a summary. */
export interface Ranking<Row> {
  /** Rows with the highest values are kept. */
  readonly rank: (row: Row) => number;
  /** Describes the kept rows, such as `the fullest`. */
  readonly first: string;
}

/** Returns all rows, or the highest-ranked ones and a note about the rest. */
export function summarised<Row>(
  rows: readonly Row[],
  options: RenderOptions,
  { rank, first }: Ranking<Row>,
): { readonly rows: readonly Row[]; readonly note: readonly string[] } {
  if (!isTooLong(rows.length, options)) return { rows, note: [] };
  const text = `${SUMMARY_ROWS} of ${rows.length} rows, ${first} first: -o wide shows all`;
  return {
    rows: rows.toSorted((a, b) => rank(b) - rank(a)).slice(0, SUMMARY_ROWS),
    note: noteLines(text, options),
  };
}

/** Renders a table that may have a row for each of 1,200 nodes. */
export function renderLongTable<Row>(
  table: Ranking<Row> & { readonly columns: readonly Column<Row>[] },
  all: readonly Row[],
  options: RenderOptions,
): readonly string[] {
  const { rows, note } = summarised(all, options, table);
  return [...renderTable(table.columns, rows, options), ...note];
}

/** Keeps the first few items of a list that is too long, each of which may have several lines. */
export function fewOf(
  items: readonly (readonly string[])[],
  options: RenderOptions,
): readonly string[] {
  const filled = items.filter((lines) => lines.length > 0);
  if (!isTooLong(filled.length, options)) return filled.flat();
  const more = `and ${filled.length - SUMMARY_ROWS} more: -o wide shows all`;
  return [...filled.slice(0, SUMMARY_ROWS).flat(), ...noteLines(more, options)];
}

export function noteLines(text: string, { width, paint }: RenderOptions): readonly string[] {
  return wrapText(text, width).map((line) => paint('dim', line));
}
