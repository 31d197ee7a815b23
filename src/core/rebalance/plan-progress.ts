import type { PlanProgress, PlanReport } from './plan-views.js';
import type { PlanView } from './topology-views.js';

/** Returns a plan's progress. Until a node has measured it, the reports are added up instead. */
export function planProgress(
  { id, progress }: Pick<PlanView, 'id' | 'progress'>,
  reports: readonly (PlanReport | undefined)[],
): Omit<PlanProgress, 'share'> & { readonly share: number | undefined } {
  if (progress !== undefined) return progress;
  const ofPlan = reports.flatMap((report) => (report?.plan === id ? [report] : []));
  const stepEpoch = Math.max(...ofPlan.map((report) => report.stepEpoch));
  const ofStep = ofPlan.filter((report) => report.stepEpoch === stepEpoch);
  const sum = (of: (report: PlanReport) => number): number =>
    ofStep.reduce((total, report) => total + of(report), 0);
  const ranges = sum((report) => report.ranges);
  return {
    share: ranges === 0 ? undefined : sum((report) => report.rangesDone) / ranges,
    movedBytes: sum((report) => report.movedBytes),
    totalBytes: 0,
  };
}
