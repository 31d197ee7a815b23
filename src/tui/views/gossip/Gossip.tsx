import type { ReactNode } from 'react';
import type { GossipNodeView, GossipView } from '../../../core/views/gossip-views.js';
import { bodyArea, MIN_WIDE_COLUMNS } from '../../state/layout.js';
import { gossipRows } from '../../state/rows.js';
import { elapsedMs, shownFacts, type State } from '../../state/state.js';
import { formatInterval } from '../../text/format.js';
import { Empty, Fitting } from '../../widgets/Boxes.js';
import { Table } from '../../widgets/Table.js';
import { Text } from '../../widgets/Text.js';
import { stateMark } from '../node-state.js';
import { listSelector, type ListOutline, type ViewProps } from '../view.js';
import { Detection, notablePeer, suspectPhiIn } from './Detection.js';
import { gossipColumns } from './gossip-columns.js';
import { Matrix, matrixList } from './Matrix.js';

/** The summary line, column titles, rule and steps. */
const FIXED_ROWS = 4;
/** What the lesson and the smallest timeline add. */
const TIMELINE_ROWS = 9;

const peerList = listSelector<GossipNodeView>('gossip', (state) => {
  const { tick, gossip: samples } = shownFacts(state);
  const { width, height } = bodyArea(state);
  const rows = gossipRows(state);
  const all = height - FIXED_ROWS;
  const shared = Math.min(all - TIMELINE_ROWS, Math.max(6, Math.floor(all / 3)));
  return {
    rows,
    columns: gossipColumns({
      nodes: tick?.gossip.nodes ?? [],
      elapsedMs: elapsedMs(state),
      suspectPhi: suspectPhiIn(tick),
      samples,
      intervalMs: tick?.gossip.intervalMs ?? 1000,
      isWide: width >= MIN_WIDE_COLUMNS,
    }),
    idOf: ({ name }) => name,
    visible: Math.min(rows.length, state.wide || shared < 3 ? all : shared),
  };
});

export function gossipList(state: State): ListOutline {
  return state.matrix ? matrixList(state) : peerList(state);
}

/** The viewed node's gossip state and suspicion level for each peer. */
export function Gossip({ state, tick }: ViewProps): ReactNode {
  if (state.matrix) return <Matrix state={state} tick={tick} />;
  const { all, table } = peerList(state);
  const chosen = all.find(({ name, self }) => name === state.places.gossip.selected && !self);
  const peer = chosen ?? notablePeer(all);
  const rows = bodyArea(state).height - 2 - table.window.visible;
  return (
    <>
      <Summary gossip={tick.gossip} />
      <Table {...table} mark={(node) => stateMark(node.state, node.self)} />
      {peer ? (
        <Detection state={state} tick={tick} peer={peer} rows={rows} />
      ) : (
        <Empty>no peers to show</Empty>
      )}
    </>
  );
}

function Summary({ gossip }: { readonly gossip: GossipView }): ReactNode {
  const { hash, agreed, asked } = gossip.ring;
  const releases = [...new Set(gossip.nodes.map(({ release }) => release))];
  return (
    <Fitting>
      <Text>
        view of <Text role="bold">{gossip.viewedFrom}</Text>
      </Text>
      <Text>round {gossip.round}</Text>
      <Text>
        every {formatInterval(gossip.intervalMs)}, fanout {gossip.fanout}
      </Text>
      <Text>
        ring {hash.slice(0, 8)}:{' '}
        <Text role={agreed === asked ? undefined : 'warn'}>
          {agreed} of {asked} agree
        </Text>
      </Text>
      {releases.length === 1 ? (
        <Text role="dim">all run {releases[0]}</Text>
      ) : (
        <Text role="warn">releases differ</Text>
      )}
    </Fitting>
  );
}
