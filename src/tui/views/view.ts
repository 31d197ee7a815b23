import type { WatchTick } from '../../core/views/event-views.js';
import { bodyArea } from '../state/layout.js';
import type { Place, State, ViewName } from '../state/state.js';
import { scrollTo, type Window } from '../widgets/scroll.js';
import { sortRows, type Column, type TableProps } from '../widgets/Table.js';

export interface StateProps {
  readonly state: State;
}

/** A view is rendered once there is a tick to show. */
export interface ViewProps extends StateProps {
  readonly tick: WatchTick;
}

/** What a view lists. */
interface Listing<Row> {
  /** The rows that pass the filter, in their default order. */
  readonly rows: readonly Row[];
  readonly columns: readonly Column<Row>[];
  readonly idOf: (row: Row) => string;
  /** How many rows fit. */
  readonly visible: number;
}

/** What keys and commands need to know about a view's list. */
export interface ListOutline {
  /** Ids of all rows, in display order. */
  readonly ids: readonly string[];
  /** The sortable columns. Right-aligned ones start in descending order. */
  readonly sorts: readonly (Pick<Column<unknown>, 'id' | 'alias'> & { descending: boolean })[];
  readonly table: { readonly window: Window; readonly selected: number | undefined };
}

/** A view's rows as the user has sorted, scrolled and selected them. */
export interface List<Row> extends ListOutline {
  readonly all: readonly Row[];
  readonly current: Row | undefined;
  readonly table: ListOutline['table'] & TableProps<Row>;
}

/** Returns a selector for a view's list. The view and the reducer share its result for a state. */
export function listSelector<Row>(
  view: ViewName,
  listingOf: (state: State) => Listing<Row>,
): (state: State) => List<Row> {
  let last: { readonly state: State; readonly list: List<Row> } | undefined;
  return (state) => {
    if (last?.state !== state)
      last = { state, list: listOf(listingOf(state), state.places[view], bodyArea(state).width) };
    return last.list;
  };
}

function listOf<Row>(listing: Listing<Row>, place: Place, width: number): List<Row> {
  const { columns } = listing;
  const column = columns.find(({ id }) => id === place.sort);
  const all = sortRows(listing.rows, column, place.reverse);
  const ids = all.map(listing.idOf);
  const window = windowOf(place, ids, Math.max(1, listing.visible));
  const selected = selectedIndex(place, ids);
  const rows = all.slice(window.top, window.top + window.visible);
  const sort = place.sort === undefined ? undefined : { id: place.sort, reverse: place.reverse };
  const sorts = columns
    .filter((one) => one.sort !== undefined)
    .map(({ id, alias, align }) => ({ id, alias, descending: align === 'right' }));
  const table = { columns, rows, window, selected, sort, width };
  return { all, ids, sorts, table, current: all[selected ?? 0] };
}

/** Index of the selected row, or of the row that took its place. Undefined if there are no rows. */
function selectedIndex(place: Place, ids: readonly string[]): number | undefined {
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
