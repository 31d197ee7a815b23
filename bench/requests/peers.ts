import { writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import type { Tally } from '../../src/cli/bench/tally.js';
import { asError } from '../../src/stdx/as-error.js';
import { closedLoop, type Round } from '../support/closed-loop.js';
import { DataSet } from '../support/data-set.js';
import { BadOption, isSerialOf, numberOf } from '../support/flags.js';
import { startCassandra } from './peers/cassandra.js';
import { NotInstalled, type Contender, type SerialContender } from './peers/contender.js';
import { startEtcd } from './peers/etcd.js';
import { latencyPlot, RATES, type Point } from './peers/latency-plot.js';
import { untilCompiled } from './peers/until-compiled.js';
import { startValkey } from './peers/valkey.js';
import { pointOf, roundAt } from './rate-curve.js';
import { startRealCluster } from '../support/real-cluster.js';
import { printReport } from '../support/report.js';
import { stealMeter } from '../support/usage.js';

/** Runs kv and other stores one after the other, with the same client loop. Installs nothing. */
const USAGE =
  'npm run bench -- peers [--mode lww|serial] [--only kv,etcd,valkey,cassandra] [--seconds 10] [--warm-up 30] [--keys 20000] [--plot FILE.svg] [--json]';

interface Comparison {
  readonly stores: Readonly<Record<string, () => Promise<Contender | SerialContender>>>;
  /** Value sizes, each with its numbers of operations in flight. */
  readonly cases: readonly (readonly [number, readonly [number, ...number[]]])[];
}

const PLAIN: Comparison = {
  stores: {
    kv: startKv,
    etcd: startEtcd,
    valkey: startValkey,
    cassandra: () => startCassandra(false),
  },
  cases: [
    [1_024, [256, 1]],
    [10_240, [256]],
  ],
};
/** Conditional writes and linearizable reads, which Valkey does not have. */
const SERIAL: Comparison = {
  stores: { kv: startSerialKv, etcd: startEtcd, cassandra: () => startCassandra(true) },
  cases: [[1_024, [64, 1]]],
};
const LOADERS = 64;
const OVERLOADED_MS = 1_000;
const ROUNDS_OF_A_POINT = 5;
/** Many operations in flight make code hot, and a single one leaves a core to the compilers. */
const COMPILING_LOADS = [
  { inFlight: 256, durationMs: 4_000 },
  { inFlight: 1, durationMs: 8_000 },
];

interface Options {
  readonly isSerial: boolean;
  readonly durationMs: number;
  readonly warmUpMs: number;
  readonly keys: number;
}

async function startKv(): Promise<Contender> {
  const cluster = await startRealCluster(3);
  const client = cluster.client();
  return {
    pids: cluster.pids,
    put: (key, value) => client.put(key, value, { level: 'quorum' }),
    get: async (key) => (await client.get(key, { level: 'quorum' })).found,
    stop: async () => {
      await client.close();
      await cluster.stop();
    },
  };
}

async function startSerialKv(): Promise<SerialContender> {
  const cluster = await startRealCluster(3);
  const client = await cluster.serialClient('serial');
  return {
    pids: cluster.pids,
    put: (key, value) => client.put(key, value),
    replace: async (key, value) => {
      await client.transact({
        conditions: [{ kind: 'present', key }],
        writes: [{ kind: 'put', key, value }],
      });
      return true;
    },
    get: async (key) => (await client.get(key)).found,
    stop: async () => {
      await client.close();
      await cluster.stop();
    },
  };
}

async function compile(
  { pids, compilerSeconds }: Contender,
  operations: readonly ((n: number) => Promise<unknown>)[],
): Promise<void> {
  if (compilerSeconds === undefined) return;
  await untilCompiled(async () => {
    const [before, startMs] = [compilerSeconds(), performance.now()];
    for (const operate of operations)
      for (const load of COMPILING_LOADS) await closedLoop({ pids, ...load }, operate);
    const cores = (1_000 * (compilerSeconds() - before)) / (performance.now() - startMs);
    process.stderr.write(`warming up: the compilers took ${cores.toFixed(2)} cores\n`);
    return cores;
  });
}

/** Returns the results by the name of their case. */
async function measure(
  store: Contender | SerialContender,
  { isSerial, durationMs, warmUpMs, keys }: Options,
): Promise<Map<string, Round>> {
  const { pids } = store;
  const rounds = new Map<string, Round>();
  for (const [valueBytes, concurrencies] of (isSerial ? SERIAL : PLAIN).cases) {
    const data = new DataSet('user', keys, valueBytes);
    const put = (n: number): Promise<unknown> => store.put(data.key(n * 7_919), data.value(n));
    const get = async (n: number): Promise<void> => {
      if (!(await store.get(data.key(n * 7_919)))) throw new Error('a key is missing');
    };
    await Promise.all(
      Array.from({ length: LOADERS }, async (_, worker) => {
        for (let n = worker; n < keys; n += LOADERS) await put(n);
      }),
    );
    const replace = async (n: number): Promise<void> => {
      const isDone =
        'replace' in store && (await store.replace(data.key(n * 7_919), data.value(n)));
      if (!isDone) throw new Error('a condition did not hold');
    };
    const operations = isSerial ? { 'conditional put': replace, get } : { put, get };
    await compile(store, Object.values(operations));
    for (const [name, operate] of Object.entries(operations)) {
      await closedLoop({ pids, inFlight: concurrencies[0], durationMs: warmUpMs }, operate);
      for (const inFlight of concurrencies)
        rounds.set(
          `${name} ${valueBytes / 1024} KB, ${inFlight} in flight`,
          await closedLoop({ pids, inFlight, durationMs }, operate),
        );
    }
  }
  return rounds;
}

/** Raises a fixed rate on the values that `measure` wrote last, until the store falls behind. */
async function curveOf(store: Contender, { durationMs, warmUpMs, keys }: Options) {
  const data = new DataSet('user', keys, 10_240);
  let sent = 0;
  const run = (perSecond: number, ms: number): Promise<Tally> =>
    roundAt(perSecond, ms, async (n) => {
      const key = data.key(sent++ * 7_919);
      if (n % 6 === 0) await store.put(key, data.value(n));
      else if (!(await store.get(key))) throw new Error('a key is missing');
    });
  await run(1_000, warmUpMs);
  const points = [];
  for (const perSecond of RATES) {
    const steal = stealMeter();
    const rounds: Tally[] = [];
    while (rounds.length < ROUNDS_OF_A_POINT)
      rounds.push(await run(perSecond, durationMs / ROUNDS_OF_A_POINT));
    const stealPercent = (100 * steal()).toFixed(1);
    const point = { ...pointOf(perSecond, rounds), stealPercent };
    points.push(point);
    if (point.failed > 0 || point.p99Ms > OVERLOADED_MS) break;
  }
  return points;
}

function rowsOf(results: ReadonlyMap<string, ReadonlyMap<string, Round>>): object[] {
  return [...results].flatMap(([store, rounds]) =>
    [...rounds].map(([name, { perSecond, p50Ms, p99Ms, nodesCpuUs, clientCpuUs, failed }]) => {
      const own = results.get('kv')?.get(name);
      return {
        ...{ store, case: name, perSecond: Math.round(perSecond) },
        kvOverThis: own === undefined ? '' : (own.perSecond / perSecond).toFixed(2),
        // A slow client library takes CPU from its servers, which lowers their rate but not this ratio.
        byServerCpu: own === undefined ? '' : (nodesCpuUs / own.nodesCpuUs).toFixed(2),
        ...{ p50Ms: p50Ms.toFixed(2), p99Ms: p99Ms.toFixed(1) },
        ...{ nodesCpuUs: Math.round(nodesCpuUs), clientCpuUs: Math.round(clientCpuUs), failed },
      };
    }),
  );
}

async function main(): Promise<void> {
  const { values: flags } = parseArgs({
    options: {
      mode: { type: 'string', default: 'lww' },
      only: { type: 'string' },
      seconds: { type: 'string', default: '10' },
      'warm-up': { type: 'string', default: '30' },
      keys: { type: 'string', default: '20000' },
      plot: { type: 'string' },
      json: { type: 'boolean', default: false },
    },
  });
  const options = {
    isSerial: isSerialOf(flags.mode),
    durationMs: 1_000 * numberOf('--seconds', flags.seconds),
    warmUpMs: 1_000 * numberOf('--warm-up', flags['warm-up']),
    keys: numberOf('--keys', flags.keys),
  };
  if (options.isSerial && flags.plot !== undefined) throw new BadOption('--plot needs --mode lww');
  const stores = new Map(Object.entries((options.isSerial ? SERIAL : PLAIN).stores));
  const chosen = (flags.only?.split(',') ?? [...stores.keys()]).map((name) => {
    const start = stores.get(name);
    if (start === undefined) throw new BadOption(`unknown store "${name}" for this mode`);
    return { name, start };
  });
  const results = new Map<string, Map<string, Round>>();
  const curves = new Map<string, readonly Point[]>();
  for (const { name, start } of chosen) {
    try {
      const store = await start();
      process.stderr.write(`measuring ${name}\n`);
      try {
        results.set(name, await measure(store, options));
        if (!options.isSerial) curves.set(name, await curveOf(store, options));
      } finally {
        await store.stop();
      }
    } catch (error) {
      const isMissing = error instanceof NotInstalled;
      process.stderr.write(
        `${name} ${isMissing ? 'is skipped' : 'failed'}: ${asError(error).message}\n`,
      );
      if (isMissing) continue;
      // Its servers may still run, and would slow the next store.
      process.exitCode = 1;
      break;
    }
  }
  const title =
    "three nodes and the client on this machine; byServerCpu is kv's operations per second of server CPU, divided by this store's";
  printReport(title, rowsOf(results), flags);
  const points = [...curves].flatMap(([store, all]) => all.map((point) => ({ store, ...point })));
  if (!options.isSerial)
    printReport('10 KB at a fixed rate, one write to five reads; the median round', points, flags);
  if (flags.plot !== undefined) writeFileSync(flags.plot, latencyPlot(curves, RATES));
}

await main().catch((error: unknown) => {
  process.stderr.write(`${asError(error).message}\n${USAGE}\n`);
  process.exitCode = 2;
});
process.exit();
