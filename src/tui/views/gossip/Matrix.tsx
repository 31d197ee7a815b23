import type { ReactNode } from 'react';
import { seenBy, type ObserverView } from '../../../core/views/gossip-views.js';
import { brokenLinksText, cannotDial } from '../../../core/views/link-failures.js';
import { bodyArea } from '../../state/layout.js';
import { nodeRows, observerRows } from '../../state/rows.js';
import type { State } from '../../state/state.js';
import { span, type Span } from '../../text/span.js';
import { Fitting, Line } from '../../widgets/Boxes.js';
import { plainColumn, widest } from '../../widgets/columns.js';
import { Table, type Column } from '../../widgets/Table.js';
import { Text, useGlyphs, Word } from '../../widgets/Text.js';
import { livenessMark, stateMark } from '../node-state.js';
import { listSelector, type ViewProps } from '../view.js';
import { LIVENESS } from './Timeline.js';

/** A line above, the titles, a line below. */
const FIXED_ROWS = 3;
const NAME_CELLS = 8;
const TITLE = 'FROM \\ SEES';

export const matrixList = listSelector<ObserverView>('gossip', (state) => ({
  rows: observerRows(state),
  columns: [],
  idOf: ({ node }) => node,
  visible: bodyArea(state).height - FIXED_ROWS,
}));

/** Names of the observed nodes, one per column. */
export function matrixSubjects(state: State): readonly string[] {
  return nodeRows(state).gossip.map(({ name }) => name);
}

/** The liveness matrix, with a row per observer and a column per observed node. */
export function Matrix({ state, tick: { gossip } }: ViewProps): ReactNode {
  const { dot } = useGlyphs();
  const { ids, table } = matrixList(state);
  const subjects = matrixSubjects(state);
  const cells = widest(subjects, (name) => name, { min: 2, max: NAME_CELLS });
  const names = widest(ids, (name) => name, { min: TITLE.length, max: 16 });
  const room = Math.max(1, Math.floor((table.width - 4 - names) / (cells + 2)));
  const left = Math.max(0, Math.min(state.matrixLeft, subjects.length - room));
  const shown = subjects.slice(left, left + room);
  const isBroken = cannotDial(gossip.brokenLinks);
  // The overview has an alert for each group of broken links.
  const [largest] = gossip.brokenLinks;
  const column = (name: string): Column<ObserverView> => ({
    ...{ id: name, title: name, align: 'right', min: cells, max: cells, drop: 1 },
    cell: ({ node, sees }) =>
      isBroken(node, name)
        ? span('!', 'bad')
        : livenessMark(
            seenBy({ node, sees }, name) ?? (sees && node === name ? 'up' : undefined),
            dot,
          ),
  });
  const observer = plainColumn<ObserverView>(TITLE, [names, names], ({ node, sees }) =>
    span(node, sees === undefined ? 'dim' : undefined),
  );
  const mark = ({ node }: ObserverView): Span => {
    const seen = gossip.nodes.find(({ name }) => name === node);
    return seen === undefined ? span(' ') : stateMark(seen.state, seen.self);
  };
  return (
    <>
      <Fitting columnGap={2}>
        <Text>peer liveness</Text>
        {LIVENESS.map((word) => (
          <Text key={word}>
            <Word {...livenessMark(word, dot)} /> {word}
          </Text>
        ))}
        {largest && (
          <Text>
            <Text role="bad">!</Text> cannot dial
          </Text>
        )}
        <Text>blank: no reply</Text>
      </Fitting>
      <Table {...table} columns={[observer, ...shown.map(column)]} sort={undefined} mark={mark} />
      {shown.length < subjects.length ? (
        <Line role="dim">{`columns ${left + 1}-${left + shown.length}/${subjects.length}   h l to scroll`}</Line>
      ) : (
        largest && (
          <Line>
            <Text role="bad">!</Text> {brokenLinksText(largest)}
          </Line>
        )
      )}
    </>
  );
}
