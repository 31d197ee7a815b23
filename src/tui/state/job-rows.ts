import { planProgress } from '../../core/rebalance/plan-progress.js';
import { changesText, hasCause } from '../../wording/plan-text.js';
import { jobOf } from '../../core/rebalance/topology-plan.js';
import type { PlannedChangeView, PlanView } from '../../core/rebalance/topology-views.js';
import { interruptedJobs, repairJob } from '../../wording/job-progress.js';
import { openSnapshots, snapshotJob } from '../../wording/snapshot-job.js';
import { isActive, type JobView, type NodeJobs } from '../../core/views/job-views.js';
import type { RepairJobView } from '../../core/repair/repair-views.js';
import type { StatusView } from '../../core/views/status-views.js';
import { matches } from './rows.js';
import { shownFacts, type Facts, type State } from './state.js';
import { rateOf } from './tracks.js';

/** A row for a plan, the staged changes, or any other job. */
export interface JobRow {
  readonly id: string;
  readonly of:
    | { readonly kind: 'plan'; readonly plan: PlanView }
    | { readonly kind: 'staged'; readonly changes: readonly PlannedChangeView[] }
    | { readonly kind: 'job'; readonly job: JobView; readonly repair?: RepairJobView | undefined };
  readonly state: JobView['state'] | 'staged';
  readonly step: string;
  /** Fraction complete, 0..1. Undefined until the total is known. */
  readonly share: number | undefined;
  readonly bytes: number | undefined;
  /** Undefined if no data is moving or the rate is unknown. */
  readonly rate: number | undefined;
  readonly leftMs: number | undefined;
  /** Name of the node that drives the job, or empty. */
  readonly node: string;
  /** A short description, such as `n4 joins`. */
  readonly about: string;
  /** Whether the job has an error or needs operator action. */
  readonly isBlocked: boolean;
}

/** Returns the rows that match the filter. */
export function jobRows(state: State): readonly JobRow[] {
  const { filter } = state.places.jobs;
  return allJobs(shownFacts(state)).filter((row) =>
    matches(filter, [row.id, kindOf(row), row.state, row.step, row.node, row.about]),
  );
}

function kindOf({ of }: JobRow): string {
  return of.kind === 'job' ? of.job.kind : of.kind;
}

/** Returns the cluster's own jobs, the running jobs of nodes, and then those that have ended. */
export function allJobs(facts: Facts): readonly JobRow[] {
  const status = facts.tick?.status;
  if (status === undefined) return [];
  const { plan, staged } = status;
  const row = (job: JobView, repair?: RepairJobView): JobRow => jobRow(job, repair, facts);
  const reported = reportedJobs(facts);
  const repairs = reported.flatMap((one) => one.repairs);
  const others = reported.flatMap((one) => one.others);
  // Every node may be compacting at once, which must not push out a backup.
  others.sort((a, b) => Number(b.kind === 'backup') - Number(a.kind === 'backup'));
  repairs.sort((a, b) => b.startedAtMs - a.startedAtMs);
  const polled = [
    ...repairs.map((one) => row(repairJob(one), one)),
    ...others.map((one) => row(one)),
  ];
  // Polls take turns among the nodes, whereas each tick has the running jobs of all.
  const byId = new Map(polled.map((one) => [`${one.id} ${one.node}`, one]));
  for (const job of status.nodes.flatMap(({ report }) => [
    ...(report?.jobs?.rows ?? []),
    ...(report?.cleanups?.rows ?? []),
  ])) {
    const repair = repairs.find(({ id }) => id === job.job);
    byId.set(`${job.job} ${job.node}`, row(job, repair));
  }
  const ofNodes = [...byId.values(), ...openSnapshots(status).map((one) => row(snapshotJob(one)))];
  return [
    ...(plan
      ? [planRow(plan, status, facts), ...interruptedJobs(plan).map((one) => row(one))]
      : []),
    ...(staged.length === 0 ? [] : [stagedRow(staged)]),
    ...(status.jobs?.rows ?? []).map((one) => row(one)),
    ...ofNodes.sort((a, b) => Number(isRunning(b)) - Number(isRunning(a))),
  ];
}

export function isRunning({ state }: JobRow): boolean {
  return state !== 'staged' && isActive({ state });
}

/** Returns what the current members have reported. */
export function reportedJobs({ tick, jobs: { byNode } }: Facts): readonly NodeJobs[] {
  return (tick?.status.nodes ?? []).flatMap(({ name }) => byNode.get(name)?.jobs ?? []);
}

function planRow(plan: PlanView, { nodes }: StatusView, { tracks }: Facts): JobRow {
  const reports = nodes.map(({ report }) => report?.planReport);
  const { share, movedBytes, leftMs, bytesPerSecond } = planProgress(plan, reports);
  const id = jobOf(plan);
  return {
    id,
    of: { kind: 'plan', plan },
    state: plan.paused ? 'paused' : 'running',
    step: plan.step,
    share,
    bytes: movedBytes,
    rate: plan.paused ? undefined : (rateOf(tracks.get(id)) ?? bytesPerSecond),
    leftMs,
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
    bytes: undefined,
    rate: undefined,
    leftMs: undefined,
    node: '',
    about: changesText(changes),
    isBlocked: false,
  };
}

function jobRow(job: JobView, repair: RepairJobView | undefined, { tracks }: Facts): JobRow {
  const { job: id, state, step, share, movedBytes: bytes, leftMs, node, about, problem } = job;
  const rate = isActive(job) ? (rateOf(tracks.get(id)) ?? job.bytesPerSecond) : undefined;
  const of = { kind: 'job', job, repair } as const;
  return {
    id,
    of,
    state,
    step,
    share,
    bytes,
    rate,
    leftMs,
    node,
    about,
    isBlocked: problem !== '',
  };
}
