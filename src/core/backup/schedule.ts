import { backoffMs } from '../../stdx/backoff.js';
import { formatDuration } from '../../stdx/duration.js';
import { badUsage, KvError } from '../errors.js';
import { BACKUP_LIMITS, checkBackupSpec, type BackupSpec } from './backup-spec.js';

const RETRY = { baseMs: 60_000, maxMs: 3_600_000 };
const MIN_GRACE_MS = 120_000;
/** A backup's logs are sealed after its time, and the history that follows it begins only then. */
export const HISTORY_SLACK_MS = 60_000;

export interface BackupSchedule {
  readonly order: BackupSpec;
  /** Backups are due at `offsetMs` plus the multiples of `everyMs`, in Unix time. */
  readonly everyMs: number;
  readonly offsetMs: number;
  /** The number of scheduled backups to keep. */
  readonly keep: number;
  /** Every moment of this time before the latest backup can be restored. It may keep more backups. */
  readonly historyMs?: number | undefined;
}

/** The backup schedule and its runs, as the metadata holds them. */
export interface ScheduleState {
  readonly schedule: BackupSchedule;
  /** Stays in the past until a backup succeeds. */
  readonly dueMs: number;
  readonly running?: { readonly id: string; readonly nodeId: string } | undefined;
  readonly last?: LastBackup | undefined;
  /** The latest of the failures since the last success. */
  readonly failure?:
    | { readonly atMs: number; readonly count: number; readonly problem: string }
    | undefined;
  /** The newest `keep` backups that finished on all their nodes, oldest first. */
  readonly kept: readonly string[];
}

export interface LastBackup {
  readonly id: string;
  readonly upToMs: number;
  readonly bytes: number;
}

export type BackupChange =
  /** Without a schedule, turns scheduled backups off. */
  | {
      readonly kind: 'schedule-backups';
      readonly schedule: BackupSchedule | undefined;
      readonly dueMs: number;
    }
  /** Claims the due run for one node. */
  | { readonly kind: 'begin-backup'; readonly id: string; readonly nodeId: string }
  | { readonly kind: 'finish-backup'; readonly last: LastBackup; readonly dueMs: number }
  | {
      readonly kind: 'fail-backup';
      readonly id: string;
      readonly atMs: number;
      readonly problem: string;
    };

/** Returns the state after a change. @throws KvError if the change does not fit the state */
export function changeSchedule(
  state: ScheduleState | undefined,
  change: BackupChange,
): ScheduleState | undefined {
  if (change.kind === 'schedule-backups') {
    const { schedule, dueMs } = change;
    if (schedule === undefined) return undefined;
    checkSchedule(schedule);
    // A run under the old schedule says nothing about the new directories, so it loses its claim.
    return { schedule, dueMs, last: state?.last, kept: state?.kept ?? [] };
  }
  if (state === undefined) throw new KvError('KV_EPOCH_CHANGED', 'no backups are scheduled');
  const { running, failure, ...idle } = state;
  if (change.kind === 'begin-backup') {
    if (running !== undefined)
      throw new KvError('KV_EPOCH_CHANGED', `backup ${running.id} is running`);
    return { ...state, running: { id: change.id, nodeId: change.nodeId } };
  }
  const { id } = change.kind === 'finish-backup' ? change.last : change;
  if (running?.id !== id) throw new KvError('KV_EPOCH_CHANGED', `backup ${id} is not running`);
  if (change.kind === 'fail-backup') {
    const { atMs, problem } = change;
    return { ...idle, failure: { atMs, problem, count: (failure?.count ?? 0) + 1 } };
  }
  const kept = [...state.kept, id].slice(-state.schedule.keep);
  return { ...idle, dueMs: change.dueMs, last: change.last, kept };
}

