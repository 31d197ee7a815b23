import { textWidth } from '../../host/text-width.js';
import { clip, pad, recolour, span, type Line, type Span } from '../text/span.js';
import type { Theme } from '../terminal/theme.js';
import { fit, type ColumnSize } from './fit.js';
import { scrollbar, type Window } from './scroll.js';

/** A column's title, width limits, cell renderer and sort key. */
export interface Column<Row> extends ColumnSize {
  readonly id: string;
  /** Another name that `:sort` accepts. */
  readonly alias?: string | undefined;
  readonly title: string;
  readonly align: 'left' | 'right';
  /** Shown only in tables at least this wide. */
  readonly from?: number | undefined;
  cell(row: Row, width: number): Line;
  /** The sort key. Absent if the column is not sortable. */
  readonly sort?: ((row: Row) => number | string | undefined) | undefined;
}

/** A table to draw. `rows` contains only the visible rows. */
export interface Table<Row> {
  readonly columns: readonly Column<Row>[];
  readonly rows: readonly Row[];
  readonly window: Window;
  /** Index in the whole list. */
  readonly selected: number | undefined;
  readonly sort: { readonly id: string; readonly reverse: boolean } | undefined;
  /** The one-character state marker before the row. */
  mark(row: Row): Span;
  /** A colour for the whole row, overriding the cell colours. */
  readonly tint?: ((row: Row) => Span['role']) | undefined;
}

const MARGIN = 3;

/**
 * Draws the title line and `window.visible` rows, each exactly `width` cells. The last cell of each
 * row is the scrollbar.
 */
export function drawTable<Row>(table: Table<Row>, width: number, theme: Theme): readonly Line[] {
  const inner = width - MARGIN - 1;
  const columns = table.columns
    .filter((column) => inner >= (column.from ?? 0) || column.id === table.sort?.id)
    .map((column) => withRoomForArrow(column, column.id === table.sort?.id));
  const fitted = fit(columns, inner);
  const cells = (content: (column: Column<Row>, cellWidth: number) => Line): Line => {
    const spans: Span[] = [];
    for (const [i, column] of columns.entries()) {
      const cellWidth = fitted.widths[i]!;
      if (cellWidth === 0) continue;
      if (spans.length > 0) spans.push(span(' '.repeat(fitted.gap)));
      const line = clip(content(column, cellWidth), cellWidth, theme.glyphs.cut);
      spans.push(...pad(line, cellWidth, column.align));
    }
    return spans;
  };
  const bars = scrollbar(table.window, theme.glyphs);
  const lines: Line[] = [
    pad([span(' '.repeat(MARGIN)), ...cells((column) => title(column, table, theme))], width),
  ];
  for (let i = 0; i < table.window.visible; i++) {
    const row = table.rows[i];
    const end = span(bars[i] ?? ' ', 'dim');
    if (row === undefined) {
      lines.push([...pad([], width - 1), end]);
      continue;
    }
    const selected = table.window.top + i === table.selected;
    const content = cells((column, cellWidth) => column.cell(row, cellWidth));
    lines.push([...drawRow({ table, row, selected }, content, width - 1), end]);
  }
  return lines;
}

/**
 * Reserves room for the sort arrow so that sorting does not shift the layout. The sorted column is
 * never dropped.
 */
function withRoomForArrow<Row>(column: Column<Row>, orders: boolean): Column<Row> {
  if (column.sort === undefined) return column;
  const smallest = textWidth(column.title) + 1;
  const [min, max] = [Math.max(column.min, smallest), Math.max(column.max, smallest)];
  return { ...column, min, max, drop: orders ? 0 : column.drop };
}

function drawRow<Row>(
  at: { readonly table: Table<Row>; readonly row: Row; readonly selected: boolean },
  content: Line,
  width: number,
): Line {
  const mark = at.table.mark(at.row);
  if (at.selected) {
    return recolour(pad([span('>'), mark, span(' '), ...content], width), 'sel');
  }
  const line = pad([span(' '), mark, span(' '), ...content], width);
  const tint = at.table.tint?.(at.row);
  return tint === undefined ? line : recolour(line, tint);
}

function title<Row>(column: Column<Row>, { sort }: Table<Row>, { glyphs }: Theme): Line {
  if (sort?.id !== column.id) return [span(column.title, 'dim')];
  const arrow = sort.reverse ? glyphs.descending : glyphs.ascending;
  return [span(column.title + arrow, 'accent')];
}

/** Sorts rows stably by a column, with unknown values last. */
export function sortRows<Row>(
  rows: readonly Row[],
  column: Column<Row> | undefined,
  reverse: boolean,
): readonly Row[] {
  const by = column?.sort;
  if (by === undefined) return reverse ? [...rows].reverse() : rows;
  const keyed = rows.map((row) => ({ row, key: by(row) }));
  keyed.sort((a, b) => {
    if (a.key === undefined || b.key === undefined) {
      return Number(a.key === undefined) - Number(b.key === undefined);
    }
    return compare(a.key, b.key) * (reverse ? -1 : 1);
  });
  return keyed.map(({ row }) => row);
}

const collator = new Intl.Collator('en', { numeric: true });

/** Compares numbers by value and strings in natural order, so n2 comes before n10. */
function compare(a: number | string, b: number | string): number {
  return typeof a === 'number' && typeof b === 'number'
    ? a - b
    : collator.compare(String(a), String(b));
}
