import { GOSSIP_LIMITS } from '../../core/gossip-limits.js';
import { formatDuration } from '../../stdx/duration.js';
import { formatCount } from '../../stdx/figures.js';
import { medianOf } from '../../stdx/median.js';
import { formatSize } from '../../stdx/size.js';
import { document, flow } from '../output/lines.js';
import type { RenderOptions } from '../output/render-options.js';
import { renderTable, type Column } from '../output/table.js';
import { gossipGoals } from './gossip-goals.js';
import type { GossipReport, GossipRow } from './measure-gossip.js';

const COLUMNS: readonly Column<GossipRow>[] = [
  { title: 'LOSS', align: 'right', cell: ({ lossPercent }) => percent(lossPercent) },
  { title: 'ROUNDS', align: 'right', cell: ({ rounds }) => roundsText(rounds) },
  { title: 'BYTES', align: 'right', cell: ({ bytesToReachAll }) => formatSize(bytesToReachAll) },
  { title: 'CPU', align: 'right', cell: ({ cpuMsToReachAll }) => formatDuration(cpuMsToReachAll) },
  {
    title: 'PER NODE',
    align: 'right',
    drop: 1,
    cell: ({ bytesPerNodeSecond }) => `${formatSize(bytesPerNodeSecond)}/s`,
  },
  {
    title: 'LARGEST',
    align: 'right',
    drop: 2,
    cell: ({ largestMessageBytes }) => formatSize(largestMessageBytes),
  },
  { title: 'SUSPECTED', align: 'right', cell: ({ suspicions }) => formatCount(suspicions) },
  {
    title: 'DEAD',
    align: 'right',
    cell: ({ deaths }) => formatCount(deaths),
    role: ({ deaths }) => (deaths > 0 ? 'bad' : 'ok'),
  },
];

const ENGINE = {
  whole: 'the full membership code',
  model: 'a model of each node',
} as const;

/** Renders gossip's propagation time, cost and false positives per loss rate, then the goals. */
export function renderGossipReport(report: GossipReport, options: RenderOptions): string {
  const { nodes, seed, engine, lengthMs, cpuMsPerExchange, rows } = report;
  const [first] = rows;
  const { width, paint } = options;
  const goals = gossipGoals(report).map(
    ({ goal, met }) => `  ${met ? paint('ok', 'yes') : paint('bad', 'NO ')}  ${goal}`,
  );
  return document([
    ...flow(
      [
        `${nodes} nodes`,
        `fanout ${GOSSIP_LIMITS.fanout}, a round every ${formatDuration(GOSSIP_LIMITS.intervalMs)}`,
        `seed ${seed}`,
        `${formatDuration(cpuMsPerExchange)} CPU per exchange`,
      ],
      width,
    ),
    ...flow(
      [`suspicions and deaths (all false) in ${formatDuration(lengthMs)}, using ${ENGINE[engine]}`],
      width,
    ),
    ...renderTable(COLUMNS, rows, options),
    ...flow(
      [
        `ROUNDS (median/worst of ${first?.rounds.length ?? 0}), BYTES and CPU:`,
        'cluster totals until an update reaches all nodes',
      ],
      width,
      ' ',
    ),
    ...(goals.length === 0 ? [] : ['at up to 5% loss', ...goals]),
  ]);
}

/** `5/6`, or `5` if the worst equals the median. */
function roundsText(rounds: readonly number[]): string {
  const worst = rounds.at(-1) ?? 0;
  const median = medianOf(rounds);
  return median === worst ? String(worst) : `${median}/${worst}`;
}

function percent(value: number): string {
  return `${Number(value.toFixed(2))}%`;
}