/** @throws KvError KV_USAGE */
export function checkSchedule(schedule: BackupSchedule): void {
  const { order, everyMs, offsetMs, keep, historyMs } = schedule;
  checkBackupSpec(order);
  const { min, max } = BACKUP_LIMITS.everyMs;
  if (!Number.isInteger(everyMs) || everyMs < min || everyMs > max)
    throw badUsage(`--every must be ${formatDuration(min)} to ${formatDuration(max)}`);
  if (offsetMs >= everyMs) throw badUsage('the offset must be shorter than the interval');
  if (keep < 1 || keep > BACKUP_LIMITS.keep.max)
    throw badUsage(`--keep must be 1 to ${BACKUP_LIMITS.keep.max}`);
  if (historyMs !== undefined && !(Number.isSafeInteger(historyMs) && historyMs >= min))
    throw badUsage(`--history must be at least ${formatDuration(min)}`);
  if ((historyMs ?? 0) > BACKUP_LIMITS.keep.max * everyMs)
    throw badUsage(
      `--history may span at most ${BACKUP_LIMITS.keep.max} backups: shorten it, or use a longer --every`,
    );
}

/** Returns about how many backups retention keeps. A history begins after its oldest backup. */
export function backupsKept({ keep, everyMs, historyMs }: BackupSchedule): number {
  if (historyMs === undefined) return keep;
  return Math.max(keep, Math.ceil((historyMs + HISTORY_SLACK_MS) / everyMs) + 1);
}

/** Returns the first scheduled time after `nowMs`. Missed runs are not made up. */
export function dueAfter({ everyMs, offsetMs }: BackupSchedule, nowMs: number): number {
  return (Math.floor((nowMs - offsetMs) / everyMs) + 1) * everyMs + offsetMs;
}

/**
 * Returns when a new schedule's first backup is due. A change of its times, rate or retention starts
 * no extra backup, because that would push an older one out. A history begins with a backup.
 */
export function firstDueMs(
  state: ScheduleState | undefined,
  schedule: BackupSchedule,
  nowMs: number,
): number {
  const targetOf = ({ order: { dir, to, namespaces } }: BackupSchedule): string =>
    JSON.stringify([dir, to, namespaces]);
  if (state?.last === undefined || state.dueMs <= nowMs) return nowMs;
  if (state.schedule.historyMs === undefined && schedule.historyMs !== undefined) return nowMs;
  if (targetOf(state.schedule) !== targetOf(schedule)) return nowMs;
  return Math.max(nowMs, dueAfter(schedule, state.last.upToMs));
}

/** Returns when the next attempt starts. The wait doubles with each failure. */
export function nextAttemptMs({ schedule, dueMs, failure }: ScheduleState): number {
  if (failure === undefined) return dueMs;
  return failure.atMs + Math.min(backoffMs(RETRY, failure.count - 1), schedule.everyMs);
}

/** Whether the due backup is still missing after half an interval. */
export function isOverdue({ schedule, dueMs }: ScheduleState, nowMs: number): boolean {
  return nowMs - dueMs > Math.max(schedule.everyMs / 2, MIN_GRACE_MS);
}

function historyText({ historyMs }: BackupSchedule): string {
  return historyMs === undefined ? '' : ` and a history of ${formatDuration(historyMs)}`;
}

/** Describes a change for the event log. */
export function describeBackupChange(
  change: BackupChange,
  nameOf: (nodeId: string) => string,
): string {
  switch (change.kind) {
    case 'schedule-backups':
      return change.schedule === undefined
        ? 'scheduled backups are off'
        : `backups are scheduled every ${formatDuration(change.schedule.everyMs)}, keeping ${change.schedule.keep}${historyText(change.schedule)}`;
    case 'begin-backup':
      return `${nameOf(change.nodeId)} starts the scheduled backup ${change.id}`;
    case 'finish-backup':
      return `the scheduled backup ${change.last.id} is complete`;
    case 'fail-backup':
      return `the scheduled backup ${change.id} failed: ${change.problem}`;
  }
}
