import { bytesLeft, type BackupJobView } from '../core/backup/backup-views.js';
import {
  awaitedText,
  isByNode,
  progressIntervalMs,
  stepByNode,
  workersText,
} from '../core/backup/restore-state.js';
import type { NamespaceRestore, NodeId } from '../core/metadata/cluster-metadata.js';
import {
  restartId,
  restartRecordOf,
  stepKey,
  type RestartRecord,
} from '../core/metadata/restart-lease.js';
import { planProgress } from '../core/rebalance/plan-progress.js';
import { jobOf } from '../core/rebalance/topology-plan.js';
import type { PlanView, TopologyView } from '../core/rebalance/topology-views.js';
import type { RepairJobView } from '../core/repair/repair-views.js';
import {
  isActive,
  isCleanup,
  type JobView,
  type NodeJobs,
  type ReportedWorker,
} from '../core/views/job-views.js';
import type { NodeView } from '../core/views/node-views.js';
import type { StorageJobView } from '../core/views/storage-views.js';
import { hex32, utf8Encode } from '../stdx/bytes.js';
import { crc32c } from '../stdx/crc32c.js';
import { formatSize } from '../stdx/size.js';
import { timeLeftMs } from '../stdx/time-left.js';
import { countOf, namesText } from '../stdx/wording.js';
import { paceParts } from './pace-text.js';
import { changesText, pausedText, percent } from './plan-text.js';
import { repairProblem, repairState } from './repair-text.js';

/**
 * Turns each kind of long work into a `JobView`, and words it. Names are untrusted, so callers must
 * strip control characters before display.
 */

const BAR = 10;
/** A worker of a restore counts as stopped once its report is this late. */
const SILENT_MS = 30_000;

/** Words progress: `r-7c1e sync [######....] 62%  402 of 640 ranges  38 MiB  2 MiB/s  eta 2m  every range`. */
export function jobLine(view: JobView): string {
  const { job, state, step, share, done, total, unit, movedBytes = 0, problem } = view;
  const full = Math.floor((share ?? 0) * BAR);
  const bar =
    share === undefined ? '' : ` [${'#'.repeat(full)}${'.'.repeat(BAR - full)}] ${percent(share)}`;
  const amount =
    unit === 'byte'
      ? `${formatSize(done)} of ${formatSize(total)}`
      : `${done} of ${countOf(total, unit)}`;
  return [
    `${job} ${isActive(view) && step !== '' ? step : state}${bar}`,
    share === undefined || total === 0 ? '' : amount,
    movedBytes === 0 || unit === 'byte' ? '' : formatSize(movedBytes),
    ...paceParts(view),
    problem === '' ? view.about : `! ${problem}`,
  ]
    .filter((part) => part !== '')
    .join('  ');
}

/** Like `jobLine`, with the kind in front unless the id names it. */
export function kindAndLine(view: JobView): string {
  return `${view.job.startsWith(view.kind) ? '' : `${view.kind} `}${jobLine(view)}`;
}

/** Every node may be compacting or repairing at once, which must not push out the cluster's own jobs. */
export function jobRank({ kind }: JobView): number {
  if (isCleanup(kind)) return -1;
  return kind === 'repair' ? 1 : ['flush', 'compact', 'verify'].includes(kind) ? 0 : 2;
}

/** Adds the share, and the rate and time left if the job is running freely. */
function measured(view: JobView, tookMs?: number): JobView {
  const { state, done, total, problem } = view;
  const share = state === 'done' ? 1 : total === 0 ? undefined : Math.min(1, done / total);
  const isSteady = isActive(view) && problem === '' && tookMs !== undefined;
  if (!isSteady || share === undefined) return { ...view, share };
  return withTimeLeft({ ...view, share }, timeLeftMs(share, tookMs));
}

/** Adds a time left, and the rates that it implies. */
export function withTimeLeft(view: JobView, leftMs: number | undefined): JobView {
  const { share = 0, unit, done, movedBytes = unit === 'byte' ? done : 0 } = view;
  if (leftMs === undefined) return view;
  if (leftMs === 0 || share === 0) return { ...view, leftMs };
  const sharePerSecond = ((1 - share) * 1000) / leftMs;
  const bytesPerSecond = Math.round((movedBytes / share) * sharePerSecond);
  return { ...view, leftMs, sharePerSecond, ...(movedBytes > 0 && { bytesPerSecond }) };
}

export function planJob(plan: PlanView, preview: TopologyView['preview']): JobView {
  const nodes = preview?.nodes ?? [];
  const reports = nodes.map(({ report }) => report);
  const { share, movedBytes, leftMs, bytesPerSecond } = planProgress(plan, reports);
  const total = preview?.movingRanges ?? 0;
  const view = {
    ...idlePlanJob(jobOf(plan), plan.paused ? 'paused' : 'running', changesText(plan.changes)),
    step: plan.step,
    share,
    done: Math.floor((share ?? 0) * total),
    total,
    movedBytes,
    node: plan.driver,
    problem: plan.pausedFor === '' ? '' : pausedText(plan),
  };
  return { ...withTimeLeft(view, leftMs), ...(bytesPerSecond !== undefined && { bytesPerSecond }) };
}

