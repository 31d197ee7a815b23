/** A column's width limits and drop priority. */
export interface ColumnSize {
  readonly min: number;
  readonly max: number;
  /** Higher values are dropped first; 0 marks a required column. */
  readonly drop: number;
}

export interface Fitted {
  /** Cells between two columns. */
  readonly gap: number;
  /** One width per column; 0 means hidden. */
  readonly widths: readonly number[];
}

/**
 * Fits columns and gaps into `width`. Drops optional columns before shrinking any below its
 * minimum, then distributes the spare cells.
 */
export function fit(columns: readonly ColumnSize[], width: number): Fitted {
  const kept = columns.map(() => true);
  const widths = columns.map(({ max }) => max);
  // Use a two-cell gap only if every column still gets its maximum width.
  if (total(widths) + columns.length - 1 <= width) return { gap: 2, widths };
  while (needed(columns, kept) > width) {
    const next = nextToDrop(columns, kept);
    if (next === undefined) return squeeze(columns, kept, width);
    kept[next] = false;
  }
  return { gap: 1, widths: share(columns, kept, width - needed(columns, kept)) };
}

/** Total width of these columns with one-cell gaps. */
function total(widths: readonly number[]): number {
  const shown = widths.filter((cells) => cells > 0);
  return shown.reduce((sum, cells) => sum + cells, 0) + Math.max(0, shown.length - 1);
}

function needed(columns: readonly ColumnSize[], kept: readonly boolean[]): number {
  return total(columns.map(({ min }, i) => (kept[i] ? min : 0)));
}

function nextToDrop(columns: readonly ColumnSize[], kept: readonly boolean[]): number | undefined {
  let found: number | undefined;
  for (const [i, column] of columns.entries()) {
    if (!kept[i] || column.drop === 0) continue;
    if (found === undefined || column.drop >= columns[found]!.drop) found = i;
  }
  return found;
}

/** Distributes spare cells round-robin, so similar columns grow equally. */
function share(columns: readonly ColumnSize[], kept: readonly boolean[], spare: number): number[] {
  const widths = columns.map((column, i) => (kept[i] ? column.min : 0));
  let left = spare;
  let moved = true;
  while (left > 0 && moved) {
    moved = false;
    for (const [i, column] of columns.entries()) {
      if (left === 0 || !kept[i] || widths[i]! >= column.max) continue;
      widths[i]! += 1;
      left -= 1;
      moved = true;
    }
  }
  return widths;
}

/**
 * Handles required columns that do not fit: shrinks the widest one cell at a time, then drops
 * columns from the right.
 */
function squeeze(columns: readonly ColumnSize[], kept: boolean[], width: number): Fitted {
  const widths = columns.map((column, i) => (kept[i] ? column.min : 0));
  while (total(widths) > width) {
    const widest = Math.max(...widths);
    if (widest === 0) break;
    const at = widest > 1 ? widths.indexOf(widest) : widths.lastIndexOf(1);
    widths[at]! -= 1;
  }
  return { gap: 1, widths };
}
