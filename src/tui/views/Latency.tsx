import type { ReactNode } from 'react';
import type { LatencyFigures, LatencyView, NodeLatency } from '../../core/latency/latency-views.js';
import { VIEW_LIMITS } from '../../core/views/view-limits.js';
import { formatLatency, UNKNOWN } from '../../stdx/figures.js';
import { keyText } from '../../stdx/inert-text.js';
import { figuresOf, type Figure } from '../../wording/figure-columns.js';
import { directText } from '../../wording/direct-text.js';
import { contendedText } from '../../wording/hot-text.js';
import {
  backgroundText,
  headlineOf,
  LATENCY_FIGURES,
  mainFindings,
  percentText,
  stallText,
} from '../../wording/latency-text.js';
import { bodyArea } from '../state/layout.js';
import { nodeFilter } from '../state/rows.js';
import { shownFacts, type LatencyFacts, type State } from '../state/state.js';
import { pasted } from '../text/advice.js';
import { clean, span, type Role, type Span } from '../text/span.js';
import { wrap } from '../text/wrap.js';
import { StackedBar } from '../widgets/Bar.js';
import { Empty, Fitting, Line } from '../widgets/Boxes.js';
import { nameColumn, plainColumn, sharedColumn } from '../widgets/columns.js';
import { Rule } from '../widgets/Rule.js';
import { Table, type Column } from '../widgets/Table.js';
import { Text } from '../widgets/Text.js';
import { listSelector, type StateProps } from './view.js';

/** What a node's main thread spends its time on. The marks need no colour. */
const USES: readonly (readonly [
  mark: string,
  name: string,
  role: Role,
  share: (one: LatencyFigures) => number,
])[] = [
  ['#', 'clients', 'ok', (one) => one.clientShare],
  ['b', 'background', 'info', (one) => Math.max(0, one.cpuShare - one.clientShare - one.gcShare)],
  ['g', 'GC', 'hue2', (one) => one.gcShare],
  ['w', 'CPU wait', 'warn', (one) => one.cpuWaitShare],
  ['P', 'paused', 'bad', (one) => one.pausedShare],
];

const ABSENCES: Readonly<Record<string, string>> = {
  unreachable: 'no response',
};
const CAUSE_ROLES: Readonly<Record<string, Role>> = {
  failures: 'bad',
  outside: 'ok',
  'no-requests': 'ok',
  'few-requests': 'dim',
};
/** The blank line, the titles, and the selected node's rule and two lines. */
const FIXED_ROWS = 5;

export const latencyList = listSelector<NodeLatency>('latency', (state) => {
  const view = shownLatency(state)?.view;
  const idOf = ({ node }: NodeLatency): string => node;
  if (typeof view !== 'object') return { rows: [], columns: [], idOf, visible: 1 };
  const keeps = nodeFilter(state, 'latency');
  const blamed = blamedIn(view);
  const rows = view.nodes.filter(({ node }) => keeps([node]));
  const visible = bodyArea(state).height - FIXED_ROWS - diagnosisOf(view, state).length;
  const rank = ({ node, figures }: NodeLatency): number =>
    (blamed.has(node) ? 1e9 : 0) +
    Math.max(view.targetMs, figures?.readP99Ms ?? 0, figures?.writeP99Ms ?? 0);
  // Only the nodes that miss the target change places, and only if some might be out of sight.
  if (rows.length > Math.min(visible, VIEW_LIMITS.readableRows))
    rows.sort((a, b) => rank(b) - rank(a));
  return { rows, columns: columnsOf(view), idOf, visible: Math.min(visible, rows.length) };
});

/** Shows the diagnosis of `kv latency`, and draws where each node's time goes. */
export function Latency({ state }: StateProps): ReactNode {
  const view = shownLatency(state)?.view;
  if (view === undefined) return <Empty>loading</Empty>;
  if (typeof view === 'string') return <Empty role="bad">cannot load: {view}</Empty>;
  const { current, table } = latencyList(state);
  const blamed = blamedIn(view);
  return (
    <>
      {diagnosisOf(view, state).map(({ text, role }, at) => (
        <Line key={at} role={role}>
          {text}
        </Line>
      ))}
      {current === undefined ? (
        <Empty>no nodes match the filter</Empty>
      ) : (
        <>
          <Line> </Line>
          <Table {...table} mark={({ node }) => span(blamed.has(node) ? '!' : ' ', 'warn')} />
          <Selected {...current} hasShares={bodyArea(state).width >= 80} />
        </>
      )}
    </>
  );
}

/** Returns the reply for the time that is selected. */
export function shownLatency(state: State): LatencyFacts | undefined {
  const { latency } = shownFacts(state);
  return latency?.isHour === state.hour ? latency : undefined;
}

