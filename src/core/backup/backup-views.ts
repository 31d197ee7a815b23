import { formatElapsed } from '../../stdx/figures.js';
import type { BackupSpec } from './backup-spec.js';
import type { BackupSchedule, LastBackup } from './schedule.js';

export type BackupCall =
  | { readonly action: 'create'; readonly order: BackupSpec; readonly withOtherData?: boolean }
  /** Without an id, these apply to the latest backup that the receiving node drove. */
  | { readonly action: 'status' | 'cancel'; readonly id?: string | undefined }
  | {
      readonly action: 'schedule';
      readonly schedule: BackupSchedule;
      readonly withOtherData?: boolean;
    }
  | { readonly action: 'unschedule' };

/** What a node knows of the schedule that was set last, even if that is off now. */
export interface LatestSchedule {
  /** Undefined if there has never been one. */
  readonly schedule?: BackupSchedule | undefined;
}

export interface BackupResult {
  /** Undefined if the node's metadata log does not reach back far enough to tell. */
  readonly latest?: LatestSchedule | undefined;
  readonly job?: BackupJobView | undefined;
  /** The backup in which the node has an unfinished part, and the node that last drove it. */
  readonly running?: { readonly id: string; readonly driver: string } | undefined;
  readonly scheduled?: ScheduleView | undefined;
}

/** The bytes that a node has put into the backup's directories so far. */
export interface PartProgress {
  readonly linkedBytes: number;
  readonly copiedBytes: number;
  /** An earlier backup already holds these. */
  readonly reusedBytes: number;
}

export interface BackupPartView extends PartProgress {
  readonly node: string;
  readonly segments: number;
  readonly bytes: number;
}

export const BACKUP_STATES = ['running', 'done', 'failed', 'cancelled'] as const;

/** One backup, as the node that drives it sees it. */
export interface BackupJobView {
  readonly id: string;
  readonly driver: string;
  readonly state: (typeof BACKUP_STATES)[number];
  readonly order: BackupSpec;
  readonly upToMs: number;
  readonly tookMs: number;
  readonly parts: readonly BackupPartView[];
  readonly absent: readonly { readonly node: string; readonly reason: string }[];
  /** The nodes of a running backup that do not respond. They continue when they are back. */
  readonly waitingFor: readonly string[];
  readonly error?: { readonly code: string; readonly message: string } | undefined;
}

/** The backup schedule and how its runs went. */
export interface ScheduleView {
  readonly schedule: BackupSchedule;
  readonly nextAtMs: number;
  readonly overdue: boolean;
  /** The node that drives a scheduled backup now. */
  readonly runningOn?: string | undefined;
  readonly last?: LastBackup | undefined;
  /** Why the latest attempt failed. */
  readonly problem?: string | undefined;
}

/** Summarises the schedule's state: `last 3h ago, next in 21h`. */
export function scheduleStateText(view: ScheduleView, nowMs: number): string {
  const { last, runningOn, nextAtMs, problem, overdue } = view;
  const past =
    last === undefined ? 'none yet' : `last ${formatElapsed(Math.max(0, nowMs - last.upToMs))} ago`;
  const when = nextAtMs > nowMs ? `in ${formatElapsed(nextAtMs - nowMs)}` : 'due now';
  const next =
    runningOn === undefined
      ? `${problem === undefined ? 'next' : 'retry'} ${when}`
      : `running on ${runningOn}`;
  return `${overdue ? 'overdue, ' : ''}${past}, ${next}`;
}

/**
 * Returns whichever report of a part shows more progress. A node counts its files again after a
 * restart, and the progress shown must not fall meanwhile.
 */
export function furtherPart<P extends PartProgress>(before: P | undefined, now: P): P {
  const doneOf = (part: P): number => part.linkedBytes + part.copiedBytes + part.reusedBytes;
  return before !== undefined && doneOf(before) > doneOf(now) ? before : now;
}

/** Returns the bytes that a node has still to link or copy. */
export function bytesLeft(part: BackupPartView, { to }: BackupSpec): number {
  const { bytes, linkedBytes, copiedBytes, reusedBytes } = part;
  return Math.max(0, bytes * (to === undefined ? 1 : 2) - linkedBytes - copiedBytes - reusedBytes);
}
