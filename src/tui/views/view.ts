import type { Line } from '../text/span.js';
import type { Place, State } from '../state/state.js';
import type { Theme } from '../terminal/theme.js';
import { scrollTo, type Window } from '../widgets/scroll.js';
import { sortRows, type Column, type Table } from '../widgets/Table.js';

/** One screen of the dashboard. */
export interface View {
  /** Ids of all rows, in display order. */
  ids(state: State): readonly string[];
  /** How many rows fit. */
  visible(state: State): number;
  /** The sortable columns and the initial direction of each. */
  sorts(state: State): readonly Sort[];
  /** Renders the body, up to the height of its area. */
  draw(state: State, theme: Theme): Drawn;
}

interface Sort extends Pick<Column<unknown>, 'id' | 'alias'> {
  readonly descending: boolean;
}

/** The space for one part of a view. */
export interface Section {
  readonly rows: number;
  readonly width: number;
  readonly theme: Theme;
}

export interface Drawn {
  readonly lines: readonly Line[];
  readonly window: Window;
}

/** Index of the selected row, or of the row that took its place. Undefined if there are no rows. */
export function selectedIndex(place: Place, ids: readonly string[]): number | undefined {
  if (ids.length === 0) return undefined;
  if (place.selected === undefined) return 0;
  const found = ids.indexOf(place.selected);
  return found === -1 ? Math.min(place.index, ids.length - 1) : found;
}

/** The visible part of the list. */
export function windowOf(place: Place, ids: readonly string[], visible: number): Window {
  const whole = { top: place.top, visible, total: ids.length };
  return scrollTo(whole, selectedIndex(place, ids));
}

/** Sorts rows in the order the user chose. */
export function ordered<Row>(
  rows: readonly Row[],
  columns: readonly Column<Row>[],
  place: Place,
): readonly Row[] {
  if (place.sort === undefined) return place.reverse ? [...rows].reverse() : rows;
  const column = columns.find(({ id }) => id === place.sort);
  return sortRows(rows, column, place.reverse);
}

/** Returns the sortable columns. Right-aligned ones start in descending order. */
export function sortsOf<Row>(columns: readonly Column<Row>[]): readonly Sort[] {
  return columns
    .filter(({ sort }) => sort !== undefined)
    .map(({ id, alias, align }) => ({ id, alias, descending: align === 'right' }));
}

/** Returns the part of a table that the user's place decides: what is visible, selected and sorted. */
export function listOf<Row>(
  place: Place,
  all: readonly Row[],
  { ids, visible }: { readonly ids: readonly string[]; readonly visible: number },
): Pick<Table<Row>, 'rows' | 'window' | 'selected' | 'sort'> {
  const window = windowOf(place, ids, visible);
  const rows = all.slice(window.top, window.top + visible);
  const sort = place.sort === undefined ? undefined : { id: place.sort, reverse: place.reverse };
  return { rows, window, selected: selectedIndex(place, ids), sort };
}
