import type { ReactNode } from 'react';
import type { Binding } from '../input/binding.js';
import { COMMANDS } from '../input/command-list.js';
import { globalBindings } from '../input/global-bindings.js';
import { VIEW_BINDINGS } from '../input/view-bindings.js';
import { bodyArea } from '../state/layout.js';
import { matches } from '../state/rows.js';
import type { State, ViewName } from '../state/state.js';
import { span } from '../text/span.js';
import { plainColumn } from '../widgets/columns.js';
import { Table, type Column } from '../widgets/Table.js';
import { listSelector, type StateProps } from './view.js';

interface HelpRow {
  readonly id: string;
  readonly keys: string;
  readonly text: string;
  readonly where: string;
}

const COLUMNS: readonly Column<HelpRow>[] = [
  plainColumn('WHERE', [10, 10], ({ where }) => span(where, 'dim')),
  plainColumn('KEYS', [13, 15], ({ keys }) => span(keys, 'accent')),
  plainColumn('DESCRIPTION', [20, 70], ({ text }) => span(text)),
];

export const helpList = listSelector<HelpRow>('help', (state) => ({
  rows: rowsOf(state),
  columns: COLUMNS,
  idOf: ({ id }) => id,
  visible: bodyArea(state).height - 1,
}));

/** Lists the keys of the previous view, then global keys, commands and symbols. */
export function Help({ state }: StateProps): ReactNode {
  return <Table {...helpList(state).table} />;
}

const MARKS: readonly (readonly [string, string])[] = [
  ['*', 'the viewed node'],
  ['?', 'suspect: heartbeat overdue'],
  ['x', 'down'],
  ['+  -', 'joining, leaving'],
  ['~', 'in maintenance'],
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
