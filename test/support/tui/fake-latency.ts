import type { LatencyView } from '../../../src/core/latency/latency-views.js';
import { LatencyFigures } from '../../../src/generated/kv/v1/latency.js';

const WELL = {
  ...LatencyFigures.decode(new Uint8Array()),
  ...{ readP99Ms: 2.1, writeP99Ms: 4.4, syncP99Ms: 1.2, cacheHitShare: 0.81 },
  ...{ cpuShare: 0.45, clientShare: 0.31, gcShare: 0.04, cpuWaitShare: 0.05 },
  ...{ backgroundShare: 0.24, background: [{ kind: 'backup', share: 0.24 }] },
  ...{ longestStallMs: 9, longestStallCause: 'full collection' },
  peers: [{ node: 'n4', replies: 100, meanMs: 1.4, fastestMs: 1 }],
};
const PAUSED = {
  ...WELL,
  writeP99Ms: 980,
  pausedShare: 0.5,
  longestStallMs: 1_000,
  longestStallCause: 'paused',
};

/** The last node is paused half the time, n2 is down, and n3 is too old. */
export function fakeLatency(count: number): LatencyView {
  const slow = `n${count}`;
  const uncounted = [
    { node: 'n2', cause: 'down' },
    { node: 'n3', cause: 'unreachable' },
  ];
  const message = `writes are slow because the process of ${slow} is paused 50% of the time, for up to 1.0s`;
  return {
    ...{ viewedFrom: 'n1', atMs: 0, sinceMs: 10_000, targetMs: 10, readP99Ms: 2.1, writeP99Ms: 48 },
    findings: [
      { cause: 'paused', nodes: [slow], message, hints: [`kv node show ${slow}`], ongoing: true },
    ],
    nodes: Array.from({ length: count }, (_, at) => `n${at + 1}`).map((node) =>
      uncounted.some((one) => one.node === node)
        ? { node }
        : { node, figures: node === slow ? PAUSED : WELL },
    ),
    uncounted,
  };
}
