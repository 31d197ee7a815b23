import type {
  BalanceView,
  RangeView,
  RingNodeView,
  RingView,
} from '../../core/views/ring-views.js';
import { clipText, textWidth } from '../../host/text-width.js';
import { formatShare } from '../../stdx/figures.js';
import { stateMark, stateRole } from '../node/render-node-state.js';
import { adviceLines, document, flow } from '../output/lines.js';
import { summarised } from '../output/many-rows.js';
import { tableWidth, type RenderOptions } from '../output/render-options.js';
import { cleanText } from '../output/show-key.js';
import { renderTable, type Column } from '../output/table.js';
import type { RangeRow } from './ranges-view.js';
import { pendingLines } from './render-ring-frame.js';
import { boundColumns, NEXT_COLUMNS } from './render-ring-ranges.js';
import type { PlannedRingView } from './show-view.js';

const ASCII_LEVELS = [' ', '.', ':', '|', '#'];
const UNICODE_LEVELS = [' ', '▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];
/** Full width of the strip, and the number of buckets that the ring is divided into. */
const STRIP = 40;
/** Width of the strip's borders and the two share columns. */
const FIXED = 3 + 9 + 8;
/** Minimum name width. */
const MIN_NAME_WIDTH = 8;
/** Width of the AFTER column. */
const AFTER = 7;
const RING_SIZE = 0x1_0000_0000;

/**
 * Renders token ownership, balance, replica placement across racks and hosts, and any pending
 * change.
 */
export function renderRing(
  view: RingView,
  options: RenderOptions,
  planned?: PlannedRingView,
): string {
  const ranges =
    planned === undefined
      ? renderTable(RANGE_COLUMNS, view.ranges, options)
      : renderTable(PLANNED_COLUMNS, planned.ranges, options);
  return document([
    ...headLines(view, options),
    ...(planned === undefined ? [] : pendingLines(planned, options)),
    ...stripLines(view, planned, options),
    ...balanceLines(view, options),
    ...diversityLines(view, options),
    ...(view.ranges.length === 0 ? moreLines(planned, options) : ['', ...ranges]),
  ]);
}

function moreLines(
  planned: PlannedRingView | undefined,
  options: RenderOptions,
): readonly string[] {
  return adviceLines(
    planned === undefined
      ? ['kv ring show --all', 'kv ring balance']
      : ['kv cluster plan', 'kv ring diff', 'kv ring ranges --moving'],
    options,
  );
}

function headLines(view: RingView, { width, paint }: RenderOptions): readonly string[] {
  const counts = new Set(view.nodes.map(({ vnodes }) => vnodes));
  const total = view.nodes.reduce((sum, { vnodes }) => sum + vnodes, 0);
  const [each] = counts;
  const vnodes =
    counts.size === 1
      ? `${view.nodes.length} nodes x ${each ?? 0} vnodes`
      : `${view.nodes.length} nodes, ${total} vnodes`;
  const agreed = `agreed by ${view.agreed} of ${view.asked} reachable ${view.asked === 1 ? 'node' : 'nodes'}`;
  const facts = flow(
    [
      `ring ${view.hash.slice(0, 8)}`,
      `epoch ${view.epoch}`,
      vnodes,
      `murmur3-32`,
      `rf ${view.replicationFactor}`,
    ],
    width,
    '  ',
  );
  return [
    ...facts,
    `view of ${view.viewedFrom}: ${view.agreed < view.asked ? paint('warn', agreed) : agreed}`,
  ];
}

function stripLines(
  view: RingView,
  planned: PlannedRingView | undefined,
  options: RenderOptions,
): readonly string[] {
  const racks = new Set(view.nodes.map(({ rack }) => rack)).size > 1;
  const label = ({ name, rack }: RingNodeView): string =>
    cleanText(racks ? `${name} ${rack}` : name);
  const left = tableWidth(options) - (planned === undefined ? FIXED : FIXED + AFTER) - 2;
  const cells = left < STRIP + MIN_NAME_WIDTH ? STRIP / 2 : STRIP;
  const room = Math.max(4, left - cells);
  const nextOf = new Map(planned?.nodes.map((one) => [one.node, one]));
  const { rows: nodes, note } = summarised(view.nodes, options, {
    rank: ({ name, holds }) => Number(nextOf.get(name)?.becomes !== undefined) + holds,
    first: 'changing nodes and the largest shares',
  });
  const labels = nodes.map((node) => clipText(label(node), room));
  const width = Math.max(...labels.map(textWidth), 4);
  const greatest = nodes.reduce((max, { strip }) => Math.max(max, ...strip), 0);
  const scale =
    cells === STRIP
      ? `0%${'25%'.padStart(11)}${'50%'.padStart(10)}${'75%'.padStart(10)}${'100%'.padStart(9)}`
      : `0%${'50%'.padStart(11)}${'100%'.padStart(9)}`;
  const header = `   ${' '.repeat(width)}${scale}  PRIMARY   HOLDS${planned === undefined ? '' : 'AFTER'.padStart(AFTER)}`;
  const rows = nodes.map((node, i) => {
    const next = nextOf.get(node.name);
    const state = next?.becomes ?? node.state;
    const role = stateRole(state);
    const name = labels[i]! + ' '.repeat(width - textWidth(labels[i]!));
    const prefix = `${stateMark(state)} ${name}`;
    const after = next === undefined ? '' : formatShare(next.holds);
    const shares = `${formatShare(node.primary).padStart(9)}${formatShare(node.holds).padStart(8)}`;
    const painted = role === undefined || state === 'up' ? prefix : options.paint(role, prefix);
    const line = `${painted} |${stripText(node, { greatest, cells }, options)}|${shares}`;
    return planned === undefined ? line : `${line}${after.padStart(AFTER)}`;
  });
  return options.header ? [header, ...rows, ...note] : rows;
}

function stripText(
  { state, strip, primary }: RingNodeView,
  { greatest, cells }: { readonly greatest: number; readonly cells: number },
  options: RenderOptions,
): string {
  if (primary === 0) {
    const word = state.padStart(Math.ceil((cells + state.length) / 2)).padEnd(cells);
    return options.paint('dim', word);
  }
  const levels = options.unicode ? UNICODE_LEVELS : ASCII_LEVELS;
  const each = STRIP / cells;
  return Array.from({ length: cells }, (_, cell) => {
    const parts = strip.slice(cell * each, (cell + 1) * each);
    return levelOf(Math.max(0, ...parts), greatest, levels);
  }).join('');
}

/** Any non-zero share gets a visible level. */
function levelOf(share: number, greatest: number, levels: readonly string[]): string {
  if (share <= 0 || greatest <= 0) return levels[0]!;
  const at = Math.min(levels.length - 1, Math.ceil((share / greatest) * (levels.length - 1)));
  return levels[at]!;
}

function balanceLines({ balance }: RingView, { width }: RenderOptions): readonly string[] {
  if (balance.length === 0) return [];
  const dcs = new Set(balance.map(({ dc }) => dc)).size > 1;
  const nameOf = ({ dc, rack }: BalanceView): string => {
    if (rack !== undefined) return dcs ? `${dc}/${rack}` : rack;
    return dcs ? `all of ${dc}` : 'all';
  };
  const parts = balance.map((one) => `${cleanText(nameOf(one))} ${one.maxOverMean.toFixed(2)}`);
  return flow(['balance (max/mean):', ...parts], width, '  ');
}

/**
 * Counts the ranges with replicas on distinct racks and hosts. Omits racks if there is only one.
 */
function diversityLines(
  { nodes, replicaSets, replicationFactor }: RingView,
  options: RenderOptions,
): readonly string[] {
  const { distinct, spanningRacks, spanningHosts, total } = replicaSets;
  const part = (count: number, what: string): string => {
    const text = `${count} on ${what}`;
    return count < total && replicationFactor > 1 ? options.paint('warn', text) : text;
  };
  return flow(
    [
      `ranges ${total}, ${distinct} replica ${distinct === 1 ? 'set' : 'sets'}:`,
      new Set(nodes.map(({ rack }) => rack)).size > 1 ? part(spanningRacks, 'distinct racks') : '',
      part(spanningHosts, 'distinct hosts'),
    ],
    options.width,
    '  ',
  );
}

const RANGE_COLUMNS: readonly Column<RangeView>[] = [
  ...boundColumns<RangeView>(shareOf),
  { title: 'REPLICAS', cell: ({ replicas }) => replicas.join(' ') },
];

const PLANNED_COLUMNS: readonly Column<RangeRow>[] = [
  ...boundColumns<RangeRow>(({ share }) => share),
  { title: 'REPLICAS', cell: ({ replicas }) => replicas.join(' ') },
  ...NEXT_COLUMNS,
];

function shareOf({ start, end }: RangeView): number {
  const size = end - start;
  return (size > 0 ? size : size + RING_SIZE) / RING_SIZE;
}
