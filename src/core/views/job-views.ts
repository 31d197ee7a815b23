import type { RepairJobView } from '../repair/repair-views.js';

export const JOB_KINDS = [
  ...['plan', 'repair', 'flush', 'compact', 'verify'],
  ...['backup', 'restart', 'restore'],
] as const;

/**
 * The jobs by which a node gives back the space of unowned ranges, and of dropped namespaces. Nobody
 * starts them, so they are kept out of the lists that scripts wait on.
 */
export const CLEANUP_KINDS = ['cleanup', 'drop'] as const;

export type CleanupKind = (typeof CLEANUP_KINDS)[number];
type JobKind = (typeof JOB_KINDS)[number] | CleanupKind | 'snapshot';

export function isCleanup(kind: JobKind): kind is CleanupKind {
  return CLEANUP_KINDS.some((one) => one === kind);
}

/**
 * `resumed`: running again after its driver restarted. `interrupted`: stopped before its end.
 * `unfinished`: a restore, whether its commands run or have stopped.
 */
export const JOB_STATES = [
  ...['running', 'resumed', 'paused', 'interrupted', 'unfinished'],
  ...['done', 'failed', 'cancelled'],
] as const;

export const JOB_UNITS = ['range', 'byte', 'part', 'node', 'share'] as const;

/** The progress of any kind of long work. */
export interface JobView {
  /** The id that `kv job` takes. */
  readonly job: string;
  readonly kind: JobKind;
  readonly state: (typeof JOB_STATES)[number];
  /** What the job is doing now, or empty. */
  readonly step: string;
  /** 0..1; undefined if unknown. */
  readonly share?: number | undefined;
  /** Counted in `unit`. The total is 0 while it is unknown. */
  readonly done: number;
  readonly total: number;
  readonly unit: (typeof JOB_UNITS)[number];
  readonly movedBytes?: number | undefined;
  /** The estimated time until the job ends. */
  readonly leftMs?: number | undefined;
  /** How fast `movedBytes` and `share` grow. Present while an active job's rate is known. */
  readonly bytesPerSecond?: number | undefined;
  readonly sharePerSecond?: number | undefined;
  /** A short description, such as `n4 joins` or `every range`. */
  readonly about: string;
  /** The node that drives the job; empty if none does. */
  readonly node: string;
  /** What blocks the job, or why it failed; otherwise empty. */
  readonly problem: string;
}

/** Any job but a cleanup or a snapshot. The library's types name these kinds, so the union must not grow. */
export interface RequestedJob extends JobView {
  readonly kind: (typeof JOB_KINDS)[number];
}

export function isRequested(view: JobView): view is RequestedJob {
  return JOB_KINDS.some((one) => one === view.kind);
}

/** The unfinished jobs that a command drives and the metadata records: restarts and restores. */
export interface RecordedJobs {
  readonly rows: readonly RequestedJob[];
}

/** How far one worker of a restore has come with its share. */
export interface WorkerProgress {
  readonly step: string;
  readonly share: number;
  readonly movedBytes: number;
  readonly leftMs?: number | undefined;
}

/** What a worker of an unfinished restore last told a node. */
export interface ReportedWorker extends WorkerProgress {
  readonly job: string;
  readonly worker: number;
  readonly ageMs: number;
}

/** The progress in a node's report. `rows` are the running jobs that the node drives. */
export interface ReportedJobs {
  readonly rows: readonly RequestedJob[];
  readonly workers: readonly ReportedWorker[];
}

/** The jobs that one node drives or has driven. Only that node knows them. */
export interface NodeJobs {
  readonly repairs: readonly RepairJobView[];
  /** Its latest backup, flush, compaction and verification, and its running cleanups. */
  readonly others: readonly JobView[];
}

/** Whether a job makes progress, or may, without an operator's action. */
export function isActive({ state }: Pick<JobView, 'state'>): boolean {
  return state === 'running' || state === 'resumed' || state === 'unfinished';
}