/** Describes a plan that is interrupted or has ended. The cluster has no figures for it. */
export function idlePlanJob(job: string, state: JobView['state'], about: string): JobView {
  const none = { step: '', done: 0, total: 0, node: '', problem: '' };
  return measured({ job, kind: 'plan', state, unit: 'range', about, ...none });
}

/** Returns the plan that the running one has interrupted, if any. */
export function interruptedJobs({ interrupted: other }: PlanView): readonly JobView[] {
  return other ? [idlePlanJob(jobOf(other), 'interrupted', changesText(other.changes))] : [];
}

export function nodeJobs({ repairs, others }: NodeJobs): readonly JobView[] {
  return [...repairs.map(repairJob), ...others];
}

export function repairJob(view: RepairJobView): JobView {
  return measured(
    {
      job: view.id,
      kind: 'repair',
      state: repairState(view),
      step: view.step,
      done: view.done,
      total: view.ranges,
      unit: 'range',
      movedBytes: view.sentBytes,
      about: view.scope,
      node: view.node,
      problem: repairProblem(view) ?? '',
    },
    view.tookMs,
  );
}

/** A node keeps only its latest job of a kind, so the kind and the node are the id. */
export function storageJob(view: StorageJobView): JobView {
  const { node, kind, state, range, totalBytes, doneBytes, parts, doneParts } = view;
  const amount =
    totalBytes > 0
      ? ({ done: doneBytes, total: totalBytes, unit: 'byte' } as const)
      : ({ done: doneParts, total: parts, unit: 'part' } as const);
  return measured(
    {
      job: `${kind}-${node}`,
      kind,
      // A restart of the node ends its job, and leaves no record.
      state: state === 'stopped' ? 'cancelled' : state === 'none' ? 'interrupted' : state,
      step: state === 'running' && parts === 0 ? 'starting' : '',
      ...amount,
      about: range === undefined ? 'all records' : `0x${hex32(range.start)}..0x${hex32(range.end)}`,
      node,
      problem: view.reason,
    },
    view.tookMs,
  );
}

export function backupJob(view: BackupJobView): JobView {
  const { id, state, order, parts, waitingFor, error } = view;
  const done = parts.reduce((sum, part) => sum + part.copiedBytes, 0);
  const left = parts.reduce((sum, part) => sum + bytesLeft(part, order), 0);
  const step = done > 0 ? 'copying' : left === 0 ? 'sealing' : 'linking';
  const waits = waitingFor.length === 0 ? '' : `waiting for ${namesText(waitingFor)}`;
  // The driver does not know the size of a part whose node has not yet responded.
  const isKnown = done > 0 && parts.every((one) => one.bytes > 0 || !waitingFor.includes(one.node));
  return measured(
    {
      job: id,
      kind: 'backup',
      state,
      step: state === 'running' ? step : '',
      done,
      total: isKnown ? done + left : 0,
      unit: 'byte',
      movedBytes: done,
      about: `to ${order.to ?? order.dir}`,
      node: view.driver,
      problem: state === 'cancelled' ? '' : (error?.message ?? waits),
    },
    view.tookMs,
  );
}

/** The part of the metadata and of the status that shows restarts and restores. */
export interface JobRecords {
  readonly namespaces: readonly {
    readonly name: string;
    readonly defaultTtlMs?: number | undefined;
    readonly restore?: NamespaceRestore | undefined;
  }[];
  /** All members in the order of the metadata, into which a lease points. */
  readonly members: readonly { readonly nodeId: NodeId }[];
  readonly nodes: readonly NodeView[];
  readonly atMs: number;
}

/** Returns the unfinished rolling restart, and the latest restore of each namespace. */
export function recordedJobs(records: JobRecords): readonly JobView[] {
  const restores = new Map<string, { restore: NamespaceRestore; names: string[] }>();
  let run: RestartRecord | undefined;
  for (const namespace of records.namespaces) {
    const { name, restore } = namespace;
    // A lock from a backup says nothing about this cluster.
    if (restore === undefined) run = restartRecordOf(namespace) ?? run;
    else {
      const found = restores.getOrInsert(restoreId(restore), { restore, names: [] });
      found.names.push(name);
    }
  }
  return [
    ...(run === undefined ? [] : [restartJob(run, records)]),
    ...[...restores.values()].map(({ restore, names }) =>
      withWorkers(restoreJob(restore, names), restore, records.nodes),
    ),
  ];
}