function blamedIn(view: LatencyView): ReadonlySet<string> {
  return new Set(mainFindings(view).flatMap(({ nodes }) => nodes));
}

/** The diagnosis comes first. Its command and further findings appear whole or not at all. */
function diagnosisOf(view: LatencyView, state: State): readonly Span[] {
  const { width, height } = bodyArea(state);
  const room = Math.min(height - FIXED_ROWS - 1, Math.ceil(height * 0.4));
  const rowsOf = (text: string, role?: Role): Span[] =>
    wrap(clean(text), width - 2).map((row) => span(row, role));
  const [first, ...others] = view.findings;
  const rows = [
    span(headlineOf(view), 'bold'),
    ...rowsOf(first?.message ?? '', CAUSE_ROLES[first?.cause ?? ''] ?? 'warn'),
  ];
  // The cause of failures matters more than their commands.
  const hints = first?.cause === 'failures' && others.length > 0 ? [] : (first?.hints ?? []);
  const advice = hints.map((command) => rowsOf(`try: ${pasted(command, state)}`, 'dim'));
  const direct = directText(view);
  for (const more of [
    ...contendedText(view.contendedKeys, keyText).map((text) => rowsOf(text, 'warn')),
    ...advice.filter(({ length }) => length === 1),
    ...others.map(({ message }) => rowsOf(`also: ${message}`)),
    ...(direct === undefined ? [] : [rowsOf(direct, 'dim')]),
  ])
    if (rows.length + more.length <= room) rows.push(...more);
  return rows.slice(0, room);
}

/** The legend of the bars, with the figures of one node that the table may have no room for. */
function Selected({
  node,
  figures,
  hasShares,
}: NodeLatency & { readonly hasShares: boolean }): ReactNode {
  const peer = figures?.peers[0];
  return (
    <>
      <Rule title={node} />
      <Fitting columnGap={2}>
        {USES.map(([mark, name, role, share]) => (
          <Text key={mark}>
            <Text role={role}>{mark}</Text> {name}
            {hasShares && figures && ` ${percentText(share(figures))}`}
          </Text>
        ))}
        <Text role="dim">. idle</Text>
      </Fitting>
      {figures && (
        <Fitting>
          <Text>longest stall {stallText(figures)}</Text>
          {backgroundText(figures) !== UNKNOWN && (
            <Text>in progress {backgroundText(figures)}</Text>
          )}
          {peer && (
            <Text>
              slowest replica {peer.node} {formatLatency(peer.meanMs)}
            </Text>
          )}
        </Fitting>
      )}
    </>
  );
}

function TimeBar({
  figures,
  width,
}: {
  readonly figures: LatencyFigures;
  readonly width: number;
}): ReactNode {
  const used = USES.map(([text, , role, share]) => ({ text, role, size: share(figures) }));
  const idle = { size: used.reduce((left, { size }) => left - size, 1), ...span('.', 'dim') };
  return (
    <StackedBar width={width} parts={[...used, idle].filter(({ size }) => size * width >= 0.5)} />
  );
}

function columnsOf({ nodes, uncounted, failures }: LatencyView): readonly Column<NodeLatency>[] {
  const { failed, read, write, sync, cache } = LATENCY_FIGURES;
  const absences = new Map(uncounted.map(({ node, cause }) => [node, ABSENCES[cause] ?? cause]));
  const numbers = (...list: Figure<LatencyFigures>[]): Column<NodeLatency>[] =>
    figuresOf(list, (row: NodeLatency) => row.figures).map(sharedColumn);
  const words = (
    title: string,
    width: number,
    text: (one: LatencyFigures) => string,
  ): Column<NodeLatency> =>
    plainColumn(title, [width, width], ({ figures }) => span(figures ? text(figures) : UNKNOWN));
  const time = plainColumn<NodeLatency>('TIME', [22, 60], ({ node, figures }, width) =>
    figures ? (
      <TimeBar figures={figures} width={width} />
    ) : (
      span(absences.get(node) ?? UNKNOWN, 'warn')
    ),
  );
  return [
    nameColumn(nodes, { id: 'node', text: ({ node }) => node }),
    ...numbers(...(failures ? [failed] : []), read, write),
    {
      ...time,
      sort: ({ figures: one }) => one && one.cpuShare + one.cpuWaitShare + one.pausedShare,
    },
    ...numbers(sync, cache),
    {
      ...words('BACKGROUND', 15, backgroundText),
      drop: 3,
      sort: (row) => row.figures?.backgroundShare,
    },
    {
      ...words('LONGEST STALL', 21, stallText),
      id: 'stall',
      drop: 2,
      sort: (row) => row.figures?.longestStallMs,
    },
  ];
}
