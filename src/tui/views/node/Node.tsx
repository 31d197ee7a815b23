import type { NodeView } from '../../../core/views/node-views.js';
import { redisTrafficTexts } from '../../../core/views/redis-views.js';
import { formatAge, formatLatency, UNKNOWN } from '../../../stdx/figures.js';
import { pasted } from '../../text/advice.js';
import { trendOf } from '../../state/history.js';
import { bodyArea, MIN_WIDE_COLUMNS } from '../../state/layout.js';
import { clean, clip, pad, span, type Line } from '../../text/span.js';
import { matches } from '../../state/rows.js';
import { elapsedMs, shownFacts, type State } from '../../state/state.js';
import type { Theme } from '../../terminal/theme.js';
import { figureColumn, nameColumn, textColumn } from '../../widgets/columns.js';
import { rule } from '../../widgets/Rule.js';
import { largestKnown, spark } from '../../widgets/Sparkline.js';
import { drawTable, type Column } from '../../widgets/Table.js';
import {
  factLine,
  identityFacts,
  peerViewsOf,
  workFacts,
  type Fact,
  type PeerView,
} from './node-facts.js';
import { nodeMark, stateMark } from '../node-state.js';
import { listOf, ordered, sortsOf, type Drawn, type View } from '../view.js';

/** Shows one node's report and its peers' liveness views of it. */
export const nodeView: View = {
  ids: (state) => sorted(state).map(({ from }) => from),
  visible: (state) => tableRows(state),
  sorts: () => sortsOf(peerViewColumns([], 0)),
  draw,
};

/** Returns the chosen node, falling back to the viewed node and then the first. */
export function subjectOf(state: State): NodeView | undefined {
  const nodes = shownFacts(state).tick?.status.nodes ?? [];
  return (
    nodes.find(({ name }) => name === state.node) ??
    nodes.find(({ viewing }) => viewing) ??
    nodes[0]
  );
}

function sorted(state: State): readonly PeerView[] {
  const { tick } = shownFacts(state);
  const node = subjectOf(state);
  if (tick === undefined || node === undefined) return [];
  const place = state.places.node;
  const views = peerViewsOf(tick, node.name).filter(({ from, liveness, reason }) =>
    matches(place.filter, [from, liveness, reason]),
  );
  return ordered(views, peerViewColumns(views, elapsedMs(state)), place);
}

function factRows(state: State): number {
  const { height } = bodyArea(state);
  return Math.min(height < 24 ? 10 : 11, Math.max(4, height - 6));
}

function tableRows(state: State): number {
  const { height } = bodyArea(state);
  return Math.max(1, height - 1 - factRows(state) - trendRows(height) - 2);
}

/** Shows two sparklines only if they leave enough room for the table. */
function trendRows(height: number): number {
  return height >= 19 ? 2 : 0;
}

function draw(state: State, theme: Theme): Drawn {
  const area = bodyArea(state);
  const rows = sorted(state);
  const ids = rows.map(({ from }) => from);
  const list = listOf(state.places.node, rows, { ids, visible: tableRows(state) });
  const { window } = list;
  const node = subjectOf(state);
  if (node === undefined) return { lines: [], window };
  const table = drawTable<PeerView>(
    {
      ...list,
      columns: peerViewColumns(rows, elapsedMs(state)),
      mark: ({ liveness }) => (liveness === undefined ? span(' ') : stateMark(liveness)),
    },
    area.width,
    theme,
  );
  const title: Line = [span(`how peers see ${clean(node.name)}`, 'bold')];
  const isBrief = shownFacts(state).tick?.gossip.groups !== undefined;
  const note = isBrief
    ? [span(`try: ${pasted(`kv node show ${node.name} -o wide`, state)}`, 'dim')]
    : undefined;
  return {
    lines: [
      titleLine(state, node),
      ...factLines(state, node, theme),
      ...trendLines(state, node, theme),
      rule(area.width, theme.glyphs, { title, note }),
      ...table,
    ],
    window,
  };
}

function titleLine(state: State, node: NodeView): Line {
  const nodes = shownFacts(state).tick?.status.nodes ?? [];
  const at = nodes.indexOf(node) + 1;
  // The facts below have no room for it.
  const redis = node.report?.redis;
  return [
    span(' '),
    nodeMark(node),
    span(` ${clean(node.name)}`, 'bold'),
    span(`   ${at} of ${nodes.length}`, 'dim'),
    ...(redis === undefined
      ? []
      : [
          span('   redis ', 'dim'),
          span([clean(redis.address), ...redisTrafficTexts([redis])].join(', ')),
        ]),
  ];
}

/** Renders two columns of facts, most important first because a short screen cuts off the rest. */
function factLines(state: State, node: NodeView, { glyphs }: Theme): readonly Line[] {
  const { width } = bodyArea(state);
  const elapsed = elapsedMs(state);
  const half = Math.min(50, Math.floor((width - 1) * (width < MIN_WIDE_COLUMNS ? 0.44 : 0.42)));
  const left = identityFacts(node, elapsed);
  const right = workFacts(node, elapsed);
  const line = (fact: Fact | undefined): Line => (fact === undefined ? [] : factLine(fact));
  return Array.from({ length: factRows(state) }, (_, i) => [
    ...pad(clip(line(left[i]), half - 1, glyphs.cut), half),
    ...line(right[i]),
  ]);
}

function trendLines(state: State, node: NodeView, theme: Theme): readonly Line[] {
  const { width, height } = bodyArea(state);
  if (trendRows(height) === 0) return [];
  const trend = trendOf(shownFacts(state).history, node.name);
  const row = (label: string, samples: typeof trend.reads, last: string): Line => [
    span(` ${label.padEnd(8)} `, 'dim'),
    span(last.padStart(6)),
    span('  '),
    ...spark(samples, Math.min(60, width - 34), { levels: theme.glyphs.levels }),
    span(`  max ${formatLatency(largestKnown(samples))}`, 'dim'),
  ];
  return [
    row('r p99', trend.readP99, formatLatency(trend.readP99.at(-1))),
    row('w p99', trend.writeP99, formatLatency(trend.writeP99.at(-1))),
  ];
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
