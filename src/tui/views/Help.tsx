import type { Binding } from '../input/binding.js';
import { COMMANDS } from '../input/command-list.js';
import { globalBindings } from '../input/global-bindings.js';
import { bodyArea } from '../state/layout.js';
import { span, type Line } from '../text/span.js';
import { matches } from '../state/rows.js';
import type { State, ViewName } from '../state/state.js';
import { VIEW_BINDINGS } from '../input/view-bindings.js';
import { drawTable, type Column } from '../widgets/Table.js';
import { listOf, type Drawn, type View } from './view.js';

interface HelpRow {
  readonly id: string;
  readonly keys: string;
  readonly text: string;
  readonly where: string;
}

/** Lists the keys of the previous view, then global keys, commands and symbols. */
export const helpView: View = {
  ids: (state) => rowsOf(state).map(({ id }) => id),
  visible: (state) => Math.max(1, bodyArea(state).height - 1),
  sorts: () => [],
  draw(state, theme): Drawn {
    const { width } = bodyArea(state);
    const rows = rowsOf(state);
    const ids = rows.map(({ id }) => id);
    const list = listOf(state.places.help, rows, { ids, visible: helpView.visible(state) });
    const { window } = list;
    const lines = drawTable<HelpRow>(
      { ...list, columns: COLUMNS, mark: () => span(' ') },
      width,
      theme,
    );
    return { lines, window };
  },
};

const column = (
  bounds: Pick<Column<HelpRow>, 'id' | 'title' | 'min' | 'max'>,
  cell: (row: HelpRow) => Line,
): Column<HelpRow> => ({ ...bounds, align: 'left', drop: 0, cell });

const COLUMNS: readonly Column<HelpRow>[] = [
  column({ id: 'where', title: 'WHERE', min: 10, max: 10 }, ({ where }) => [span(where, 'dim')]),
  column({ id: 'keys', title: 'KEYS', min: 13, max: 15 }, ({ keys }) => [span(keys, 'accent')]),
  column({ id: 'text', title: 'DESCRIPTION', min: 20, max: 70 }, ({ text }) => [span(text)]),
];

const MARKS: readonly (readonly [string, string])[] = [
  ['*', 'the viewed node'],
  ['?', 'suspect: heartbeat overdue'],
  ['x', 'down'],
  ['+  -', 'joining, leaving'],
  ['!', 'needs attention'],
];

function rowsOf(state: State): readonly HelpRow[] {
  const view = state.origins.help;
  const rows = [
    ...bindingRows(view, VIEW_BINDINGS[view]),
    ...bindingRows('everywhere', globalBindings(state)),
    ...COMMANDS.map(({ usage, text }) => row('commands', `:${usage}`, text)),
    row('filter', '/text', 'matching rows'),
    row('filter', '/!text', 'all other rows'),
    ...MARKS.map(([mark, text]) => row('marks', mark, text)),
  ];
  const { filter } = state.places.help;
  return rows.filter(({ where, keys, text }) => matches(filter, [where, keys, text]));
}

function bindingRows(where: ViewName | 'everywhere', bindings: readonly Binding[]): HelpRow[] {
  return bindings
    .filter(({ label }) => label !== '')
    .map(({ label, text }) => row(where, label, text));
}

function row(where: string, keys: string, text: string): HelpRow {
  return { id: `${where} ${keys}`, keys, text, where };
}