/** Counts the nodes that have started since the run began. */
export function restartJob(run: RestartRecord, { members, nodes, atMs }: JobRecords): JobView {
  const { by, sinceMs, endMs, phase, position, holder } = run;
  const isRunning = phase === 'running' && sinceMs + endMs > atMs;
  const at = nodes.find(({ nodeId }) => nodeId === members[position - 1]?.nodeId);
  const step = at === undefined ? [] : nodes.filter((one) => stepKey(one, by) === stepKey(at, by));
  const names = namesText(step.map(({ name }) => name));
  const stopped = `stopped${names === '' ? '' : ` at ${names}`}: run the restart again`;
  const view = measured({
    job: restartId(run),
    kind: 'restart',
    state: isRunning ? 'running' : 'interrupted',
    step: at === undefined ? 'waiting' : `at ${by === 'node' ? at.name : at[by]}`,
    done: nodes.filter(({ report }) => report && atMs - report.uptimeMs > sinceMs).length,
    total: nodes.length,
    unit: 'node',
    about: `rolling restart by ${by}, run by ${holder}`,
    node: '',
    problem: isRunning ? '' : stopped,
  });
  return isRunning ? withTimeLeft(view, restartLeftMs(run, { nodes, atMs })) : view;
}

/** Counts each remaining step with the median of the earlier ones, which an interruption leaves alone. */
function restartLeftMs(
  { by, sinceMs }: RestartRecord,
  { nodes, atMs }: Pick<JobRecords, 'nodes' | 'atMs'>,
): number | undefined {
  const startedMs = new Map<string, number>();
  for (const node of nodes) {
    const key = stepKey(node, by);
    const ms = atMs - (node.report?.uptimeMs ?? Infinity);
    startedMs.set(key, Math.min(ms, startedMs.get(key) ?? ms));
  }
  const ends = [...startedMs.values()].filter((ms) => ms > sinceMs).sort((a, b) => a - b);
  const steps = ends.map((ms, at) => ms - (ends[at - 1] ?? sinceMs)).sort((a, b) => a - b);
  const stepMs = steps[(steps.length - 1) >> 1];
  if (stepMs === undefined) return undefined;
  const spentMs = Math.min(stepMs, atMs - Math.max(...ends));
  return Math.max(0, Math.round(stepMs * (startedMs.size - ends.length) - spentMs));
}

/** The version identifies a restore, through all its workers and runs. */
export function restoreId({ version }: Pick<NamespaceRestore, 'version'>): string {
  return `restore-${hex32(crc32c(utf8Encode(version))).slice(-4)}`;
}

function restoreJob(restore: NamespaceRestore, names: readonly string[]): JobView {
  const { backup, workers, missing } = restore;
  const isShared = workers > 1;
  const waits = isShared && missing.length > 0 ? `, waiting for ${awaitedText(restore)}` : '';
  return measured({
    job: restoreId(restore),
    kind: 'restore',
    state: missing.length === 0 ? 'done' : 'unfinished',
    step: isByNode(restore) && missing.length > 0 ? stepByNode(restore).step : '',
    done: isShared ? workers - missing.length : 0,
    total: isShared ? workers : 0,
    unit: 'share',
    about: `${namesText(names, { separator: ', ' })} from backup ${backup}${waits}`,
    node: '',
    problem: '',
  });
}

/** Adds what the unfinished workers have told the nodes. The step is that of the slowest. */
function withWorkers(
  view: JobView,
  { workers, missing }: NamespaceRestore,
  nodes: readonly NodeView[],
): JobView {
  const latest = new Map<number, ReportedWorker>();
  for (const { report } of nodes)
    for (const one of report?.jobs?.workers ?? [])
      if (one.job === view.job && one.ageMs < (latest.get(one.worker)?.ageMs ?? Infinity))
        latest.set(one.worker, one);
  const heard = missing.flatMap((worker) => latest.get(worker) ?? []);
  if (heard.length === 0) return view;
  const silent = heard.filter(({ ageMs }) => ageMs > SILENT_MS + progressIntervalMs(workers));
  const who = workers === 1 ? 'its command' : workersText(silent.map(({ worker }) => worker));
  const isSteady = silent.length === 0 && heard.length === missing.length;
  const { step, leftMs } = heard.reduce((a, b) => (b.share < a.share ? b : a));
  const joined = {
    ...view,
    step: silent.length === heard.length ? '' : step,
    share: heard.reduce((sum, { share }) => sum + share, workers - missing.length) / workers,
    movedBytes: latest.values().reduce((sum, { movedBytes }) => sum + movedBytes, 0),
    problem: silent.length === 0 ? '' : `${who} stopped reporting: run the restore again`,
  };
  const paced = withTimeLeft(joined, isSteady ? leftMs : undefined);
  // The check at the end moves no data.
  return step === 'writing' ? paced : { ...paced, bytesPerSecond: undefined };
}
