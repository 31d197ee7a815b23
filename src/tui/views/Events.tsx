import type { EventView } from '../../core/views/event-views.js';
import { formatElapsed } from '../../stdx/figures.js';
import { formatClock } from '../text/format.js';
import { bodyArea } from '../state/layout.js';
import { clean, span, type Line } from '../text/span.js';
import { eventId, eventRows, missedEvents, shownEvents } from '../state/rows.js';
import { shownFacts, type State } from '../state/state.js';
import type { Theme } from '../terminal/theme.js';
import { widest } from '../widgets/columns.js';
import { rule } from '../widgets/Rule.js';
import { drawTable, type Column } from '../widgets/Table.js';
import { wrap } from '../text/wrap.js';
import { severityMark } from './node-state.js';
import { listOf, type Drawn, type View } from './view.js';

const TEXT_ROWS = 3;

/** The event log, newest first. */
export const eventsView: View = {
  ids: (state) => eventRows(state).map(eventId),
  visible: (state) => tableRows(state),
  sorts: () => [],
  draw,
};

/** The selected event's full text is shown in wide mode, and whenever there are rows to spare. */
function showsText(state: State): boolean {
  return state.wide || shownEvents(state).length + 3 + TEXT_ROWS <= bodyArea(state).height;
}

function tableRows(state: State): number {
  const text = showsText(state) ? 1 + TEXT_ROWS : 0;
  return Math.max(1, bodyArea(state).height - 2 - text);
}

function draw(state: State, theme: Theme): Drawn {
  const { width } = bodyArea(state);
  const rows = eventRows(state);
  const ids = rows.map(eventId);
  const list = listOf(state.places.events, rows, { ids, visible: tableRows(state) });
  const { window, selected } = list;
  const table = drawTable<EventView>(
    {
      ...list,
      columns: eventColumns(state),
      mark: ({ severity }) => severityMark(severity),
      tint: ({ severity }) => (severity === 'info' ? undefined : severity),
    },
    width,
    theme,
  );
  const subject = selected === undefined ? undefined : rows[selected];
  return {
    lines: [headLine(state, rows.length), ...table, ...textLines(state, subject, theme)],
    window,
  };
}

function headLine(state: State, shown: number): Line {
  const events = shownEvents(state);
  const missed = missedEvents(shownFacts(state).events);
  const follows = state.places.events.selected === undefined;
  const severity = { info: 'all', warn: 'warn and bad', bad: 'bad only' }[state.severity];
  return [
    span(
      shown === events.length ? ` ${events.length} events` : ` ${shown} of ${events.length} events`,
    ),
    span(`   severity: ${severity}`),
    span(follows ? '   following' : '   f to follow', follows ? 'ok' : 'dim'),
    span(missed === 0 ? '' : `   ${missed} missed`, 'warn'),
  ];
}

function eventColumns(state: State): readonly Column<EventView>[] {
  const known = shownFacts(state).tick?.status.nodes ?? [];
  const nodes = widest(known, ({ name }) => name, { min: 4, max: 16 });
  const time = ({ atMs }: EventView): string =>
    state.ages ? formatElapsed(Math.max(0, state.now.wallMs - atMs)) : formatClock(atMs);
  const column = (
    bounds: Pick<Column<EventView>, 'id' | 'title' | 'min' | 'max'>,
    cell: (event: EventView) => Line,
  ): Column<EventView> => ({ ...bounds, align: 'left', drop: 0, cell });
  return [
    column({ id: 'time', title: state.ages ? 'AGO' : 'TIME', min: 8, max: 8 }, (event) => [
      span(time(event), 'dim'),
    ]),
    column({ id: 'node', title: 'NODE', min: nodes, max: nodes }, ({ node }) => [
      span(clean(node)),
    ]),
    column({ id: 'kind', title: 'KIND', min: 9, max: 9 }, ({ kind }) => [span(kind, 'dim')]),
    column({ id: 'event', title: 'EVENT', min: 20, max: 300 }, ({ message }) => [
      span(clean(message)),
    ]),
  ];
}

function textLines(state: State, event: EventView | undefined, theme: Theme): readonly Line[] {
  if (!showsText(state)) return [];
  const { width } = bodyArea(state);
  const title: Line = [span('full text', 'bold')];
  const lines = event === undefined ? [] : wrap(clean(event.message), width - 2);
  return [
    rule(width, theme.glyphs, { title }),
    ...lines.slice(0, TEXT_ROWS).map((text): Line => [span(` ${text}`)]),
  ];
}
