import { Box } from 'ink';
import type { ReactNode } from 'react';
import type { NodeView } from '../../../core/views/node-views.js';
import { redisTrafficTexts } from '../../../core/views/redis-views.js';
import { formatAge, formatLatency, UNKNOWN } from '../../../stdx/figures.js';
import { trendOf } from '../../state/history.js';
import { bodyArea, MIN_WIDE_COLUMNS } from '../../state/layout.js';
import { matches, shownEvents } from '../../state/rows.js';
import { elapsedMs, shownFacts, type State } from '../../state/state.js';
import { pasted } from '../../text/advice.js';
import { formatRate } from '../../text/format.js';
import { span } from '../../text/span.js';
import { Fitting } from '../../widgets/Boxes.js';
import { figureColumn, nameColumn, textColumn } from '../../widgets/columns.js';
import { EventList } from '../../widgets/EventList.js';
import { Rule } from '../../widgets/Rule.js';
import { Sparkline, Trend } from '../../widgets/Sparkline.js';
import { Table, type Column } from '../../widgets/Table.js';
import { Text, Word } from '../../widgets/Text.js';
import { nodeMark, stateMark } from '../node-state.js';
import { listSelector, type ViewProps } from '../view.js';
import { Facts } from './Facts.js';
import { identityFacts, peerViewsOf, workFacts, type PeerView } from './node-facts.js';
import { Store, STORE_ROWS } from './Store.js';

const TRENDS = [
  { of: 'readP99', label: 'r p99', format: formatLatency },
  { of: 'writeP99', label: 'w p99', format: formatLatency },
  { of: 'reads', label: 'reads/s', format: formatRate },
  { of: 'writes', label: 'writes/s', format: formatRate },
] as const;

/** Returns the chosen node, falling back to the viewed node and then the first. */
export function subjectOf(state: State): NodeView | undefined {
  const nodes = shownFacts(state).tick?.status.nodes ?? [];
  return (
    nodes.find(({ name }) => name === state.node) ??
    nodes.find(({ viewing }) => viewing) ??
    nodes[0]
  );
}

export const peerList = listSelector<PeerView>('node', (state) => {
  const { tick } = shownFacts(state);
  const node = subjectOf(state);
  const rows = (tick && node ? peerViewsOf(tick, node.name) : []).filter(
    ({ from, liveness, reason }) => matches(state.places.node.filter, [from, liveness, reason]),
  );
  const columns = peerViewColumns(rows, elapsedMs(state));
  const visible = Math.min(rows.length, heights(state).rest);
  return { rows, columns, idOf: ({ from }) => from, visible };
});

/** Divides the rows. The peers get the rest, and the events get what the peers leave of it. */
function heights(state: State): Readonly<Record<'facts' | 'trends' | 'store' | 'rest', number>> {
  const { height } = bodyArea(state);
  const facts = Math.min(height < 24 ? 10 : 11, Math.max(4, height - 6));
  const store = height >= 32 ? STORE_ROWS.full : height >= 19 ? STORE_ROWS.brief : 0;
  const trends = height >= 35 ? 4 : height >= 23 ? 2 : 0;
  // The title, the rule above the peers, and their titles.
  return { facts, trends, store, rest: height - facts - trends - store - 3 };
}

/** Shows one node's report, its store, and how its peers see it. */
export function Node({ state, tick }: ViewProps): ReactNode {
  const node = subjectOf(state);
  if (node === undefined) return null;
  const { name } = node;
  const { table } = peerList(state);
  const { width } = table;
  const rows = heights(state);
  const left = Math.min(50, Math.floor((width - 1) * (width < MIN_WIDE_COLUMNS ? 0.44 : 0.42))) - 1;
  const trend = trendOf(shownFacts(state).history, name);
  const events = shownEvents(state).filter((event) => (event.subject ?? event.node) === name);
  return (
    <>
      <Title state={state} tick={tick} node={node} />
      <Box height={rows.facts} flexShrink={0} columnGap={1}>
        <Facts facts={identityFacts(node, elapsedMs(state)).slice(0, rows.facts)} width={left} />
        <Facts
          facts={workFacts(node, elapsedMs(state)).slice(0, rows.facts)}
          width={width - left - 1}
        />
      </Box>
      {TRENDS.slice(0, rows.trends).map(({ of, ...shown }) => (
        <Trend key={of} samples={trend[of]} width={Math.min(60, width - 34)} {...shown} />
      ))}
      {rows.store > 0 && <Store state={state} tick={tick} node={node} rows={rows.store} />}
      <Rule
        title={`how peers see ${name}`}
        note={
          tick.gossip.groups &&
          width >= MIN_WIDE_COLUMNS && (
            <Text role="dim">try: {pasted(`kv node show ${name} -o wide`, state)}</Text>
          )
        }
      />
      <Table {...table} mark={({ liveness }) => (liveness ? stateMark(liveness) : span(' '))} />
      <EventList
        title={`events of ${name}`}
        events={events}
        rows={rows.rest - table.window.visible}
        width={width}
      />
    </>
  );
}

/** The node's name, and what a short screen has no room for below. */
function Title({ state, tick, node }: ViewProps & { readonly node: NodeView }): ReactNode {
  const { nodes } = tick.status;
  const redis = node.report?.redis;
  const { readP99, writeP99 } = trendOf(shownFacts(state).history, node.name);
  return (
    <Fitting>
      <Text>
        <Word {...nodeMark(node)} /> <Text role="bold">{node.name}</Text>
      </Text>
      <Text role="dim">
        {nodes.indexOf(node) + 1} of {nodes.length}
      </Text>
      {redis && (
        <Box flexBasis={20} flexGrow={1}>
          <Text>
            <Text role="dim">redis</Text>{' '}
            {[redis.address, ...redisTrafficTexts([redis])].join(', ')}
          </Text>
        </Box>
      )}
      {heights(state).trends === 0 &&
        !redis &&
        Object.entries({ 'r p99': readP99, 'w p99': writeP99 }).map(([label, samples]) => (
          <Box key={label} columnGap={1}>
            <Text role="dim">{label}</Text>
            <Sparkline samples={samples} width={20} />
          </Box>
        ))}
    </Fitting>
  );
}

function peerViewColumns(rows: readonly PeerView[], elapsed: number): readonly Column<PeerView>[] {
  return [
    nameColumn(rows, { id: 'from', text: ({ from }) => from }),
    textColumn({ id: 'sees', min: 7, max: 7, text: ({ liveness }) => liveness ?? UNKNOWN }),
    figureColumn({
      id: 'age',
      drop: 2,
      value: ({ ageMs }) => ageMs,
      show: (ageMs) => formatAge(ageMs + elapsed),
    }),
    figureColumn({ id: 'phi', drop: 2, value: ({ phi }) => phi, show: (phi) => phi.toFixed(2) }),
    figureColumn({
      id: 'rtt',
      drop: 2,
      value: ({ roundTripMs }) => roundTripMs,
      show: formatLatency,
    }),
    textColumn({ id: 'reason', min: 10, max: 80, drop: 3, text: ({ reason }) => reason }),
  ];
}
