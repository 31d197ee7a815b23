import { parseArgs } from 'node:util';
import { KvClient } from '../../src/client/client.js';
import { GrpcClientTransport } from '../../src/client/grpc/grpc-client-transport.js';
import { systemEnv } from '../../src/client/grpc/system-env.js';
import type { ClientTransport } from '../../src/client/transport.js';
import { Histogram } from '../../src/stdx/histogram.js';
import { medianOf } from '../../src/stdx/median.js';
import { closedLoop, type Round } from '../support/closed-loop.js';
import { DataSet } from '../support/data-set.js';
import { positiveOf, sizeOf } from '../support/flags.js';
import { startRealCluster } from '../support/real-cluster.js';
import { printReport } from '../support/report.js';

/**
 * Compares one key with spread keys, in alternating rounds on three nodes. Each client has its own
 * connections and one operation in flight, so that no client's batching hides the cost.
 */
const { values: flags } = parseArgs({
  options: {
    seconds: { type: 'string', default: '0.75' },
    rounds: { type: 'string', default: '3' },
    clients: { type: 'string', default: '64' },
    'value-size': { type: 'string', default: '10KiB' },
    json: { type: 'boolean', default: false },
  },
});
const durationMs = positiveOf('--seconds', flags.seconds) * 1_000;
const rounds = Math.ceil(positiveOf('--rounds', flags.rounds));
const clientCount = Math.ceil(positiveOf('--clients', flags.clients));
const data = new DataSet('user', 4_000, sizeOf('--value-size', flags['value-size']));

/** The share of writes in each load. */
const LOADS = { reads: 0, writes: 1, mixed: 0.5 };

const cluster = await startRealCluster(3);
const writes = { started: 0, sent: 0 };
const clients = Array.from({ length: clientCount }, countingClient);

/** Creates a client that counts every write that it sends, including repeats. */
function countingClient(): KvClient {
  const env = systemEnv();
  const grpc = new GrpcClientTransport(env);
  const transport: ClientTransport = {
    connect: (endpoint, admits) => {
      const connection = grpc.connect(endpoint, admits);
      const operate = connection.operate.bind(connection);
      connection.operate = (request, remainingMs, done) => {
        if (request.kind === 'put') writes.sent += 1;
        operate(request, remainingMs, done);
      };
      return connection;
    },
  };
  return new KvClient({ ...env, endpoints: cluster.endpoints, transport });
}

function loop(operate: (client: KvClient, n: number) => Promise<unknown>): Promise<Round> {
  const shape = { pids: cluster.pids, inFlight: clientCount, durationMs };
  return closedLoop(shape, (n, worker) => operate(clients[worker]!, n));
}

async function round(writeShare: number, isHot: boolean): Promise<Round & typeof writes> {
  writes.started = writes.sent = 0;
  const figures = await loop((client, n) => {
    const key = data.key(isHot ? 0 : n * 7_919);
    if (Math.random() >= writeShare) return client.get(key);
    writes.started += 1;
    return client.put(key, data.value(n));
  });
  return { ...figures, ...writes };
}

/** Runs the spread and the hot round in turn. The first pair only warms up. */
async function pairsOf<T>(run: (isHot: boolean) => Promise<T>): Promise<{ spread: T; hot: T }[]> {
  const pairs = [];
  for (let i = 0; i <= rounds; i++) pairs.push({ spread: await run(false), hot: await run(true) });
  return pairs.slice(1);
}

async function compare(load: string, writeShare: number): Promise<object> {
  const pairs = await pairsOf((isHot) => round(writeShare, isHot));
  type Pair = (typeof pairs)[number];
  const median = (figure: (pair: Pair) => number): number => medianOf(pairs.map(figure));
  const sum = (figure: (pair: Pair) => number): number =>
    pairs.reduce((total, pair) => total + figure(pair), 0);
  const attempts = sum(({ hot }) => hot.sent) / sum(({ hot }) => hot.started);
  return {
    load,
    spreadPerSecond: Math.round(median(({ spread }) => spread.perSecond)),
    hotPerSecond: Math.round(median(({ hot }) => hot.perSecond)),
    rate: median(({ spread, hot }) => hot.perSecond / spread.perSecond).toFixed(2),
    p99: median(({ spread, hot }) => hot.p99Ms / spread.p99Ms).toFixed(2),
    nodesCpu: median(({ spread, hot }) => hot.nodesCpuUs / spread.nodesCpuUs).toFixed(2),
    attemptsPerWrite: writeShare === 0 ? '' : attempts.toFixed(2),
    failed: sum(({ spread, hot }) => spread.failed + hot.failed),
  };
}

/** Measures the reads of the other keys while one key gets a tenth of all reads. */
async function neighbours(): Promise<object> {
  let failed = 0;
  const pairs = await pairsOf(async (isHot) => {
    const others = new Histogram();
    const figures = await loop(async (client, n) => {
      const isTenth = n % 10 === 0;
      const startMs = performance.now();
      await client.get(data.key(isHot && isTenth ? 0 : n * 7_919));
      if (!isTenth) others.record(performance.now() - startMs);
    });
    failed += figures.failed;
    return others;
  });
  const ratio = (figure: (others: Histogram) => number): string =>
    medianOf(pairs.map(({ spread, hot }) => figure(hot) / figure(spread))).toFixed(2);
  return {
    load: 'neighbours',
    rate: ratio(({ count }) => count),
    p99: ratio((others) => others.percentile(99)),
    failed,
  };
}

try {
  await data.load(clients[0]!);
  const rows = [];
  for (const [load, writeShare] of Object.entries(LOADS))
    rows.push(await compare(load, writeShare));
  rows.push(await neighbours());
  const title = `${clientCount} clients on one key; rate, p99 and CPU per operation are relative to spread keys`;
  printReport(title, rows, flags);
} finally {
  await Promise.all(clients.map((client) => client.close()));
  await cluster.stop();
}
