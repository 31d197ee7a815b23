import { formatKnownSize, formatShare, UNKNOWN } from '../../stdx/figures.js';
import { stateMark, stateRole } from '../node/render-node-state.js';
import { adviceLines, document } from '../output/lines.js';
import { renderLongTable } from '../output/many-rows.js';
import type { RenderOptions } from '../output/render-options.js';
import { renderTable, rightColumn, type Column } from '../output/table.js';
import type { Balance, BalanceGroup, BalanceNode, Evenness } from './balance-view.js';
import { frameLines, namespaceArgument } from './render-ring-frame.js';
import type { RingFrame } from './ring-frame.js';

/**
 * Renders how evenly keys are distributed across nodes and racks, now and after any pending change.
 */
export function renderBalance(
  view: Balance & { readonly frame: RingFrame },
  options: RenderOptions,
): string {
  const { frame } = view;
  const of = namespaceArgument(frame);
  const next =
    frame.pending === undefined
      ? [`kv ring ranges${of}`, `kv ring simulate --add 1${of}`]
      : ['kv cluster plan', `kv ring diff${of}`, `kv ring ranges --moving${of}`];
  return document([
    ...frameLines(frame, options),
    '',
    ...balanceTables(view, options),
    '',
    ...adviceLines(next, options),
  ]);
}

/** A row for each node, then one for each data centre and rack. */
export function balanceTables(
  { nodes, groups }: Balance,
  options: RenderOptions,
): readonly string[] {
  const racks = new Set(nodes.map(({ dc, rack }) => JSON.stringify([dc, rack]))).size > 1;
  const dcs = new Set(nodes.map(({ dc }) => dc)).size > 1;
  return [
    ...renderLongTable(
      {
        columns: nodeColumns({ racks, dcs, isPlanned: hasNext(nodes) }),
        rank: ({ becomes, holds }) => Number(becomes !== undefined) + holds,
        first: 'changing nodes and the largest shares',
      },
      nodes,
      options,
    ),
    '',
    ...renderTable(groupColumns(dcs, hasNext(groups)), groups, options),
  ];
}

function hasNext(rows: readonly { readonly next: unknown }[]): boolean {
  return rows.some(({ next }) => next !== undefined);
}

interface ShownColumns {
  readonly racks: boolean;
  readonly dcs: boolean;
  readonly isPlanned: boolean;
}

function nodeColumns({ racks, dcs, isPlanned }: ShownColumns): readonly Column<BalanceNode>[] {
  return [
    {
      title: '  NODE',
      cell: ({ state, becomes, node }) => `${stateMark(becomes ?? state)} ${node}`,
      role: ({ state, becomes = state }) => (becomes === 'up' ? undefined : stateRole(becomes)),
    },
    { title: 'DC', cell: ({ dc }) => dc, wide: !dcs, drop: 4 },
    { title: 'RACK', cell: ({ rack }) => rack, wide: !racks, drop: 3 },
    rightColumn('VNODES', ({ vnodes, next }) =>
      next === undefined || next.vnodes === vnodes ? String(vnodes) : `${vnodes}>${next.vnodes}`,
    ),
    { ...rightColumn('PRIMARY', ({ primary }) => formatShare(primary)), drop: 2 },
    rightColumn('HOLDS', ({ holds }) => formatShare(holds)),
    rightColumn('OF MEAN', ({ overMean }) => ratio(overMean)),
    ...(isPlanned ? NEXT_COLUMNS : []),
    {
      ...rightColumn('LOAD', ({ loadBytes }) => formatKnownSize(loadBytes)),
      wide: isPlanned,
      drop: 1,
    },
  ];
}

const NEXT_COLUMNS: readonly Column<BalanceNode>[] = [
  rightColumn('AFTER', ({ next }) => formatShare(next?.holds ?? 0)),
  rightColumn('OF MEAN', ({ next }) => ratio(next?.overMean)),
  rightColumn('GAINS', ({ next }) => shareOrNothing(next?.gains)),
  rightColumn('LOSES', ({ next }) => shareOrNothing(next?.loses)),
  { ...rightColumn('PRIMARY AFTER', ({ next }) => formatShare(next?.primary ?? 0)), wide: true },
];

function groupColumns(dcs: boolean, isPlanned: boolean): readonly Column<BalanceGroup>[] {
  return [
    { title: 'WITHIN', cell: (group) => groupName(group, dcs) },
    rightColumn('NODES', ({ now, next }) =>
      next === undefined || next.nodes === now.nodes
        ? `${now.nodes}`
        : `${now.nodes}>${next.nodes}`,
    ),
    rightColumn('MEAN', ({ now }) => formatShare(now.mean)),
    rightColumn('MAX', ({ now }) => formatShare(now.most)),
    rightColumn('MAX/MEAN', ({ now }) => unevenness(now)),
    ...(isPlanned
      ? [
          rightColumn<BalanceGroup>('MEAN AFTER', ({ next }) => formatShare(next?.mean ?? 0)),
          rightColumn<BalanceGroup>('MAX AFTER', ({ next }) => formatShare(next?.most ?? 0)),
          rightColumn<BalanceGroup>('MAX/MEAN AFTER', ({ next }) => unevenness(next)),
        ]
      : []),
  ];
}

/** `all`, `rack a`, or with several data centres `dc1`, `dc1/a`. */
function groupName({ dc, rack }: BalanceGroup, dcs: boolean): string {
  if (rack === undefined) return dcs ? dc : 'all';
  return dcs ? `${dc}/${rack}` : `rack ${rack}`;
}

function unevenness(one: Evenness | undefined): string {
  return ratio(one === undefined || one.nodes === 0 ? undefined : one.maxOverMean);
}

function ratio(value: number | undefined): string {
  return value === undefined ? UNKNOWN : value.toFixed(2);
}

function shareOrNothing(share: number | undefined): string {
  return share === undefined || share === 0 ? UNKNOWN : formatShare(share);
}
