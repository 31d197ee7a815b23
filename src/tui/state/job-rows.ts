import { planProgress } from '../../core/rebalance/plan-progress.js';
import { changesText, hasCause } from '../../wording/plan-text.js';
import { jobOf } from '../../core/rebalance/topology-plan.js';
import type { PlannedChangeView, PlanView } from '../../core/rebalance/topology-views.js';
import { repairJob } from '../../wording/job-progress.js';
import type { JobView } from '../../core/views/job-views.js';
import type { RepairJobView } from '../../core/repair/repair-views.js';
import type { StatusView } from '../../core/views/status-views.js';
import { matches } from './rows.js';
import { shownFacts, type Facts, type State } from './state.js';
import { rateOf } from './tracks.js';

/** A row for a plan, the staged changes, a repair, a rolling restart or a restore. */
export interface JobRow {
  readonly id: string;
  readonly of:
    | { readonly kind: 'plan'; readonly plan: PlanView }
    | { readonly kind: 'staged'; readonly changes: readonly PlannedChangeView[] }
    | { readonly kind: 'repair'; readonly job: RepairJobView }
    | { readonly kind: 'recorded'; readonly job: JobView };
  readonly state: JobView['state'] | 'staged';
  readonly step: string;
  /** Fraction complete, 0..1. Undefined until the total is known. */
  readonly share: number | undefined;
  readonly bytes: number;
  /** Undefined if no data is moving or the rate is unknown. */
  readonly rate: number | undefined;
  /** Name of the node that drives the job, or empty. */
  readonly node: string;
  /** A short description, such as `n4 joins`. */
  readonly about: string;
  /** Whether the job has an error or needs operator action. */
  readonly isBlocked: boolean;
}

/**
 * Returns the rows that match the filter: the running plan, staged changes, running repairs, then
 * finished repairs, newest first.
 */
export function jobRows(state: State): readonly JobRow[] {
  const { filter } = state.places.jobs;
  return allJobs(shownFacts(state)).filter((row) =>
    matches(filter, [row.id, row.of.kind, row.state, row.step, row.node, row.about]),
  );
}

/** Returns all jobs, ignoring the filter. */
export function allJobs(facts: Facts): readonly JobRow[] {
  const status = facts.tick?.status;
  if (status === undefined) return [];
  const { plan, staged } = status;
  return [
    ...(plan === undefined ? [] : [planRow(plan, status, facts)]),
    ...(staged.length === 0 ? [] : [stagedRow(staged)]),
    ...(status.jobs?.rows ?? []).map(recordedRow),
    ...repairJobs(facts).map((job) => repairRow(job, facts)),
  ];
}

/** Returns the repairs reported by current members: running first, then newest first. */
export function repairJobs({ tick, jobs: { repairs } }: Facts): readonly RepairJobView[] {
  const nodes = tick?.status.nodes ?? [];
  const found = nodes.flatMap(({ name }) => repairs.get(name)?.jobs ?? []);
  const rank = ({ state }: RepairJobView): number => (state === 'running' ? 0 : 1);
  return found.sort((a, b) => rank(a) - rank(b) || b.startedAtMs - a.startedAtMs);
}

function planRow(plan: PlanView, { nodes }: StatusView, { tracks }: Facts): JobRow {
  const reports = nodes.map(({ report }) => report?.planReport);
  const { share, movedBytes } = planProgress(plan, reports);
  const id = jobOf(plan);
  return {
    id,
    of: { kind: 'plan', plan },
    state: plan.paused ? 'paused' : 'running',
    step: plan.step,
    share,
    bytes: movedBytes,
    rate: plan.paused ? undefined : rateOf(tracks.get(id)),
    node: plan.driver,
    about: changesText(plan.changes),
    // Waiting for a node is normal. The plan is blocked only if a reason is reported too.
    isBlocked:
      plan.pausedFor !== '' ||
      (!plan.paused &&
        (reports.some((report) => report?.plan === plan.id && report.waitsFor !== '') ||
          hasCause(plan.waitsFor))),
  };
}

function stagedRow(changes: readonly PlannedChangeView[]): JobRow {
  return {
    id: 'staged',
    of: { kind: 'staged', changes },
    state: 'staged',
    step: '',
    share: undefined,
    bytes: 0,
    rate: undefined,
    node: '',
    about: changesText(changes),
    isBlocked: false,
  };
}

function recordedRow(job: JobView): JobRow {
  return rowOf(job, { of: { kind: 'recorded', job }, rate: undefined });
}

function repairRow(job: RepairJobView, { tracks }: Facts): JobRow {
  const rate = job.state === 'running' ? rateOf(tracks.get(job.id)) : undefined;
  return rowOf(repairJob(job), { of: { kind: 'repair', job }, rate });
}

function rowOf(view: JobView, own: Pick<JobRow, 'of' | 'rate'>): JobRow {
  const { job: id, state, step, share, movedBytes: bytes = 0, node, about, problem } = view;
  return { id, state, step, share, bytes, node, about, isBlocked: problem !== '', ...own };
}
