import { Box } from 'ink';
import type { ReactNode } from 'react';
import type { EventView } from '../../core/views/event-views.js';
import { formatElapsed } from '../../stdx/figures.js';
import { bodyArea } from '../state/layout.js';
import { eventId, eventRows, missedEvents, shownEvents } from '../state/rows.js';
import { shownFacts, type State } from '../state/state.js';
import { formatClock } from '../text/format.js';
import { span } from '../text/span.js';
import { Fitting, Paragraph } from '../widgets/Boxes.js';
import { plainColumn, widest } from '../widgets/columns.js';
import { Rule } from '../widgets/Rule.js';
import { Table, type Column } from '../widgets/Table.js';
import { Text } from '../widgets/Text.js';
import { severityMark } from './node-state.js';
import { listSelector, type StateProps } from './view.js';

const TEXT_ROWS = 3;
const SEVERITIES = { info: 'all', warn: 'warn and bad', bad: 'bad only' };

export const eventList = listSelector('events', (state) => ({
  rows: eventRows(state),
  columns: eventColumns(state),
  idOf: eventId,
  visible: bodyArea(state).height - 2 - (showsText(state) ? 1 + TEXT_ROWS : 0),
}));

/** The event log, newest first. */
export function Events({ state }: StateProps): ReactNode {
  const { all, current, table } = eventList(state);
  const total = shownEvents(state).length;
  const missed = missedEvents(shownFacts(state).events);
  const follows = state.places.events.selected === undefined;
  return (
    <>
      <Fitting>
        <Text>{all.length === total ? total : `${all.length} of ${total}`} events</Text>
        <Text>severity: {SEVERITIES[state.severity]}</Text>
        <Text role={follows ? 'ok' : 'dim'}>{follows ? 'following' : 'f to follow'}</Text>
        {missed > 0 && <Text role="warn">{missed} missed</Text>}
      </Fitting>
      <Table
        {...table}
        mark={({ severity }) => severityMark(severity)}
        tint={({ severity }) => (severity === 'info' ? undefined : severity)}
      />
      {showsText(state) && (
        <>
          <Rule title="full text" />
          <Box paddingLeft={1}>
            <Paragraph text={current?.message ?? ''} width={table.width - 2} maxRows={TEXT_ROWS} />
          </Box>
        </>
      )}
    </>
  );
}

/** The selected event's full text is shown in wide mode, and whenever there are rows to spare. */
function showsText(state: State): boolean {
  return state.wide || shownEvents(state).length + 3 + TEXT_ROWS <= bodyArea(state).height;
}

function eventColumns(state: State): readonly Column<EventView>[] {
  const known = shownFacts(state).tick?.status.nodes ?? [];
  const nodes = widest(known, ({ name }) => name, { min: 4, max: 16 });
  const time = ({ atMs }: EventView): string =>
    state.ages ? formatElapsed(Math.max(0, state.now.wallMs - atMs)) : formatClock(atMs);
  return [
    plainColumn(state.ages ? 'AGO' : 'TIME', [8, 8], (event) => span(time(event), 'dim')),
    plainColumn('NODE', [nodes, nodes], ({ node }) => span(node)),
    plainColumn('KIND', [9, 9], ({ kind }) => span(kind, 'dim')),
    plainColumn('EVENT', [20, 300], ({ message }) => span(message)),
  ];
}
