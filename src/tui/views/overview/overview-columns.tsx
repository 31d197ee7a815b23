import { Box } from 'ink';
import { isRefusal } from '../../../core/views/link-failures.js';
import { sharesHosts } from '../../../core/views/locations.js';
import type { NodeView } from '../../../core/views/node-views.js';
import { formatCount, formatElapsed, formatLatency, formatShare } from '../../../stdx/figures.js';
import { formatSize } from '../../../stdx/size.js';
import { formatRate } from '../../text/format.js';
import type { Trend } from '../../state/history.js';
import { span } from '../../text/span.js';
import { Field } from '../../widgets/Boxes.js';
import { figureColumn, nameColumn, textColumn } from '../../widgets/columns.js';
import { Sparkline, type Sample } from '../../widgets/Sparkline.js';
import type { Column } from '../../widgets/Table.js';
import { nodeStateSpan } from '../node-state.js';

export interface NodeColumnContext {
  readonly nodes: readonly NodeView[];
  readonly elapsedMs: number;
  readonly isWide: boolean;
  /** Hint counts by target node id. */
  readonly hints: ReadonlyMap<string, number>;
  trend(name: string): Trend;
}

export function nodeColumns(context: NodeColumnContext): readonly Column<NodeView>[] {
  const { nodes, elapsedMs, isWide } = context;
  const several = new Set(nodes.map(({ dc }) => dc)).size > 1;
  const columns: Column<NodeView>[] = [
    nameColumn(nodes, { id: 'node', text: ({ name }) => name }),
    {
      id: 'state',
      title: 'STATE',
      align: 'left',
      min: nodes.some(({ link }) => isRefusal(link)) ? 12 : 11,
      max: 13,
      drop: 0,
      cell: (node) => nodeStateSpan(node, elapsedMs),
      sort: ({ state }) => state,
    },
  ];
  if (sharesHosts(nodes))
    columns.push(nameColumn(nodes, { id: 'host', drop: 1, text: ({ host }) => host }));
  if (several)
    columns.push(
      nameColumn(nodes, { id: 'dc', max: 12, text: ({ dc }) => dc }),
      figureColumn({
        id: 'rtt',
        width: 5,
        drop: 1,
        value: ({ roundTripMs }) => roundTripMs,
        show: formatLatency,
      }),
    );
  if (isWide)
    columns.push(nameColumn(nodes, { id: 'rack', max: 8, drop: 5, text: ({ rack }) => rack }));
  return [
    ...columns,
    ...shareColumns(),
    ...operationColumns(context),
    ...hintColumns(context),
    ...siblingColumns(context),
    ...extraColumns(elapsedMs),
  ];
}

function shareColumns(): readonly Column<NodeView>[] {
  return [
    figureColumn({
      id: 'load',
      width: 8,
      drop: 4,
      value: ({ report }) => report?.loadBytes,
      show: formatSize,
    }),
    figureColumn({ id: 'holds', drop: 3, value: ({ holds }) => holds, show: formatShare }),
    figureColumn({ id: 'ops', title: 'OPS/s', drop: 2, value: operations, show: formatRate }),
  ];
}

function operations({ report }: NodeView): number | undefined {
  return report === undefined ? undefined : report.reads.perSecond + report.writes.perSecond;
}

function operationColumns(context: NodeColumnContext): readonly Column<NodeView>[] {
  const { isWide } = context;
  const column = (
    id: 'reads' | 'writes',
    title: string,
    samples: (trend: Trend) => readonly Sample[],
  ): Column<NodeView> => ({
    id: `${id}-p99`,
    title,
    align: isWide ? 'left' : 'right',
    min: isWide ? 11 : 6,
    max: isWide ? 24 : 6,
    drop: 1,
    cell: (node, width) => {
      const p99 = formatLatency(node.report?.[id].p99Ms);
      if (!isWide) return span(p99);
      return (
        <Box columnGap={1}>
          <Field width={6} align="right">
            {p99}
          </Field>
          <Sparkline samples={samples(context.trend(node.name))} width={width - 7} />
        </Box>
      );
    },
    sort: ({ report }) => report?.[id].p99Ms,
  });
  return [
    column('reads', isWide ? ' READ p99' : 'R p99', ({ readP99 }) => readP99),
    column('writes', isWide ? ' WRITE p99' : 'W p99', ({ writeP99 }) => writeP99),
  ];
}

/** The number of hints stored for each node. Hidden when there are none. */
function hintColumns({ hints }: NodeColumnContext): readonly Column<NodeView>[] {
  if (hints.size === 0) return [];
  const kept = ({ nodeId }: NodeView): number | undefined => hints.get(nodeId);
  return [figureColumn({ id: 'hint', width: 5, drop: 2, value: kept, show: formatCount })];
}

/** The number of keys with siblings on each node. Hidden unless a namespace has that mode. */
function siblingColumns({ nodes }: NodeColumnContext): readonly Column<NodeView>[] {
  const keys = ({ report }: NodeView): number | undefined => report?.keysWithSiblings;
  if (nodes.every((node) => keys(node) === undefined)) return [];
  return [figureColumn({ id: 'siblings', drop: 2, value: keys, show: formatCount })];
}

/** Columns for wide screens only. */
function extraColumns(elapsedMs: number): readonly Column<NodeView>[] {
  const columns: Column<NodeView>[] = [
    figureColumn({
      id: 'up',
      drop: 7,
      value: ({ report }) => report?.uptimeMs,
      show: (uptimeMs) => formatElapsed(uptimeMs + elapsedMs),
    }),
    textColumn({ id: 'address', min: 15, max: 21, drop: 8, text: ({ address }) => address }),
  ];
  return columns.map((column) => ({ from: 100, ...column }));
}
