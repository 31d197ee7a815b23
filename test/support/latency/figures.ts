import type { Failures } from '../../../src/core/latency/failures.js';
import type { LatencyFigures } from '../../../src/core/latency/latency-views.js';

/** Ten seconds of a healthy node that shares two cores with two others. */
export const HEALTHY_FIGURES: LatencyFigures = {
  ...{ spanMs: 10_000, reads: 330, writes: 330, slowOperations: 8, hotOperations: 0 },
  ...{ contendedOperations: 0, largeOperations: 0, largeBytes: 0 },
  ...{ cpuShare: 0.2, clientShare: 0.19, gcShare: 0.01, helperShare: 0.08, cpuWaitShare: 0.15 },
  ...{ throttledShare: 0, stolenShare: 0.005, pausedShare: 0.005, longTurnShare: 0.005 },
  ...{ stalledShare: 0.02, lagMs: 0.4, longestStallMs: 18, longestStallCause: 'no CPU' },
  ...{ backgroundShare: 0.02, background: [{ kind: 'scrub', share: 0.02 }] },
  ...{ syncs: 900, syncMeanMs: 1.5, slowSyncs: 30, slowSyncMs: 8, diskStalled: false },
  ...{ cacheMisses: 600, slowMisses: 6, slowMissMs: 7, peers: [], remoteReplyMs: 0 },
  errors: [],
  indirect: [],
};

const ATTEMPTS = { count: 4_460, perSecond: 892, ageMs: 0, nodes: ['n1'] };

export const FAILURES: Failures = {
  failures: {
    ...ATTEMPTS,
    share: 0.5,
    code: 'KV_UNAVAILABLE',
    codeCount: 4_000,
    replicas: ['n3', 'n2'],
  },
  rejections: { ...ATTEMPTS, share: 0.5, code: 'KV_KEY_INVALID', codeCount: 4_460, replicas: [] },
};
