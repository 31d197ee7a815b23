import { Histogram } from '../src/stdx/histogram.js';
import { cpuSeconds } from './usage.js';

export interface Round {
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly failed: number;
  /** CPU time per operation. It depends less on other load than throughput does. */
  readonly nodesCpuUs: number;
  readonly clientCpuUs: number;
}

interface Loop {
  /** The server processes whose CPU time counts. */
  readonly pids: readonly number[];
  readonly inFlight: number;
  readonly durationMs: number;
}

/** Operations are numbered across rounds, so that a short round does not repeat the same keys. */
let next = 0;

/** Runs `inFlight` workers, each starting an operation when its last one has finished. */
export async function closedLoop(
  { pids, inFlight, durationMs }: Loop,
  operate: (n: number, worker: number) => Promise<unknown>,
): Promise<Round> {
  const histogram = new Histogram();
  const nodesBefore = cpuSeconds(pids);
  const ownBefore = process.cpuUsage();
  const startMs = performance.now();
  let failed = 0;
  const work = async (_: unknown, worker: number): Promise<void> => {
    for (let beganMs = startMs; beganMs < startMs + durationMs; beganMs = performance.now()) {
      try {
        await operate(next++, worker);
        histogram.record(performance.now() - beganMs);
      } catch {
        failed += 1;
      }
    }
  };
  await Promise.all(Array.from({ length: inFlight }, work));
  const seconds = (performance.now() - startMs) / 1_000;
  const own = process.cpuUsage(ownBefore);
  return {
    nodesCpuUs: ((cpuSeconds(pids) - nodesBefore) * 1e6) / histogram.count,
    clientCpuUs: (own.user + own.system) / histogram.count,
    perSecond: histogram.count / seconds,
    p50Ms: histogram.percentile(50),
    p99Ms: histogram.percentile(99),
    failed,
  };
}
