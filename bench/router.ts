import { parseArgs } from 'node:util';
import type { KvClient } from '../src/client/client.js';
import { medianOf } from '../src/stdx/median.js';
import { closedLoop, type Round } from './closed-loop.js';
import { DataSet } from './data-set.js';
import { positiveOf } from './flags.js';
import { startRealCluster } from './real-cluster.js';
import { printReport } from './report.js';

/** The share of the direct rate that clients should reach through a router. */
const GOAL = 0.5;
/** Measured rounds of each side and operation. One more warms up. */
const ROUNDS = 5;
const OPERATIONS = ['get', 'put'] as const;

const { values } = parseArgs({
  options: {
    json: { type: 'boolean', default: false },
    seconds: { type: 'string', default: '30' },
    clients: { type: 'string', default: '16' },
    'in-flight': { type: 'string', default: '64' },
  },
});
const clients = positiveOf('--clients', values.clients);
const inFlight = positiveOf('--in-flight', values['in-flight']);
const durationMs =
  (positiveOf('--seconds', values.seconds) * 1_000) / (2 * OPERATIONS.length * (ROUNDS + 1));

const cluster = await startRealCluster(3);
const router = await cluster.addRouter();
const data = new DataSet('user', 2_000, 1_024);
const sides = {
  direct: Array.from({ length: clients }, () => cluster.client()),
  routed: Array.from({ length: clients }, () => cluster.client(router.endpoint)),
};

function round(side: readonly KvClient[], operation: 'get' | 'put'): Promise<Round> {
  return closedLoop({ pids: [router.pid], inFlight, durationMs }, (n, worker) => {
    const [client, key] = [side[worker % side.length]!, data.key(n * 7_919)];
    return operation === 'get' ? client.get(key) : client.put(key, data.value(n));
  });
}

/** The sides take turns to go first, so that a drift in the machine's speed favours neither. */
async function compare(operation: 'get' | 'put'): Promise<object> {
  const results = { direct: [] as Round[], routed: [] as Round[] };
  for (let i = 0; i <= ROUNDS; i++) {
    for (const name of i % 2 === 0
      ? (['direct', 'routed'] as const)
      : (['routed', 'direct'] as const)) {
      const result = await round(sides[name], operation);
      if (i > 0) results[name].push(result);
    }
  }
  const { direct, routed } = results;
  const middle = (rounds: readonly Round[], figure: keyof Round, digits = 0): number =>
    Number(medianOf(rounds.map((one) => one[figure])).toFixed(digits));
  const ratios = routed.map(({ perSecond }, i) => perSecond / direct[i]!.perSecond);
  const failed = [...direct, ...routed].reduce((sum, one) => sum + one.failed, 0);
  return {
    operation,
    directPerSecond: middle(direct, 'perSecond'),
    routedPerSecond: middle(routed, 'perSecond'),
    ratio: Number(medianOf(ratios).toFixed(2)),
    range: `${Math.min(...ratios).toFixed(2)}-${Math.max(...ratios).toFixed(2)}`,
    directP99Ms: middle(direct, 'p99Ms', 1),
    routedP99Ms: middle(routed, 'p99Ms', 1),
    routerCpuUs: middle(routed, 'nodesCpuUs'),
    failed,
    goal: medianOf(ratios) >= GOAL && failed === 0 ? 'met' : 'missed',
  };
}

try {
  await data.load(sides.direct[0]!);
  const rows = [];
  for (const operation of OPERATIONS) rows.push(await compare(operation));
  const load = `quorum, 1 KiB, 3 nodes, ${clients} clients, ${inFlight} in flight`;
  printReport(`through a router beside direct: ${load}; goal ${GOAL}`, rows, values);
} finally {
  for (const client of [...sides.direct, ...sides.routed]) await client.close();
  await cluster.stop();
}
