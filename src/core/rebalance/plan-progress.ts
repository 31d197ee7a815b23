import type { PlanReport } from './plan-views.js';

/** Cluster-wide progress in a plan's current step. */
export interface PlanProgress {
  readonly ranges: number;
  readonly rangesDone: number;
  readonly movedBytes: number;
  /** Fraction of ranges done, 0..1. Undefined until a node reports a range count. */
  readonly share: number | undefined;
}

/** Sums the nodes' plan reports, ignoring those from an earlier step. */
export function planProgress(
  plan: number,
  reports: readonly (PlanReport | undefined)[],
): PlanProgress {
  const ofPlan = reports.flatMap((report) => (report?.plan === plan ? [report] : []));
  const stepEpoch = Math.max(...ofPlan.map((report) => report.stepEpoch));
  const ofStep = ofPlan.filter((report) => report.stepEpoch === stepEpoch);
  const sum = (of: (report: PlanReport) => number): number =>
    ofStep.reduce((total, report) => total + of(report), 0);
  const ranges = sum((report) => report.ranges);
  const rangesDone = sum((report) => report.rangesDone);
  const movedBytes = sum((report) => report.movedBytes);
  return { ranges, rangesDone, movedBytes, share: ranges === 0 ? undefined : rangesDone / ranges };
}
