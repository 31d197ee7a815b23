import type { KvClient } from '../../client/client.js';
import type { AdminCalls } from '../../core/admin-calls.js';
import { expected, KvError } from '../../core/errors.js';
import type { TopologyView } from '../../core/rebalance/topology-views.js';
import {
  isActive,
  isCleanup,
  isRequested,
  type JobView,
  type NodeJobs,
} from '../../core/views/job-views.js';
import type { SnapshotView } from '../../core/views/snapshot-views.js';
import { UNKNOWN, formatKnownSize, formatElapsed } from '../../stdx/figures.js';
import {
  backupJob,
  interruptedJobs,
  jobRank,
  nodeJobs,
  planJob,
  recordedJobs,
  storageJob,
} from '../../wording/job-progress.js';
import { rateText } from '../../wording/pace-text.js';
import { percent } from '../../wording/plan-text.js';
import { openSnapshots } from '../../wording/snapshot-job.js';
import { queryEach, type QueriedNode } from '../each-node.js';
import { missingWarnings, type MissingPart, type Warning } from '../output/envelope.js';
import { document, timeText } from '../output/lines.js';
import { fewOf, renderLongTable } from '../output/many-rows.js';
import type { RenderOptions } from '../output/render-options.js';
import { cleanText } from '../output/show-key.js';
import { renderTable, type Column } from '../output/table.js';
import { silentText } from '../repair/known-repairs.js';
import { responsesOf } from '../ring/fetch-ring.js';
import { recordsOf } from './job-records.js';

/** The unfinished jobs of a cluster, and what could not be asked. */
export interface JobListing {
  readonly topology: TopologyView;
  readonly jobs: readonly JobView[];
  /** Kept apart, so that a script that waits for `jobs` to empty does not wait for them. */
  readonly cleanups: readonly JobView[];
  readonly snapshots: readonly SnapshotView[];
  /** The ended jobs that nodes remember, as in the dashboard. Those with a problem come first. */
  readonly recent: readonly JobView[];
  readonly missing: readonly MissingPart[];
  readonly warnings: readonly Warning[];
}

/** Lists the cluster's own jobs first, then those that single nodes drive. @throws KvError */
export async function listJobs(client: KvClient): Promise<JobListing> {
  const [topology, ring] = await client.askAny((node, ms) =>
    Promise.all([node.topology(ms), responsesOf(node, ms)]),
  );
  const refused: MissingPart[] = [];
  const selection = { among: ring.status.nodes, name: undefined };
  const { responses, missing } = await queryEach(selection, async ({ name, endpoint }) => {
    const { refusals, ...jobs } = await jobsOfNode(client, endpoint);
    for (const { code, message } of refusals)
      refused.push({ node: name, error: { code, message } });
    return nodeJobs(jobs);
  });
  const recorded = recordedJobs(recordsOf(ring)).filter(({ state }) => state !== 'done');
  const active = responses.flat().filter(isActive);
  const cleanups = active.filter(({ kind }) => isCleanup(kind));
  const jobs = [...planJobs(topology), ...recorded, ...active.filter(isRequested)];
  const recent = responses
    .flatMap((ofNode) => ofNode.filter((job) => !isActive(job)).reverse())
    .sort((a, b) => Number(b.problem !== '') - Number(a.problem !== ''));
  return {
    topology,
    jobs,
    cleanups,
    snapshots: openSnapshots(ring.status),
    recent,
    missing,
    warnings: missingWarnings([...missing, ...refused]),
  };
}

/** Returns the running plan, and the one that it has interrupted. */
export function planJobs({ plan, preview }: Pick<TopologyView, 'plan' | 'preview'>): JobView[] {
  return plan === undefined ? [] : [planJob(plan, preview), ...interruptedJobs(plan)];
}

