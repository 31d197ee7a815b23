import type { TargetHints } from '../../../core/views/hint-backlog.js';
import type { NodeView } from '../../../core/views/node-views.js';
import { formatAge, formatCount, UNKNOWN } from '../../../stdx/figures.js';
import { formatSize } from '../../../stdx/size.js';
import { namesText } from '../../../stdx/wording.js';
import { span, type Role, type Span } from '../../text/span.js';
import { figureColumn, nameColumn } from '../../widgets/columns.js';
import type { Column } from '../../widgets/Table.js';
import { stateSpan } from '../node-state.js';

/** Fields shared by target rows and holder rows. */
type Kept = Pick<
  TargetHints,
  'count' | 'bytes' | 'oldestAgeMs' | 'windowLeftMs' | 'bytesPerSecond' | 'state'
>;

export interface HintColumnContext {
  readonly rows: readonly TargetHints[];
  readonly nodes: readonly NodeView[];
  readonly elapsedMs: number;
}

const REPLAY_ROLES: Readonly<Record<Kept['state'], Role>> = {
  waiting: 'dim',
  replaying: 'info',
  paused: 'warn',
};

/** Columns of the table of nodes that missed writes. */
export function hintColumns(context: HintColumnContext): readonly Column<TargetHints>[] {
  const { rows, elapsedMs } = context;
  return [
    nameColumn(rows, { id: 'for', text: ({ target }) => target }),
    {
      id: 'state',
      alias: 'is',
      title: 'STATE',
      align: 'left',
      min: 7,
      max: 12,
      drop: 4,
      cell: (row) => targetStateSpan(row, context),
      sort: ({ targetState }) => targetState,
    },
    ...keptColumns<TargetHints>(rows, elapsedMs),
    {
      id: 'holders',
      alias: 'on',
      title: 'HOLDERS',
      align: 'left',
      min: 7,
      max: 48,
      drop: 3,
      cell: ({ holders }) => span(namesText(holders.map(({ node }) => node))),
      sort: ({ holders }) => holders.length,
    },
  ];
}

/** Hint columns for one holder or for the total. The rate column appears only during replay. */
export function keptColumns<Row extends Kept>(
  rows: readonly Row[],
  elapsedMs: number,
): readonly Column<Row>[] {
  const replays = rows.some(({ state }) => state === 'replaying');
  return [...amountColumns<Row>(elapsedMs), ...(replays ? [rateColumn<Row>()] : [])];
}

function amountColumns<Row extends Kept>(elapsedMs: number): readonly Column<Row>[] {
  const left = ({ windowLeftMs }: Row): number => Math.max(0, windowLeftMs - elapsedMs);
  return [
    figureColumn({ id: 'hints', width: 5, value: ({ count }) => count, show: formatCount }),
    figureColumn({ id: 'size', width: 8, drop: 1, value: ({ bytes }) => bytes, show: formatSize }),
    figureColumn({
      id: 'oldest',
      drop: 2,
      value: ({ oldestAgeMs }) => oldestAgeMs + elapsedMs,
      show: formatAge,
    }),
    {
      ...figureColumn({ id: 'left', value: left, show: formatAge }),
      cell: (row) => leftSpan(left(row)),
    },
    {
      id: 'replay',
      title: 'REPLAY',
      align: 'left',
      min: 9,
      max: 9,
      drop: 0,
      cell: ({ state }) => span(state, REPLAY_ROLES[state]),
      sort: ({ state }) => state,
    },
  ];
}

function rateColumn<Row extends Kept>(): Column<Row> {
  return {
    ...figureColumn<Row>({
      id: 'rate',
      width: 10,
      drop: 2,
      value: ({ bytesPerSecond }) => bytesPerSecond,
      show: formatSize,
    }),
    cell: (row) => rateCell(row),
  };
}

/** When the hint window closes, the hint is dropped and its slot becomes dirty. */
function leftSpan(leftMs: number): Span {
  return leftMs === 0 ? span('closed', 'bad') : span(formatAge(leftMs));
}

function rateCell({ state, bytesPerSecond }: Kept): Span {
  if (state !== 'replaying') return span(UNKNOWN, 'dim');
  return span(`${formatSize(bytesPerSecond)}/s`);
}

function targetStateSpan({ nodeId, targetState }: TargetHints, context: HintColumnContext): Span {
  const node = context.nodes.find((one) => one.nodeId === nodeId);
  return stateSpan(targetState, (node?.forMs ?? 0) + context.elapsedMs);
}
