import { closedLoop as runLoop } from '../../src/cli/bench/loops.js';
import { Tally } from '../../src/cli/bench/tally.js';
import { SystemClock } from '../../src/host/system-clock.js';
import { cpuSeconds } from './usage.js';

export const clock = new SystemClock();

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

/** Runs a closed loop with `inFlight` workers, and measures its rate and CPU time. */
export async function closedLoop(
  { pids, inFlight, durationMs }: Loop,
  operate: (n: number, worker: number) => Promise<unknown>,
): Promise<Round> {
  const tally = new Tally();
  const nodesBefore = cpuSeconds(pids);
  const ownBefore = process.cpuUsage();
  const startMs = performance.now();
  const loop = { clock, inFlight, durationMs, tally: () => tally };
  await runLoop(loop, (_, worker) => operate(next++, worker));
  const seconds = (performance.now() - startMs) / 1_000;
  const own = process.cpuUsage(ownBefore);
  return {
    nodesCpuUs: ((cpuSeconds(pids) - nodesBefore) * 1e6) / tally.succeeded,
    clientCpuUs: (own.user + own.system) / tally.succeeded,
    perSecond: tally.succeeded / seconds,
    p50Ms: tally.all().percentile(50),
    p99Ms: tally.all().percentile(99),
    failed: tally.failed,
  };
}
