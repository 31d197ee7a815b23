import { changesText, planWaits } from '../../wording/plan-text.js';
import type { PlanStream } from '../../core/rebalance/plan-views.js';
import { jobOf } from '../../core/rebalance/topology-plan.js';
import type { StatusView } from '../../core/views/status-views.js';
import { wrapText } from '../../host/text-width.js';
import { formatDuration } from '../../stdx/duration.js';
import { UNKNOWN } from '../../stdx/figures.js';
import { formatSize } from '../../stdx/size.js';
import { countOf } from '../../stdx/wording.js';
import { document } from '../output/lines.js';
import { renderLongTable } from '../output/many-rows.js';
import type { RenderOptions } from '../output/render-options.js';
import { cleanText } from '../output/show-key.js';
import type { Column } from '../output/table.js';

/** A group of ranges that is streamed together. */
export interface StreamRow extends PlanStream {
  /** The node that runs the stream. */
  readonly node: string;
  /** Average rate since the stream started; undefined until data has moved. */
  readonly bytesPerSecond: number | undefined;
  /** The node that is throttling the stream and why, or empty. */
  readonly slowedBy: string;
}

/** Lists the active streams reported by reachable nodes, grouped by node. */
export function streamRows({ plan, nodes }: StatusView): readonly StreamRow[] {
  return nodes.flatMap(({ name, report }) => {
    const planReport = report?.planReport;
    if (planReport === undefined || planReport.plan !== plan?.id) return [];
    return planReport.streams.map((stream): StreamRow => {
      const { movedBytes, forMs } = stream;
      const bytesPerSecond =
        movedBytes === 0 || forMs <= 0 ? undefined : (movedBytes * 1000) / forMs;
      return { ...stream, node: name, bytesPerSecond, slowedBy: planReport.slowedBy };
    });
  });
}

/** Renders one row per stream, and the rate limit. */
export function renderStreams(status: StatusView, options: RenderOptions): string {
  const rows = streamRows(status);
  const lines =
    rows.length === 0
      ? idleLines(status)
      : renderLongTable(
          { columns: COLUMNS, rank: ({ forMs }) => forMs, first: 'the oldest' },
          rows,
          options,
        );
  return document([
    ...lines.flatMap((line) => (rows.length === 0 ? wrapText(line, options.width) : [line])),
    ...moreLines(status),
    ...slowLines(rows).flatMap((line) => wrapText(cleanText(line), options.width)),
    limitText(status),
  ]);
}

/** Counts the streams that the nodes do not list. */
function moreLines({ nodes }: StatusView): readonly string[] {
  const more = nodes.reduce((sum, { report }) => sum + (report?.planReport?.moreStreams ?? 0), 0);
  return more === 0 ? [] : [`and ${countOf(more, 'more stream')}`];
}

/** Explains each throttled stream: `n6 is throttled: ...`. */
function slowLines(rows: readonly StreamRow[]): readonly string[] {
  const slow = rows.filter(({ slowedBy }) => slowedBy !== '');
  return [...new Set(slow.map(({ node, slowedBy }) => `${node} is throttled: ${slowedBy}`))];
}

/** `at most 1 GiB/s per receiving node` */
export function limitText({ streamBytesPerSecond }: StatusView): string {
  return `at most ${formatSize(streamBytesPerSecond)}/s per receiving node`;
}

function idleLines({ plan, nodes }: StatusView): readonly string[] {
  if (plan === undefined) return ['no active streams: no plan is running'];
  const planReport = nodes.map(({ name, report }) => ({ node: name, report: report?.planReport }));
  const head = `no active streams: plan ${jobOf(plan)} (${changesText(plan.changes)}), ${plan.step}`;
  return [head, ...planWaits(plan, planReport)].map(cleanText);
}

const COLUMNS: readonly Column<StreamRow>[] = [
  { title: 'ON', cell: ({ node }) => node },
  { title: 'FROM', cell: ({ from }) => from.join(' ') || UNKNOWN },
  { title: 'TO', cell: ({ to }) => to.join(' ') || UNKNOWN },
  { title: 'NAMESPACE', cell: ({ namespace }) => namespace, drop: 2 },
  { title: 'MOVED', align: 'right', cell: ({ movedBytes }) => formatSize(movedBytes) },
  {
    title: 'RATE',
    align: 'right',
    cell: ({ bytesPerSecond }) =>
      bytesPerSecond === undefined ? UNKNOWN : `${formatSize(bytesPerSecond)}/s`,
  },
  { title: 'AGE', align: 'right', cell: ({ forMs }) => formatDuration(forMs), drop: 1 },
];
