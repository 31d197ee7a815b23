import type { MoveFigures } from '../../sim/ring/ring-figures.js';
import type { RingMeasurement } from '../../sim/ring/ring-measurement.js';
import { UNKNOWN } from '../../stdx/figures.js';
import { document, flow } from '../output/lines.js';
import type { RenderOptions } from '../output/render-options.js';
import { renderTable, type Column } from '../output/table.js';
import type { RingReport } from './measure-ring.js';

interface Figure {
  readonly name: string;
  readonly of: (measurement: RingMeasurement) => string;
}

const FIGURES: readonly Figure[] = [
  { name: 'replicas held, max/mean', of: ({ replicated }) => replicated.toFixed(4) },
  { name: 'primary ranges, max/mean', of: ({ primary }) => primary.toFixed(4) },
  ...moveFigures('one node added', ({ added }) => added),
  ...moveFigures('one node removed', ({ removed }) => removed),
  { name: 'distinct replica sets', of: ({ replicaSets }) => String(replicaSets) },
  { name: 'node pairs that break a quorum', of: ({ fatalPairs }) => percent(fatalPairs) },
];

/** Renders allocated and random tokens side by side. */
export function renderRingReport(report: RingReport, options: RenderOptions): string {
  const { nodes, vnodes, replicationFactor, racks, seeds } = report;
  const first = seeds[0] ?? 0;
  const last = seeds.at(-1) ?? 0;
  const columns: readonly Column<Figure>[] = [
    { title: 'TOKENS', cell: ({ name }) => name },
    { title: 'ALLOCATED', align: 'right', cell: ({ of }) => of(report.allocated) },
    { title: 'RANDOM', align: 'right', cell: ({ of }) => of(report.random) },
  ];
  return document([
    ...flow(
      [
        `${nodes} nodes x ${vnodes} vnodes`,
        `rf ${replicationFactor}`,
        racks === 1 ? '1 rack' : `${racks} racks (replicas: worst rack)`,
        seeds.length === 1 ? `seed ${first}` : `medians of seeds ${first}..${last}`,
      ],
      options.width,
    ),
    ...renderTable(columns, FIGURES, options),
  ]);
}

function moveFigures(
  change: string,
  of: (measurement: RingMeasurement) => MoveFigures | undefined,
): readonly Figure[] {
  const figure = (name: string, text: (move: MoveFigures) => string): Figure => ({
    name,
    of: (measurement) => {
      const move = of(measurement);
      return move === undefined ? UNKNOWN : text(move);
    },
  });
  return [
    figure(`${change}: replicas moved`, ({ moved }) => percent(moved)),
    figure("  relative to one node's fair share", ({ fairShares }) => fairShares.toFixed(3)),
    figure('  replicas held after, max/mean', ({ replicated }) => replicated.toFixed(4)),
  ];
}

function percent(share: number): string {
  return `${(share * 100).toFixed(2)}%`;
}
