import { parseArgs } from 'node:util';
import { medianOf } from '../../src/stdx/median.js';
import { closedLoop, type Round } from '../support/closed-loop.js';
import { DataSet } from '../support/data-set.js';
import { positiveOf, sizeOf } from '../support/flags.js';
import { startRealCluster } from '../support/real-cluster.js';
import { printReport } from '../support/report.js';
import { curveInTurns, lastQuickOf, roundAt } from './rate-curve.js';

/**
 * Measures three new nodes for each of `--sizes`: at rising fixed rates, to find the last with a p99
 * below 10 ms, and then as fast as they can go. There are five quorum reads for each write.
 */
const { values: flags } = parseArgs({
  options: {
    sizes: { type: 'string', default: '100,1000,10000' },
    rounds: { type: 'string', default: '5' },
    round: { type: 'string', default: '4' },
    json: { type: 'boolean', default: false },
  },
});
const sizes = flags.sizes.split(',').map((size) => sizeOf('--sizes', size));
const rounds = positiveOf('--rounds', flags.rounds);
const roundMs = 1_000 * positiveOf('--round', flags.round);

const RATES = [250, 500, 750, 1_000, 1_500, 2_000, 3_000, 4_000, 6_000, 8_000, 12_000, 16_000];
/** Above this share of the warm-up's rate, a round would leave a backlog for the next. */
const TRIED_SHARE = 0.4;
const KEYS = 10_000;
const IN_FLIGHT = 256;
const WARM_UP_ROUNDS = 4;

async function measure(valueBytes: number) {
  const cluster = await startRealCluster(3);
  const client = cluster.client();
  const data = new DataSet('user', KEYS, valueBytes);
  let sent = 0;
  const operate = async (n: number): Promise<void> => {
    const key = data.key(sent++ * 7_919);
    if (n % 6 === 0) await client.put(key, data.value(n), { level: 'quorum' });
    else if (!(await client.get(key, { level: 'quorum' })).found)
      throw new Error('a key is missing');
  };
  const saturate = (durationMs: number): Promise<Round> =>
    closedLoop({ pids: cluster.pids, inFlight: IN_FLIGHT, durationMs }, operate);
  try {
    await data.load(client);
    const warm = await saturate(WARM_UP_ROUNDS * roundMs);
    const rates = RATES.filter((rate, at) => at === 0 || rate <= TRIED_SHARE * warm.perSecond);
    // Single operations take other paths through the code than batches.
    await roundAt(medianOf(rates), WARM_UP_ROUNDS * roundMs, operate);
    const curve = await curveInTurns(rates, rounds, (rate) => roundAt(rate, roundMs, operate));
    const full: Round[] = [];
    while (full.length < rounds) full.push(await saturate(roundMs));
    const highest = {
      perSecond: Math.round(medianOf(full.map(({ perSecond }) => perSecond))),
      p50Ms: Number(medianOf(full.map(({ p50Ms }) => p50Ms)).toFixed(1)),
      p99Ms: Number(medianOf(full.map(({ p99Ms }) => p99Ms)).toFixed(1)),
      failed: full.reduce((sum, { failed }) => sum + failed, 0),
    };
    return { curve, highest };
  } finally {
    await client.close();
    await cluster.stop();
  }
}

const [points, rows] = [[] as object[], [] as object[]];
for (const bytes of sizes) {
  const size = bytes % 1000 === 0 ? `${bytes / 1000}KB` : `${bytes}B`;
  const { curve, highest } = await measure(bytes);
  points.push(...curve.map((point) => ({ size, ...point })));
  rows.push({ size, load: 'quick', ...lastQuickOf(curve) }, { size, load: 'highest', ...highest });
}
printReport('the median round at each fixed rate', points, flags);
printReport('operations a second on three nodes', rows, flags);
