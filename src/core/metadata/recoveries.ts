import type { ClusterMetadata, LogRecovery } from './cluster-metadata.js';

/** A summary of a node's log: its epoch and its recoveries, oldest first. */
export interface LogHistory {
  readonly epoch: number;
  readonly recoveries: readonly LogRecovery[];
  /**
   * The id of the entry at `epoch`. A node that has another entry at that epoch learns from it that
   * the logs have forked, even without a recovery.
   */
  readonly entryId?: string | undefined;
}

export function historyOf({ epoch, recoveries = [] }: ClusterMetadata): LogHistory {
  return { epoch, recoveries };
}

/**
 * Whether two logs of one cluster have diverged. They have if one lacks a recovery of the other but
 * has reached that recovery's epoch, because it then decided a different entry. A log that has not
 * reached the epoch only needs to catch up.
 */
export function areForked(a: LogHistory, b: LogHistory): boolean {
  return lacks(a, b) || lacks(b, a);
}

/**
 * Whether `one` has reached the epoch of a recovery of `other` without having that recovery. Only
 * those after the last shared one count: logs that share a recovery share all earlier ones, even if
 * one log no longer lists them.
 */
function lacks(one: LogHistory, other: LogHistory): boolean {
  const shared = other.recoveries.findLastIndex(({ id }) =>
    one.recoveries.some((known) => known.id === id),
  );
  const missed = other.recoveries[shared + 1];
  return missed !== undefined && one.epoch >= missed.epoch;
}
