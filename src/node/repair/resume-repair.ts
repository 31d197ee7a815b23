import { cursorFor, groupsLeft } from './repair-cursor.js';
import type { RepairGroup } from './repair-groups.js';
import type { RepairJobRecord } from './repair-job-record.js';

const NOTHING = { done: 0, repaired: 0, partial: 0, failed: 0 } as const;

/** Updates a job's record for resuming after a restart. */
export function resumedRepair(record: RepairJobRecord, atMs: number): RepairJobRecord {
  return {
    ...record,
    restarts: record.restarts + 1,
    resumedAtMs: atMs,
    idleRestarts: record.idleRestarts + 1,
  };
}

/**
 * Applies a new plan to a resumed job. The job keeps its progress if the ranges and owners are
 * unchanged, and otherwise starts over. Failed groups are retried.
 */
export function plannedRepair(
  record: RepairJobRecord,
  groups: readonly RepairGroup[],
): RepairJobRecord {
  const cursor = cursorFor(groups, record.cursor);
  const ranges = rangesOf(groups);
  const left = rangesOf(groupsLeft(cursor, groups).map((index) => groups[index]!));
  const counts = { ...record.counts, done: ranges - left, failed: 0 };
  return { ...record, ranges, cursor, counts: cursor.next === 0 ? NOTHING : counts };
}

/** Counts the ring ranges in the groups. */
export function rangesOf(groups: readonly RepairGroup[]): number {
  return groups.reduce((sum, { ranges }) => sum + ranges, 0);
}
