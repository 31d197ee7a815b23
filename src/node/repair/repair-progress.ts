import type { RepairGroup } from './repair-groups.js';

/** The repair state of one group. Times use this process's monotonic clock. */
export interface RepairProgress {
  readonly key: string;
  readonly group: RepairGroup;
  /**
   * When this process last found all owners in sync or synchronised them. Initially, when it first
   * saw the group.
   */
  repairedMs: number;
  /** When the group was last repaired among whichever owners were available. */
  doneMs: number;
  /** When this process last started an attempt, whatever the outcome. */
  triedMs: number;
  /** Start time of the last repair among all owners that this process completed; -1 if none. */
  wholeMs: number;
  /** When a repair was last requested; -1 if never. */
  wantedMs: number;
  /** When this process last looked whether a purge is due. */
  purgeCheckedMs: number;
  /** Earliest retry time after a failure. */
  againMs: number;
  /** Consecutive failures. */
  failures: number;
  /** The owners' boot counts at the last repair among all of them; empty if none. */
  boots: string;
}

/** Returns the initial state of a group, which makes it urgent. */
export function freshProgress(key: string, group: RepairGroup, nowMs: number): RepairProgress {
  const fresh = { repairedMs: nowMs, againMs: nowMs, wholeMs: -1, wantedMs: -1, failures: 0 };
  const never = Number.NEGATIVE_INFINITY;
  return {
    key,
    group,
    ...fresh,
    doneMs: never,
    triedMs: never,
    purgeCheckedMs: -Number.MAX_SAFE_INTEGER,
    boots: '',
  };
}

/** Whether a repair was requested that no repair among all owners has served yet. */
export function isRequested({ wantedMs, wholeMs }: RepairProgress): boolean {
  return wantedMs >= 0 && wantedMs >= wholeMs;
}
