import type { RepairJobState, RepairJobView } from '../../../src/core/repair/repair-views.js';

/** A repair job with no ranges. */
export function repairJob(id: string, state: RepairJobState): RepairJobView {
  return {
    ...{ id, state, node: 'n1', scope: 'every range', startedAtMs: 0, tookMs: 0, restarts: 0 },
    ...{ resumedAtMs: undefined, ranges: 0, done: 0, repaired: 0, partial: 0, failed: 0 },
    ...{ differing: 0, sent: 0, sentBytes: 0, dropped: 0, step: '', at: '', idleMs: 0 },
    ...{ problem: '', bytesPerSecond: 0, slowedBy: '', away: [] },
  };
}
