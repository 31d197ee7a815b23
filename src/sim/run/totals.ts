import type { Fault } from '../faults/fault.js';
import type { SimReport } from './report.js';

type Summed = Pick<
  SimReport,
  | 'virtualMs'
  | 'events'
  | 'operations'
  | 'faults'
  | 'buggified'
  | 'restarts'
  | 'linearized'
  | 'available'
  | 'excused'
  | 'trafficCounts'
  | 'feed'
  | 'ringChanges'
  | 'forgotten'
  | 'viewBytes'
>;

/** Statistics summed over several runs. */
export interface Totals extends Summed {
  readonly seeds: number;
  /** Seeds with a violation. */
  readonly found: number;
  readonly messages: number;
}

export const NO_TOTALS: Totals = {
  seeds: 0,
  found: 0,
  virtualMs: 0,
  events: 0,
  operations: { total: 0, acknowledged: 0, failed: 0, unknown: 0 },
  faults: {},
  buggified: {},
  restarts: 0,
  messages: 0,
  linearized: { keys: 0, operations: 0, undecided: 0 },
  available: { operations: 0, duringCuts: 0 },
  excused: {},
  trafficCounts: { routerFaults: 0, mergedWrites: 0, cacheHits: 0 },
  ringChanges: {},
  forgotten: { rises: 0, purged: 0, dropped: 0, swept: 0, cleared: 0 },
  viewBytes: { status: 0, dashboard: 0 },
};

/** Adds one run to the totals. */
export function withRun(totals: Totals, report: SimReport): Totals {
  return {
    seeds: totals.seeds + 1,
    found: totals.found + (report.violations.length > 0 ? 1 : 0),
    virtualMs: totals.virtualMs + report.virtualMs,
    events: totals.events + report.events,
    operations: summed(totals.operations, report.operations),
    faults: summed<Partial<Record<Fault['kind'], number>>>(totals.faults, report.faults),
    buggified: summed(totals.buggified, report.buggified),
    restarts: totals.restarts + report.restarts,
    messages: totals.messages + report.traffic.delivered,
    linearized: summed(totals.linearized, report.linearized),
    available: summed({ ...totals.available }, { ...report.available }),
    excused: summed(totals.excused, report.excused),
    trafficCounts: summed({ ...totals.trafficCounts }, { ...report.trafficCounts }),
    ...(report.feed && {
      feed: summed({ ...report.feed }, { changes: 0, gaps: 0, ...totals.feed }),
    }),
    ringChanges: summed(totals.ringChanges, report.ringChanges),
    forgotten: summed({ ...totals.forgotten }, { ...report.forgotten }),
    viewBytes: {
      status: Math.max(totals.viewBytes.status, report.viewBytes.status),
      dashboard: Math.max(totals.viewBytes.dashboard, report.viewBytes.dashboard),
    },
  };
}

/** Sums counters by name. */
function summed<T extends Readonly<Record<string, number | undefined>>>(a: T, b: T): T {
  const sums: Record<string, number> = {};
  for (const counters of [a, b])
    for (const [name, count] of Object.entries(counters))
      sums[name] = (sums[name] ?? 0) + (count ?? 0);
  // The result has the keys of both inputs, so it is a T.
  return sums as unknown as T;
}
