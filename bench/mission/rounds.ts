import type { HistogramSnapshot } from '../../src/stdx/histogram.js';
import { coreWaitSeconds, cpuSeconds, stealMeter } from '../usage.js';
import { Figures } from './figures.js';
import { OpenLoop } from './open-loop.js';

/** A store under test. Operation `n` chooses its key from `n`, and rejects if it fails. */
export interface Target {
  readonly pids: readonly number[];
  write(n: number): Promise<unknown>;
  read(n: number): Promise<unknown>;
}

/** Writes and reads per second, and for how long. */
export interface Load {
  readonly writes: number;
  readonly reads: number;
  readonly durationMs: number;
}

interface Latencies extends HistogramSnapshot {
  readonly failed: number;
  readonly stalls: number;
  readonly longestStallMs: number;
}

/** Each figure is in seconds per second. The waits are those of main threads for a core. */
interface Usage {
  readonly nodeCores: number;
  readonly clientCores: number;
  readonly nodeWait: number;
  readonly clientWait: number;
  readonly steal: number;
}

/** The result of one or more rounds, as plain data that can pass between processes. */
export interface Summary extends Usage {
  readonly write: Latencies;
  readonly read: Latencies;
  /** Whether operations started far behind schedule. */
  readonly behind: boolean;
}

/** Runs rounds of load on one store. */
export interface Rounds {
  /** Runs a round that does not count towards the total. */
  trial(load: Load): Promise<Summary>;
  measure(load: Load): Promise<Summary>;
  /** Sums up the measured rounds. */
  total(): Promise<Summary>;
}

interface Operations {
  readonly figures: Figures;
  readonly failed: number;
  readonly behind: boolean;
}

interface Round extends Usage {
  readonly write: Operations;
  readonly read: Operations;
  readonly durationMs: number;
}

/** A store is overloaded when operations start this far behind schedule. */
const BEHIND_MS = 1_000;
/** A prime, so that successive operations use keys that are far apart. */
const KEY_STRIDE = 7_919;

/** Runs rounds with this process as the client. */
export function roundsOn(target: Target): Rounds {
  const measured: Round[] = [];
  let issued = 0;
  const run = async ({ writes, reads, durationMs }: Load): Promise<Round> => {
    const usage = usageMeter(target.pids);
    const [write, read] = await Promise.all([
      issue(() => target.write(KEY_STRIDE * issued++), writes, durationMs),
      issue(() => target.read(KEY_STRIDE * issued++), reads, durationMs),
    ]);
    return { write, read, durationMs, ...usage() };
  };
  return {
    trial: async (load) => summaryOf([await run(load)]),
    measure: async (load) => {
      const round = await run(load);
      measured.push(round);
      return summaryOf([round]);
    },
    total: () => Promise.resolve(summaryOf(measured)),
  };
}

/** Starts operations on schedule, and waits until all have ended. Failures count as latencies too. */
async function issue(
  operate: () => Promise<unknown>,
  perSecond: number,
  durationMs: number,
): Promise<Operations> {
  if (perSecond === 0) return { figures: new Figures(), failed: 0, behind: false };
  let failed = 0;
  const loop = new OpenLoop({
    endMs: performance.now() + durationMs,
    operation: (done) => {
      operate().then(done, () => {
        failed += 1;
        done();
      });
    },
  });
  loop.setRate(perSecond);
  const stretch = loop.begin();
  const running = loop.run();
  await new Promise((resolve) => setTimeout(resolve, durationMs));
  const behind = loop.lagMs() > BEHIND_MS;
  loop.giveUp();
  loop.stop();
  await running;
  loop.begin();
  await stretch.closed?.promise;
  return { figures: stretch.figures, failed, behind };
}

/** Returns a function that reports the usage since this call. */
function usageMeter(pids: readonly number[]): () => Usage {
  const since = (read: (pids: readonly number[]) => number, of: readonly number[]) => {
    const [before, beganMs] = [read(of), performance.now()];
    return (): number => (1_000 * (read(of) - before)) / (performance.now() - beganMs);
  };
  const own = [process.pid];
  const [nodeCores, clientCores] = [since(cpuSeconds, pids), since(cpuSeconds, own)];
  const [nodeWait, clientWait] = [since(coreWaitSeconds, pids), since(coreWaitSeconds, own)];
  const steal = stealMeter();
  return () => ({
    nodeCores: nodeCores(),
    clientCores: clientCores(),
    nodeWait: nodeWait(),
    clientWait: clientWait(),
    steal: steal(),
  });
}

function summaryOf(rounds: readonly Round[]): Summary {
  const totalMs = rounds.reduce((sum, round) => sum + round.durationMs, 0);
  const mean = (name: keyof Usage): number =>
    rounds.reduce((sum, round) => sum + round[name] * round.durationMs, 0) / totalMs;
  return {
    write: latenciesOf(rounds.map((round) => round.write)),
    read: latenciesOf(rounds.map((round) => round.read)),
    behind: rounds.some(({ write, read }) => write.behind || read.behind),
    nodeCores: mean('nodeCores'),
    clientCores: mean('clientCores'),
    nodeWait: mean('nodeWait'),
    clientWait: mean('clientWait'),
    steal: mean('steal'),
  };
}

function latenciesOf(rounds: readonly Operations[]): Latencies {
  const all = new Figures();
  for (const { figures } of rounds) all.merge(figures);
  const failed = rounds.reduce((sum, round) => sum + round.failed, 0);
  const { stalls, longestStallMs } = all;
  return { failed, stalls, longestStallMs, ...all.latencies.snapshot() };
}
