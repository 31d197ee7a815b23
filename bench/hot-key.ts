import { Histogram } from '../src/stdx/histogram.js';
import { medianOf } from '../src/stdx/median.js';
import { closedLoop } from './closed-loop.js';
import { startRealCluster } from './real-cluster.js';
import { printReport } from './report.js';
import { DataSet } from './steady-load.js';

/** Measures reads of other keys while one key gets a tenth of all reads, in alternating rounds. */
const PAIRS = 7;

const cluster = await startRealCluster(3);
const client = cluster.client();
const data = new DataSet('user', 20_000, 1_024);

/** Returns the latencies of the other nine tenths. */
async function round(isHot: boolean): Promise<Histogram> {
  const others = new Histogram();
  const { failed } = await closedLoop(
    { pids: cluster.pids, inFlight: 64, durationMs: 1_500 },
    async (n) => {
      const isTenth = n % 10 === 0;
      const startMs = performance.now();
      await client.get(data.key(isHot && isTenth ? 0 : n * 7_919));
      if (!isTenth) others.record(performance.now() - startMs);
    },
  );
  if (failed > 0) throw new Error(`${failed} reads failed`);
  return others;
}

try {
  await data.load(client);
  const pairs: (readonly [Histogram, Histogram])[] = [];
  for (let i = -2; i < PAIRS; i++) pairs.push([await round(false), await round(true)]);
  const ratio = (figure: (others: Histogram) => number): string =>
    medianOf(pairs.slice(-PAIRS).map(([even, hot]) => figure(hot) / figure(even))).toFixed(2);
  printReport(
    'reads of the other keys with a hot key, relative to an even load',
    [
      {
        rate: ratio(({ count }) => count),
        p50: ratio((all) => all.percentile(50)),
        p99: ratio((all) => all.percentile(99)),
      },
    ],
    { json: process.argv.includes('--json') },
  );
} finally {
  await client.close();
  await cluster.stop();
}
