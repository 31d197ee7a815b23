import { closedLoop } from '../../src/cli/bench/loops.js';
import { Tally } from '../../src/cli/bench/tally.js';
import '../release/exit-on-signal.js';
import { clock } from '../support/closed-loop.js';
import { printReport } from '../support/report.js';
import { rounded, trendRow } from '../support/trends.js';
import { optionsOf } from './churn/options.js';
import { runLoad } from './churn/run-load.js';
import { SessionCluster } from './churn/session-cluster.js';
import { problemsOf, purgeLimitMs, trendsOf, type Outcome } from './churn/verdict.js';

/**
 * Writes ever new keys with a TTL, and checks that they leave nothing behind.
 * docs/internals/benchmarking.md describes the load and the rules.
 *
 *     npm run bench -- churn [--mode lww|serial] [--rate 1000] [--minutes 60] [--control-minutes 60]
 *       [--ttl 1m] [--hint-window 2m] [--size 300B] [--nodes 3] [--build DIR] [--json]
 */
const options = optionsOf(process.argv.slice(2));
const MONTH_MS = 30 * 86_400_000;
const HIGHEST = { warmUpMs: 10_000, durationMs: 30_000, inFlight: 256 };

function print(line: string): void {
  process.stderr.write(`${new Date().toISOString().slice(11, 19)} ${line}\n`);
}

async function onFreshCluster<T>(work: (cluster: SessionCluster) => Promise<T>): Promise<T> {
  const cluster = await SessionCluster.start(options);
  const result = await work(cluster);
  await cluster.stop();
  return result;
}

async function highestRate(cluster: SessionCluster): Promise<number> {
  const rateIn = async (durationMs: number): Promise<number> => {
    const tally = new Tally();
    const loop = { clock, durationMs, inFlight: HIGHEST.inFlight, tally: () => tally };
    await closedLoop(loop, (n) => cluster.put(n, MONTH_MS));
    return (1000 * tally.succeeded) / durationMs;
  };
  await rateIn(HIGHEST.warmUpMs);
  const rate = await rateIn(HIGHEST.durationMs);
  print(`the highest rate is ${Math.round(rate)} puts a second`);
  return rate;
}

const perSecond = options.rate ?? Math.ceil((await onFreshCluster(highestRate)) / 2);

function measure(name: string, ttlMs: number, durationMs: number): Promise<Outcome> {
  const load = { perSecond, ttlMs, durationMs, print: (line: string) => print(`${name} ${line}`) };
  return onFreshCluster((cluster) => runLoad(cluster, load));
}

const { controlMs, hintWindowMs } = options;
const control = controlMs > 0 ? await measure('control', MONTH_MS, controlMs) : undefined;
const run = await measure('churn', options.ttlMs, options.durationMs);
const problems = problemsOf(run, control, hintWindowMs);

printReport('the second half of the run', trendsOf(run.samples).map(trendRow), options);
const compared = (['p99Ms', 'cpuMicros', 'writtenBytes'] as const).map((figure) => ({
  figure,
  churn: rounded(run[figure]),
  ...(control && {
    control: rounded(control[figure]),
    times: (run[figure] / control[figure]).toFixed(2),
  }),
}));
printReport('for a key on a node, beside a TTL of a month', compared, options);
const purges = {
  purgedKeys: run.purgedKeys,
  medianSeconds: Math.round(run.medianPurgeMs / 1000),
  longestSeconds: Math.round(run.longestPurgeMs / 1000),
  limitSeconds: purgeLimitMs(hintWindowMs) / 1000,
};
printReport('from the expiry of a watched key to its purge', [purges], options);
const { puts, failedCalls, slowedSamples } = run;
const verdict = problems.length === 0 ? 'passed' : 'failed';
printReport('result', [{ perSecond, puts, failedCalls, slowedSamples, verdict }], options);
for (const problem of problems) print(problem);
process.exit(problems.length === 0 ? 0 : 1);
