import type { PlanReport } from '../../../core/rebalance/plan-views.js';
import { jobOf } from '../../../core/rebalance/topology-plan.js';
import type { PlanNodeView, TopologyView } from '../../../core/rebalance/topology-views.js';
import type { ShownState } from '../../../core/views/node-views.js';
import type { StatusView } from '../../../core/views/status-views.js';
import { formatShare, UNKNOWN } from '../../../stdx/figures.js';
import { formatSize } from '../../../stdx/size.js';
import { span, type Span } from '../../text/span.js';
import { plannedNodes, type Planned } from '../../state/planned.js';
import { rateOf, trackOfNode, type Tracks } from '../../state/tracks.js';
import { nameColumn } from '../../widgets/columns.js';
import type { Column } from '../../widgets/Table.js';
import { stateRole } from '../node-state.js';

/** One node's part in a plan. */
export interface PlanNodeRow {
  readonly name: string;
  readonly state: ShownState;
  readonly planned: Planned | undefined;
  readonly holds: number;
  /** Undefined until fetched. */
  readonly moves: PlanNodeView | undefined;
  readonly report: PlanReport | undefined;
  readonly rate: number | undefined;
}

/** Returns the nodes that a plan affects, largest gain first. */
export function planNodeRows(
  status: StatusView,
  topology: TopologyView | undefined,
  tracks: Tracks,
): readonly PlanNodeRow[] {
  const { plan, nodes } = status;
  const planned = plannedNodes(status);
  const moves = new Map(topology?.preview?.nodes.map((node) => [node.node, node]));
  const rows = nodes.map(({ name, state, holds, report }): PlanNodeRow => {
    const planReport = report?.planReport;
    const isOfPlan = plan !== undefined && planReport?.plan === plan.id;
    return {
      name,
      state,
      holds,
      planned: planned.get(name),
      moves: moves.get(name),
      report: isOfPlan ? planReport : undefined,
      rate:
        isOfPlan && !plan.paused && planReport.ranges > 0
          ? rateOf(tracks.get(trackOfNode(jobOf(plan), name)))
          : undefined,
    };
  });
  const concerned = rows.filter(
    ({ planned: word, moves: moved, report }) =>
      word !== undefined ||
      (moved !== undefined && (moved.gains > 0 || moved.holdsAfter !== moved.holds)) ||
      (report?.ranges ?? 0) > 0,
  );
  return concerned.sort((a, b) => (b.moves?.gains ?? 0) - (a.moves?.gains ?? 0));
}

/** Ownership columns, plus progress columns while a plan is running. */
export function planNodeColumns(
  rows: readonly PlanNodeRow[],
  isRunning: boolean,
): readonly Column<PlanNodeRow>[] {
  return [
    { ...nameColumn(rows, { id: 'node', text: ({ name }) => name }), sort: undefined },
    {
      id: 'state',
      title: 'STATE',
      align: 'left',
      min: 7,
      max: 8,
      drop: 0,
      cell: ({ state }) => span(state, stateRole(state)),
    },
    figure('HOLDS', 6, ({ holds, moves }) => formatShare(moves?.holds ?? holds)),
    { ...figure('AFTER', 6, () => ''), cell: ({ moves }) => afterSpan(moves) },
    figure('GETS', 6, ({ moves }) =>
      moves === undefined || moves.gains === 0 ? '' : formatShare(moves.gains),
    ),
    {
      ...figure('BYTES', 8, ({ moves }) =>
        moves === undefined || moves.gains + moves.gainsBytes === 0
          ? ''
          : formatSize(moves.gainsBytes),
      ),
      drop: 3,
    },
    ...(isRunning ? progressColumns() : []),
  ];
}

/** A node's share after the plan, coloured if it changes. */
export function afterSpan(moves: PlanNodeView | undefined): Span {
  if (moves === undefined) return span(UNKNOWN, 'dim');
  const { holds, holdsAfter } = moves;
  const role = holdsAfter > holds ? 'info' : holdsAfter < holds ? 'warn' : undefined;
  return span(formatShare(holdsAfter), role);
}

function progressColumns(): readonly Column<PlanNodeRow>[] {
  return [
    {
      ...figure('MOVED', 8, ({ report }) =>
        report === undefined || report.movedBytes === 0 ? '' : formatSize(report.movedBytes),
      ),
      drop: 2,
    },
    {
      ...figure('RATE', 10, ({ rate }) => (rate === undefined ? '' : `${formatSize(rate)}/s`)),
      drop: 4,
    },
  ];
}

/** A numeric column that shows a dash for empty text. */
function figure(
  title: string,
  width: number,
  show: (row: PlanNodeRow) => string,
): Column<PlanNodeRow> {
  return {
    id: title.toLowerCase(),
    title,
    align: 'right',
    min: width,
    max: width,
    drop: 0,
    cell: (row) => {
      const shown = show(row);
      return shown === '' ? span(UNKNOWN, 'dim') : span(shown);
    },
  };
}