/** A damaged store may refuse one kind, which must not hide the others. */
export async function jobsOfNode(
  client: KvClient,
  endpoint: QueriedNode['endpoint'],
): Promise<NodeJobs & { readonly node: string; readonly refusals: readonly KvError[] }> {
  const ask = (call: (node: AdminCalls, ms: number) => Promise<readonly JobView[]>) =>
    client.askNode(endpoint, call).catch(expected);
  const { node, jobs } = await client.repair(endpoint, { action: 'jobs', job: undefined });
  const results = await Promise.all([
    // Polling the job itself would renew the lease of an abandoned verification.
    ask(async (one, ms) => {
      const storage = await one.storage(ms);
      return [...storage.jobs.map(storageJob), ...(storage.cleanups?.rows ?? [])];
    }),
    ask(async (one, ms) => {
      const { job } = await one.backup({ action: 'status' }, ms);
      return job === undefined ? [] : [backupJob(job)];
    }),
  ]);
  const others = results.flatMap((one) => (one instanceof KvError ? [] : one));
  return { node, repairs: jobs, others, refusals: results.filter((one) => one instanceof KvError) };
}

/** Adds the fields that `kv job list --json` had before jobs counted other units. */
export function withRanges(view: JobView): object {
  const [rangesDone, ranges] = view.unit === 'range' ? [view.done, view.total] : [0, 0];
  return { ...view, ranges, rangesDone };
}

/** Renders one row per job. If there are none, also names the nodes that did not respond. */
export function renderJobRows(
  rows: readonly JobView[],
  missing: readonly MissingPart[],
  options: RenderOptions,
): string {
  const unknown = missing.length === 0 ? '' : `; ${cleanText(silentText(missing))}`;
  if (rows.length === 0) return document([`no running jobs${unknown}`]);
  // Scripts wait for these first words.
  const isIdle = rows.every(({ kind }) => isCleanup(kind));
  const problems = rows.filter(({ problem }) => problem !== '');
  return document([
    ...(isIdle ? [`no running jobs except cleanups, which only free space${unknown}`] : []),
    ...renderLongTable(
      { columns: COLUMNS, rank: jobRank, first: "the cluster's own" },
      rows,
      options,
    ),
    ...fewOf(
      problems.map(({ job, problem }) => [cleanText(`! ${job}: ${problem}`)]),
      options,
    ),
  ]);
}

/** Renders the open snapshots as a further table, if there are any. */
export function renderSnapshots(rows: readonly SnapshotView[], options: RenderOptions): string {
  return rows.length === 0 ? '' : document(['', ...renderTable(SNAPSHOT_COLUMNS, rows, options)]);
}

const SNAPSHOT_COLUMNS: readonly Column<SnapshotView>[] = [
  { title: 'SNAPSHOT', cell: ({ id }) => id },
  { title: 'NAMESPACE', cell: ({ namespace }) => namespace },
  { title: 'MOMENT', cell: ({ timeMs }) => timeText(timeMs), drop: 1 },
  { title: 'AGE', align: 'right', cell: ({ ageMs }) => formatElapsed(ageMs) },
  { title: 'SPACE', align: 'right', cell: ({ keptBytes }) => formatKnownSize(keptBytes) },
];

const COLUMNS: readonly Column<JobView>[] = [
  { title: 'JOB', cell: ({ job }) => job },
  { title: 'KIND', cell: ({ kind }) => kind, drop: 4 },
  { title: 'STATE', cell: ({ state }) => state, role: (job) => (isActive(job) ? 'dim' : 'warn') },
  { title: 'STEP', cell: ({ step }) => step || UNKNOWN },
  {
    title: 'DONE',
    align: 'right',
    cell: ({ share }) => (share === undefined ? UNKNOWN : percent(share)),
  },
  {
    title: 'MOVED',
    align: 'right',
    cell: ({ movedBytes }) => formatKnownSize(movedBytes),
    drop: 3,
  },
  { title: 'RATE', align: 'right', cell: (job) => rateText(job) || UNKNOWN, drop: 1 },
  {
    title: 'ETA',
    align: 'right',
    cell: ({ leftMs }) => (leftMs === undefined ? UNKNOWN : formatElapsed(leftMs)),
  },
  { title: 'ON', cell: ({ node }) => node || UNKNOWN },
  { title: 'WHAT', cell: ({ about }) => about },
];
