import type { StorageJobView } from '../../core/views/storage-views.js';
import { wrapText } from '../../host/text-width.js';
import { hex32 } from '../../stdx/bytes.js';
import { formatDuration } from '../../stdx/duration.js';
import { formatShare, UNKNOWN } from '../../stdx/figures.js';
import { formatSize } from '../../stdx/size.js';
import { jobLine, storageJob } from '../../wording/job-progress.js';
import { document } from '../output/lines.js';
import { fewOf, isTooLong, renderLongTable } from '../output/many-rows.js';
import type { RenderOptions } from '../output/render-options.js';
import { cleanText } from '../output/show-key.js';
import type { Column } from '../output/table.js';

/** Formats a job's progress as one line. */
export function progressOf(job: StorageJobView): string {
  return cleanText(jobLine(storageJob(job)));
}

/** Renders jobs of one kind, one row per node. */
export function renderJobs(jobs: readonly StorageJobView[], options: RenderOptions): string {
  const failures = jobs.flatMap(({ node, reason }) => (reason === '' ? [] : `${node}: ${reason}`));
  return document([
    ...renderLongTable(
      {
        columns: COLUMNS,
        rank: ({ state }) => Number(state === 'running') + 2 * Number(state === 'failed'),
        first: 'failed and running jobs',
      },
      jobs,
      options,
    ),
    ...fewOf(
      failures.map((line) => failureLines(line, options)),
      options,
    ),
  ]);
}

/** How a command words the outcomes of its jobs. */
export interface OutcomeWording {
  readonly lines: (job: StorageJobView) => readonly string[];
  readonly isGood: (job: StorageJobView) => boolean;
  /** One line for all good jobs. */
  readonly summary: (jobs: readonly StorageJobView[]) => string;
}

/** Renders each node's outcome. In a long list, the good ones become a single line at the end. */
export function renderOutcomes(
  jobs: readonly StorageJobView[],
  options: RenderOptions,
  { lines, isGood, summary }: OutcomeWording,
): string {
  const shown = isTooLong(jobs.length, options)
    ? [
        ...fewOf(jobs.filter((job) => !isGood(job)).map(lines), options),
        summary(jobs.filter(isGood)),
      ]
    : jobs.flatMap(lines);
  return shown.map((line) => `${line}\n`).join('');
}

function failureLines(text: string, { width, paint }: RenderOptions): readonly string[] {
  const [first, ...rest] = wrapText(cleanText(text), width - 2);
  return ['', `${paint('bad', 'x')} ${first ?? ''}`, ...rest.map((line) => `  ${line}`)];
}

const COLUMNS: readonly Column<StorageJobView>[] = [
  { title: 'NODE', cell: ({ node }) => node },
  { title: 'STATE', cell: stateOf, role: roleOf },
  { title: 'RANGE', cell: rangeOf, drop: 3 },
  { title: 'DONE', align: 'right', cell: doneOf },
  {
    title: 'TOOK',
    align: 'right',
    cell: ({ state, tookMs }) => (state === 'none' ? UNKNOWN : formatDuration(tookMs)),
    drop: 1,
  },
  {
    title: 'BEFORE',
    align: 'right',
    cell: ({ beforeBytes }) => sizeOf(beforeBytes),
    drop: 2,
  },
  { title: 'AFTER', align: 'right', cell: ({ afterBytes }) => sizeOf(afterBytes), drop: 2 },
];

function stateOf({ state }: StorageJobView): string {
  return state === 'none' ? 'never' : state;
}

function roleOf({ state }: StorageJobView): 'bad' | 'info' | undefined {
  return state === 'failed' ? 'bad' : state === 'running' ? 'info' : undefined;
}

function rangeOf({ range }: StorageJobView): string {
  return range === undefined ? 'all' : `0x${hex32(range.start)}..0x${hex32(range.end)}`;
}

function doneOf(job: StorageJobView): string {
  return job.state === 'none' ? UNKNOWN : formatShare(storageJob(job).share ?? 0);
}

function sizeOf(bytes: number): string {
  return bytes === 0 ? UNKNOWN : formatSize(bytes);
}
