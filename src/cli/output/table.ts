import { clipText, textWidth } from '../../host/text-width.js';
import type { Role } from './colour.js';
import { tableWidth, type RenderOptions } from './render-options.js';
import { cleanText } from './show-key.js';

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
interface Fitted {
  readonly align: 'left' | 'right';
  readonly drop: number;
  readonly title: string;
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
  const line = (cellOf: (column: Fitted) => Fitted['cells'][number]): string =>
    fitted
      .map((column) => {
        const { text, role } = cellOf(column);
        const clipped = clipText(text, column.width);
        const painted =
          role === undefined || clipped === '' ? clipped : options.paint(role, clipped);
        const blanks = ' '.repeat(column.width - textWidth(clipped));
        return column.align === 'left' ? painted + blanks : blanks + painted;
      })
      .join(' '.repeat(gap))
      .trimEnd();
  const lines = rows.map((_, at) => line(({ cells }) => cells[at]!));
  return options.header ? [line(({ title }) => ({ text: title, role: 'dim' })), ...lines] : lines;
}

function measured<Row>(column: Column<Row>, rows: readonly Row[], header: boolean): Fitted {
  const cells = rows.map((row) => ({
    text: cleanText(column.cell(row)).replaceAll('\n', ' '),
    role: column.role?.(row),
  }));
  const min = header ? column.title.length : 0;
  return {
    align: column.align ?? 'left',
    drop: column.drop ?? 0,
    title: column.title,
    cells,
    width: cells.reduce((widest, { text }) => Math.max(widest, textWidth(text)), min),
  };
}

/** Drops columns, then halves the gaps, then truncates the widest columns until the line fits. */
function fit(
  columns: readonly Fitted[],
  width: number,
): { readonly fitted: readonly Fitted[]; readonly gap: number } {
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

function totalWidth(columns: readonly Fitted[], gap: number): number {
  return columns.reduce((sum, { width }) => sum + width, gap * Math.max(0, columns.length - 1));
}

/** Returns a right-aligned column. */
export function rightColumn<Row>(title: string, cell: (row: Row) => string): Column<Row> {
  return { title, align: 'right', cell };
}
