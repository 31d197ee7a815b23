import { parseArgs } from 'node:util';
import { medianOf } from '../src/stdx/median.js';
import { closedLoop, type Round } from './closed-loop.js';
import { DataSet } from './data-set.js';
import { numberOf } from './flags.js';
import { startRealCluster, type RealCluster } from './real-cluster.js';
import { printReport } from './report.js';

/** The share of the plain rate that a secure cluster should reach. */
const GOAL = 0.8;
const IN_FLIGHT = 64;

const { values } = parseArgs({
  options: {
    json: { type: 'boolean', default: false },
    keys: { type: 'string', default: '2000' },
    rounds: { type: 'string', default: '5' },
    'round-ms': { type: 'string', default: '1400' },
  },
});
const keys = numberOf('--keys', values.keys);
const rounds = numberOf('--rounds', values.rounds);
const durationMs = numberOf('--round-ms', values['round-ms']);

const sideOf = (cluster: RealCluster) => ({ cluster, client: cluster.client() });
const sides = {
  off: sideOf(await startRealCluster(3)),
  tls: sideOf(await startRealCluster(3, undefined, { secure: true })),
};

/** The clusters take turns to go first, so that a drift in the machine's speed favours neither. */
async function compare(operation: 'get' | 'put', data: DataSet): Promise<object> {
  const results = { off: [] as Round[], tls: [] as Round[] };
  // Round 0 warms up.
  for (let round = 0; round <= rounds; round++) {
    for (const name of round % 2 === 0 ? (['off', 'tls'] as const) : (['tls', 'off'] as const)) {
      const { cluster, client } = sides[name];
      const result = await closedLoop(
        { pids: cluster.pids, inFlight: IN_FLIGHT, durationMs },
        (n) => {
          const key = data.key(n * 7_919);
          return operation === 'get' ? client.get(key) : client.put(key, data.value(n));
        },
      );
      if (round > 0) results[name].push(result);
    }
  }
  return rowOf(results.off, results.tls);
}

function rowOf(off: readonly Round[], tls: readonly Round[]): object {
  const middle = (all: readonly number[], digits: number): number =>
    Number(medianOf(all).toFixed(digits));
  const ratios = tls.map(({ perSecond }, i) => perSecond / off[i]!.perSecond);
  const failed = [...off, ...tls].reduce((sum, round) => sum + round.failed, 0);
  return {
    offPerSecond: middle(
      off.map(({ perSecond }) => perSecond),
      0,
    ),
    tlsPerSecond: middle(
      tls.map(({ perSecond }) => perSecond),
      0,
    ),
    ratio: middle(ratios, 2),
    range: `${Math.min(...ratios).toFixed(2)}-${Math.max(...ratios).toFixed(2)}`,
    offP99Ms: middle(
      off.map(({ p99Ms }) => p99Ms),
      1,
    ),
    tlsP99Ms: middle(
      tls.map(({ p99Ms }) => p99Ms),
      1,
    ),
    failed,
    goal: medianOf(ratios) >= GOAL && failed === 0 ? 'met' : 'missed',
  };
}

try {
  const rows = [];
  for (const valueBytes of [1_024, 10_240]) {
    const data = new DataSet('user', keys, valueBytes);
    for (const { client } of Object.values(sides)) await data.load(client);
    for (const operation of ['get', 'put'] as const)
      rows.push({ operation, valueBytes, ...(await compare(operation, data)) });
  }
  printReport(
    `TLS required beside off: quorum, 3 nodes, ${IN_FLIGHT} in flight; goal ${GOAL}`,
    rows,
    values,
  );
} finally {
  for (const { client, cluster } of Object.values(sides)) {
    client.close();
    await cluster.stop();
  }
}
