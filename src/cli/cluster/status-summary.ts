import { hostsOf, racksOf, type NamedNodes } from '../../core/views/locations.js';
import { isUnusual, type NodeReport, type NodeView } from '../../core/views/node-views.js';
import type { AlertView } from '../../core/views/status-views.js';
import { formatDuration } from '../../stdx/duration.js';
import { UNKNOWN } from '../../stdx/figures.js';
import { formatSize } from '../../stdx/size.js';
import { countOf } from '../../stdx/wording.js';
import { flow } from '../output/lines.js';
import { noteLines, SUMMARY_ROWS } from '../output/many-rows.js';
import type { RenderOptions } from '../output/render-options.js';
import { renderTable, type Column } from '../output/table.js';

type Rack = NamedNodes<NodeView>;

/** Renders a large cluster's racks, its extremes, and the first nodes that need attention. */
export function summaryLines(
  { nodes, alerts }: { readonly nodes: readonly NodeView[]; readonly alerts: readonly AlertView[] },
  columns: readonly Column<NodeView>[],
  options: RenderOptions,
): readonly string[] {
  const alerted = new Set(alerts.flatMap(({ node }) => node ?? []));
  const unusual = nodes.filter((node) => isUnusual(node) || alerted.has(node.name));
  // A dead rack shows in the table of racks, and must not hide the one node that is not ready.
  const isDown = ({ state }: NodeView): number => Number(state === 'down');
  const shown = unusual.toSorted((a, b) => isDown(a) - isDown(b)).slice(0, SUMMARY_ROWS);
  const isOneCentre = nodes.every(({ dc }) => dc === nodes[0]?.dc);
  const what =
    unusual.length === 0
      ? 'no node needs attention'
      : `${shown.length} of ${countOf(unusual.length, 'node')} that ${unusual.length === 1 ? 'needs' : 'need'} attention`;
  return [
    ...rackLines(nodes, options),
    ...flow(extremes(nodes), options.width),
    '',
    ...(shown.length === 0 ? [] : renderTable(columns, shown, options)),
    ...noteLines(
      `${what}; for more, add --all, --host${isOneCentre ? ' or --rack' : ', --rack or --dc'}`,
      options,
    ),
  ];
}

function rackLines(nodes: readonly NodeView[], options: RenderOptions): readonly string[] {
  const racks = racksOf(nodes).toSorted((a, b) => notUp(b) - notUp(a));
  const more = racks.length - SUMMARY_ROWS;
  return [
    ...renderTable(RACK_COLUMNS, racks.slice(0, SUMMARY_ROWS), options),
    ...(more > 0 ? noteLines(`and ${countOf(more, 'more rack')}`, options) : []),
  ];
}

function notUp({ nodes }: Rack): number {
  return nodes.filter(({ liveness, link }) => liveness !== 'up' || link !== undefined).length;
}

type Figure = (report: NodeReport) => number | undefined;

/** Returns the node with the highest value. */
function highest(
  nodes: readonly NodeView[],
  figure: Figure,
): { readonly name: string; readonly value: number } | undefined {
  let found: { name: string; value: number } | undefined;
  for (const { name, report } of nodes) {
    const value = report && figure(report);
    if (value !== undefined && value > (found?.value ?? -Infinity)) found = { name, value };
  }
  return found;
}

function extremes(nodes: readonly NodeView[]): readonly string[] {
  const text = (what: string, figure: Figure, format: (value: number) => string): string => {
    const found = highest(nodes, figure);
    return found === undefined ? '' : `${what}: ${found.name} ${format(Math.abs(found.value))}`;
  };
  return [
    text('slowest reads', ({ reads }) => reads.p99Ms, formatDuration),
    text('slowest writes', ({ writes }) => writes.p99Ms, formatDuration),
    text(
      'least free disk',
      ({ diskFreeBytes: free }) => (free === undefined ? free : -free),
      formatSize,
    ),
  ];
}

function right(title: string, cell: (rack: Rack) => number | string): Column<Rack> {
  return { title, align: 'right', cell: (rack) => String(cell(rack)) };
}

function worstLatency(title: string, figure: Figure): Column<Rack> {
  const cell = ({ nodes }: Rack): string => {
    const found = highest(nodes, figure);
    return found === undefined ? UNKNOWN : formatDuration(found.value);
  };
  return { ...right(title, cell), drop: 1 };
}

const RACK_COLUMNS: readonly Column<Rack>[] = [
  { title: 'RACK', cell: ({ name }) => name },
  right('HOSTS', ({ nodes }) => hostsOf(nodes).length),
  right('NODES', ({ nodes }) => nodes.length),
  right('UP', (rack) => rack.nodes.length - notUp(rack)),
  { ...right('NOT UP', notUp), role: (rack) => (notUp(rack) > 0 ? 'bad' : undefined) },
  right('LOAD', ({ nodes }) =>
    nodes.every(({ report }) => report === undefined)
      ? UNKNOWN
      : formatSize(nodes.reduce((sum, { report }) => sum + (report?.loadBytes ?? 0), 0)),
  ),
  worstLatency('R p99', ({ reads }) => reads.p99Ms),
  worstLatency('W p99', ({ writes }) => writes.p99Ms),
];

const ALERTS_OF_A_KIND = 3;

/** Keeps the first few alerts of each kind, and counts the others in one more. */
export function fewAlerts(alerts: readonly AlertView[]): readonly AlertView[] {
  const kinds = Map.groupBy(alerts, ({ severity, code }) => `${severity} ${code}`);
  return [...kinds.values()].flatMap((alike) => {
    const next = alike[ALERTS_OF_A_KIND];
    if (next === undefined || alike.length === ALERTS_OF_A_KIND + 1) return alike;
    const message = `and ${alike.length - ALERTS_OF_A_KIND} more alerts with code ${next.code}`;
    return [...alike.slice(0, ALERTS_OF_A_KIND), { ...next, node: undefined, message, hints: [] }];
  });
}
