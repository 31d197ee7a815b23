import { percent } from '../../wording/plan-text.js';
import { jobOf } from '../../core/rebalance/topology-plan.js';
import type { PlanView, TopologyView } from '../../core/rebalance/topology-views.js';
import type { RepairJobView } from '../../core/repair/repair-views.js';
import { UNKNOWN, formatKnownSize } from '../../stdx/figures.js';
import { document } from '../output/lines.js';
import type { RenderOptions } from '../output/render-options.js';
import { cleanText } from '../output/show-key.js';
import { renderTable, type Column } from '../output/table.js';
import { silentText, type KnownRepairs } from '../repair/known-repairs.js';
import { changesText } from './plan-text.js';
import { progressOf } from './render-plan.js';

/** One row of the job list. */
export interface JobRow {
  readonly job: string;
  readonly kind: 'plan' | 'repair';
  readonly state: 'running' | 'paused' | 'resumed' | 'interrupted';
  readonly step: string;
  /** 0..1; undefined if unknown. */
  readonly share?: number | undefined;
  readonly movedBytes?: number;
  /** The job's ranges, and that share of them. */
  readonly ranges: number;
  readonly rangesDone: number;
  /** A short description, such as `n4 joins` or `every range`. */
  readonly about: string;
  /** The node that drives the job; empty if no node can drive the plan now. */
  readonly node: string;
}

/** Lists running jobs: the plan first, then repairs. */
export function jobRows(
  { plan, preview }: Pick<TopologyView, 'plan' | 'preview'>,
  repairs: readonly RepairJobView[],
): readonly JobRow[] {
  const running = repairs.filter(({ state }) => state === 'running');
  return [
    ...(plan === undefined ? [] : [planRow(plan, preview), ...interruptedRows(plan)]),
    ...running.map(repairRow),
  ];
}

function planRow(plan: PlanView, preview: TopologyView['preview']): JobRow {
  const { share, movedBytes } = progressOf(plan, preview);
  const ranges = preview?.movingRanges ?? 0;
  return {
    job: jobOf(plan),
    kind: 'plan',
    state: plan.paused ? 'paused' : 'running',
    step: plan.step,
    share,
    movedBytes,
    ranges,
    rangesDone: Math.floor((share ?? 0) * ranges),
    about: changesText(plan.changes),
    node: plan.driver,
  };
}

function interruptedRows({ interrupted }: PlanView): readonly JobRow[] {
  if (interrupted === undefined) return [];
  const [job, about] = [jobOf(interrupted), changesText(interrupted.changes)];
  return [
    {
      job,
      kind: 'plan',
      state: 'interrupted',
      step: '',
      ranges: 0,
      rangesDone: 0,
      about,
      node: '',
    },
  ];
}

function repairRow({
  id,
  step,
  ranges,
  done,
  scope,
  node,
  restarts,
  sentBytes,
}: RepairJobView): JobRow {
  const state = restarts > 0 ? 'resumed' : 'running';
  const progress = { share: ranges === 0 ? undefined : done / ranges, movedBytes: sentBytes };
  return {
    job: id,
    kind: 'repair',
    state,
    step,
    ...progress,
    ranges,
    rangesDone: done,
    about: scope,
    node,
  };
}

/** Renders one row per job. If there are none, also names the nodes that did not respond. */
export function renderJobRows(
  rows: readonly JobRow[],
  missing: KnownRepairs['missing'],
  options: RenderOptions,
): string {
  if (rows.length > 0) return document(renderTable(COLUMNS, rows, options));
  const unknown = missing.length === 0 ? '' : `; ${cleanText(silentText(missing))}`;
  return document([`no running jobs${unknown}`]);
}

const COLUMNS: readonly Column<JobRow>[] = [
  { title: 'JOB', cell: ({ job }) => job },
  { title: 'KIND', cell: ({ kind }) => kind, drop: 2 },
  {
    title: 'STATE',
    cell: ({ state }) => state,
    role: ({ state }) => (state === 'paused' || state === 'interrupted' ? 'warn' : 'dim'),
  },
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
    drop: 1,
  },
  { title: 'ON', cell: ({ node }) => node || UNKNOWN },
  { title: 'WHAT', cell: ({ about }) => about },
];
