import { cursorFor, groupsLeft } from './repair-cursor.js';
import { type RepairGroup, rangesOf } from './repair-groups.js';
import type { RepairJobRecord } from './repair-job-record.js';

const NOTHING = { repaired: 0, partial: 0, failed: 0 } as const;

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
 * unchanged, and otherwise starts over. Failed groups are retried. The share shown as `done` never
 * falls: it stands still until the job has caught up with it.
 */
export function plannedRepair(
  record: RepairJobRecord,
  groups: readonly RepairGroup[],
): RepairJobRecord {
  const cursor = cursorFor(groups, record.cursor);
  const ranges = rangesOf(groups);
  const left = rangesOf(groupsLeft(cursor, groups).map((index) => groups[index]!));
  const reached = Math.ceil((record.counts.done * ranges) / Math.max(1, record.ranges));
  const done = Math.max(ranges - left, reached);
  const counts = { ...(cursor.next === 0 ? NOTHING : record.counts), done, failed: 0 };
  return { ...record, ranges, cursor, counts };
}
