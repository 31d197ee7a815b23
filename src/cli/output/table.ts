import Table from 'cli-table3';
import { clipText, textWidth } from '../../host/text-width.js';
import type { Paint, Role } from './colour.js';
import { tableWidth, type RenderOptions } from './render-options.js';
import { cleanText } from './show-key.js';

/** cli-table3 compares every cell with all earlier ones, so a long table is drawn in pieces. */
const ROWS_AT_ONCE = 50;
const NO_BORDERS = Object.fromEntries(
  Object.keys(new Table().options.chars).map((name) => [name, '']),
);
const STAND_INS = /¤+|\0/g;

/** One column of a text table. */
export interface Column<Row> {
  readonly title: string;
  /** Use `right` for numbers. */
  readonly align?: 'left' | 'right' | undefined;
  /**
   * When space runs out, the highest number is dropped first. A column without one is never
   * dropped.
   */
  readonly drop?: number | undefined;
  /** Shown by `-o wide` only. */
  readonly wide?: boolean | undefined;
  readonly cell: (row: Row) => string;
  readonly role?: ((row: Row) => Role | undefined) | undefined;
}

/** A visible column with its rendered cells. */
interface FittedColumn {
  readonly align: 'left' | 'right';
  readonly drop: number;
  /** The header comes first, if it is shown. */
  readonly cells: readonly { readonly text: string; readonly role: Role | undefined }[];
  readonly width: number;
}

/** Renders an aligned, borderless table. On a terminal it fits the width, except with `-o wide`. */
export function renderTable<Row>(
  columns: readonly Column<Row>[],
  rows: readonly Row[],
  options: RenderOptions,
): readonly string[] {
  const shown = columns
    .filter((column) => options.wide || column.wide !== true)
    .map((column) => measured(column, rows, options.header));
  const { fitted, gap } = fit(shown, tableWidth(options));
  const lines: string[] = [];
  for (let at = 0; at < rows.length + Number(options.header); at += ROWS_AT_ONCE) {
    const piece = fitted.map((one) => ({ ...one, cells: one.cells.slice(at, at + ROWS_AT_ONCE) }));
    lines.push(...draw(piece, gap, options.paint));
  }
  return lines;
}

/**
 * cli-table3 misjudges the width of newer emoji and of scripts such as Thai, and takes quadratic time
 * for a long cell of them. It therefore aligns a stand-in of the right width for all but plain ASCII.
 */
function draw(columns: readonly FittedColumn[], gap: number, paint: Paint): readonly string[] {
  const table = new Table({
    chars: NO_BORDERS,
    colWidths: columns.map(({ width }) => width + gap),
    colAligns: columns.map(({ align }) => align),
    style: { 'padding-left': 0, 'padding-right': gap, head: [], border: [], compact: true },
  });
  const originals: string[] = [];
  const contentOf = ({ cells, width }: FittedColumn, at: number): string => {
    const { text, role } = cells[at]!;
    const clipped = clipText(text, width);
    const painted = role === undefined || clipped === '' ? clipped : paint(role, clipped);
    if (painted === clipped && /^[ -~]*$/.test(clipped)) return clipped;
    originals.push(painted);
    return '¤'.repeat(textWidth(clipped)) || '\0';
  };
  columns[0]?.cells.forEach((_, at) => table.push(columns.map((one) => contentOf(one, at))));
  return table
    .toString()
    .replaceAll(STAND_INS, () => originals.shift() ?? '')
    .split('\n')
    .map((line) => line.trimEnd());
}

function measured<Row>(column: Column<Row>, rows: readonly Row[], header: boolean): FittedColumn {
  const cells = rows.map((row) => ({
    text: cleanText(column.cell(row)).replaceAll('\n', ' '),
    role: column.role?.(row),
  }));
  if (header) cells.unshift({ text: column.title, role: 'dim' });
  return {
    align: column.align ?? 'left',
    drop: column.drop ?? 0,
    cells,
    width: cells.reduce((widest, { text }) => Math.max(widest, textWidth(text)), 0),
  };
}

/** Drops columns, then halves the gaps, then truncates the widest columns until the line fits. */
function fit(
  columns: readonly FittedColumn[],
  width: number,
): { readonly fitted: readonly FittedColumn[]; readonly gap: number } {
  let fitted = columns;
  while (totalWidth(fitted, 2) > width) {
    const greatest = Math.max(...fitted.map(({ drop }) => drop));
    if (greatest === 0) break;
    const at = fitted.findLastIndex(({ drop }) => drop === greatest);
    fitted = fitted.filter((_, i) => i !== at);
  }
  const gap = totalWidth(fitted, 2) > width ? 1 : 2;
  let excess = totalWidth(fitted, gap) - width;
  while (excess > 0) {
    const widest = Math.max(...fitted.map((column) => column.width));
    if (widest <= 1) break;
    const at = fitted.findIndex((column) => column.width === widest);
    fitted = fitted.map((column, i) => (i === at ? { ...column, width: widest - 1 } : column));
    excess -= 1;
  }
  return { fitted, gap };
}

function totalWidth(columns: readonly FittedColumn[], gap: number): number {
  return columns.reduce((sum, { width }) => sum + width, gap * Math.max(0, columns.length - 1));
}

/** Returns a right-aligned column. */
export function rightColumn<Row>(title: string, cell: (row: Row) => string): Column<Row> {
  return { title, align: 'right', cell };
}
