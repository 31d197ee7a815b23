import type { GossipNodeView, GossipView } from '../../../core/views/gossip-views.js';
import { formatInterval } from '../../text/format.js';
import { bodyArea, MIN_WIDE_COLUMNS } from '../../state/layout.js';
import { clean, joinFitting, span, type Line } from '../../text/span.js';
import { gossipRows } from '../../state/rows.js';
import { elapsedMs, shownFacts, type State } from '../../state/state.js';
import type { Theme } from '../../terminal/theme.js';
import { drawTable } from '../../widgets/Table.js';
import { gossipColumns } from './gossip-columns.js';
import { detectionLines, notablePeer, suspectPhiIn } from './Detection.js';
import { drawMatrix, matrixIds, matrixRows } from './Matrix.js';
import { stateMark } from '../node-state.js';
import { listOf, ordered, sortsOf, type Drawn, type View } from '../view.js';

/** The summary line, column titles, rule and steps. */
const FIXED_ROWS = 4;
/** What the lesson and the smallest timeline add. */
const TIMELINE_ROWS = 9;

/** The viewed node's gossip state and suspicion level for each peer. */
export const gossipView: View = {
  ids: (state) => (state.matrix ? matrixIds(state) : sorted(state).map(({ name }) => name)),
  visible: (state) => (state.matrix ? matrixRows(state) : tableRows(state)),
  sorts: (state) => (state.matrix ? [] : sortsOf(gossipColumns(columnContext(state)))),
  draw: (state, theme) => (state.matrix ? drawMatrix(state, theme) : draw(state, theme)),
};

function tableRows(state: State): number {
  const all = bodyArea(state).height - FIXED_ROWS;
  const shared = Math.min(all - TIMELINE_ROWS, Math.max(6, Math.floor(all / 3)));
  return Math.max(1, Math.min(gossipRows(state).length, state.wide || shared < 3 ? all : shared));
}

function columnContext(state: State, theme?: Theme): Parameters<typeof gossipColumns>[0] {
  const gossip = shownFacts(state).tick?.gossip;
  return {
    nodes: gossip?.nodes ?? [],
    elapsedMs: elapsedMs(state),
    suspectPhi: suspectPhiIn(shownFacts(state).tick),
    samples: shownFacts(state).gossip,
    intervalMs: gossip?.intervalMs ?? 1000,
    isWide: bodyArea(state).width >= MIN_WIDE_COLUMNS,
    glyphs: theme?.glyphs,
  };
}

function sorted(state: State, theme?: Theme): readonly GossipNodeView[] {
  return ordered(
    gossipRows(state),
    gossipColumns(columnContext(state, theme)),
    state.places.gossip,
  );
}

function draw(state: State, theme: Theme): Drawn {
  const area = bodyArea(state);
  const place = state.places.gossip;
  const columns = gossipColumns(columnContext(state, theme));
  const rows = ordered(gossipRows(state), columns, place);
  const ids = rows.map(({ name }) => name);
  const list = listOf(place, rows, { ids, visible: tableRows(state) });
  const { window } = list;
  const gossip = shownFacts(state).tick?.gossip;
  if (gossip === undefined) return { lines: [], window };
  const table = drawTable(
    { ...list, columns, mark: (node) => stateMark(node.state, node.self) },
    area.width,
    theme,
  );
  const chosen = rows.find(({ name, self }) => name === place.selected && !self);
  const peer = chosen ?? notablePeer(rows);
  const below = { rows: area.height - 1 - table.length, width: area.width, theme };
  const detection =
    peer === undefined
      ? [[], [span(' no peers to show', 'dim')]]
      : detectionLines(state, peer, below);
  return { lines: [headLine(gossip, area.width), ...table, ...detection], window };
}

function headLine(gossip: GossipView, width: number): Line {
  const { hash, agreed, asked } = gossip.ring;
  const releases = new Set(gossip.nodes.map(({ release }) => release));
  const parts: readonly Line[] = [
    [span('view of '), span(clean(gossip.viewedFrom), 'bold')],
    [span(`round ${gossip.round}`)],
    [span(`every ${formatInterval(gossip.intervalMs)}, fanout ${gossip.fanout}`)],
    [
      span(`ring ${hash.slice(0, 8)}: `),
      span(`${agreed} of ${asked} agree`, agreed === asked ? undefined : 'warn'),
    ],
    [
      span(
        releases.size === 1 ? `all run ${[...releases].map(clean).join('')}` : 'releases differ',
        releases.size === 1 ? 'dim' : 'warn',
      ),
    ],
  ];
  return [span(' '), ...joinFitting(parts, width - 2)];
}
