import type { NodeView } from '../views/node-views.js';

/** The least recently repaired range in the cluster. */
export interface OldestRepair {
  /** Name of an owner that reports it. */
  readonly node: string;
  readonly ageMs: number;
  readonly cycleMs: number;
}

/**
 * Cycles after which a repair is overdue: one for the schedule, plus a half to allow for
 * unavailable nodes.
 */
const LATE_CYCLES = 1.5;

/**
 * Returns the oldest repair among the nodes that reported, or undefined if there is nothing to
 * repair.
 */
export function oldestRepair(nodes: readonly NodeView[]): OldestRepair | undefined {
  let oldest: OldestRepair | undefined;
  for (const { name, report } of nodes) {
    const ageMs = report?.repairOldestAgeMs;
    if (report === undefined || ageMs === undefined) continue;
    if (oldest === undefined || ageMs > oldest.ageMs)
      oldest = { node: name, ageMs, cycleMs: report.repairCycleMs };
  }
  return oldest;
}

/** Whether a range should have been repaired by now. */
export function isLate({ ageMs, cycleMs }: Pick<OldestRepair, 'ageMs' | 'cycleMs'>): boolean {
  return cycleMs > 0 && ageMs > cycleMs * LATE_CYCLES;
}
