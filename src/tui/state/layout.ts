import type { Size, State } from './state.js';

/** Minimum terminal size. */
export const MIN_SIZE: Size = { columns: 60, rows: 15 };
/** Minimum width for sparkline and rack columns. */
export const MIN_WIDE_COLUMNS = 79;
const PANE_FROM_COLUMNS = 120;
const PANE_COLUMNS = 40;
const TALL_ROWS = 40;

/** The part of the frame between the rules, in cells. */
export interface Area {
  readonly width: number;
  readonly height: number;
  /** Width of the side pane, or 0. */
  readonly pane: number;
  /** Whether there is room for optional content. */
  readonly tall: boolean;
}

export function tooSmall({ columns, rows }: Size): boolean {
  return columns < MIN_SIZE.columns || rows < MIN_SIZE.rows;
}

/** Rows above the body: header, tabs and a rule, or the rule alone. */
function headRows(state: State): number {
  return state.header ? 3 : 1;
}

/** Returns the area available to the current view. */
export function bodyArea(state: State): Area {
  const { columns, rows } = state.size;
  const hasPane =
    columns >= PANE_FROM_COLUMNS &&
    !state.wide &&
    state.sheet === undefined &&
    (state.view === 'overview' || state.view === 'ring');
  const pane = hasPane ? PANE_COLUMNS : 0;
  return {
    width: hasPane ? columns - pane - 1 : columns,
    height: Math.max(1, rows - headRows(state) - 2),
    pane,
    tall: rows >= TALL_ROWS,
  };
}
