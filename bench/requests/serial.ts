import { parseArgs } from 'node:util';
import { KvClient } from '../../src/client/client.js';
import { GrpcClientTransport } from '../../src/client/grpc/grpc-client-transport.js';
import { systemEnv } from '../../src/client/grpc/system-env.js';
import type { Routing } from '../../src/client/policies/route-policy.js';
import type { Endpoint } from '../../src/client/transport.js';
import { asError } from '../../src/stdx/as-error.js';
import { formatSize } from '../../src/stdx/size.js';
import { closedLoop, type Round } from '../support/closed-loop.js';
import { DataSet } from '../support/data-set.js';
import { numberOf } from '../support/flags.js';
import type { Contender } from './peers/contender.js';
import {
  figuresOf,
  inTurns,
  SERIAL,
  startEtcdIfInstalled,
  withSerialCluster,
} from './serial/comparison.js';
import { printReport } from '../support/report.js';
import { bytesIn } from '../support/usage.js';

/**
 * Measures linearizable puts and gets beside etcd's, ten clients that increment one key, and a
 * burst of transactions from one client. With `--minutes` it only puts to kv, to show the cost of
 * receipts, which expire after ten minutes.
 */
const USAGE =
  'npm run bench -- serial [--seconds 10] [--warm-up 30] [--minutes N] [--keys 20000] [--json]';

const IN_FLIGHT = 64;
const VALUE_BYTES = 1_024;
const CLIENTS = 10;
const BURST = 200;

interface Options {
  readonly durationMs: number;
  readonly warmUpMs: number;
  readonly keys: number;
}

type Rounds = Readonly<Record<'put' | 'get', Round>>;

interface Contention {
  /** Also the key. */
  readonly name: string;
  /** `any` pins each client to its own node, so that the coordinators compete for ballots. */
  readonly routing: Routing;
  readonly increment: (client: KvClient, key: string) => Promise<unknown>;
}

const add: Contention['increment'] = (client, key) => client.add(key, 1);
const readAndWrite: Contention['increment'] = (client, key) =>
  client.transaction(key, async (t) => {
    t.put(key, String(Number((await t.get(key)).text() ?? 0) + 1));
  });

const CONTENTIONS: readonly Contention[] = [
  { name: 'add, one coordinator', routing: 'token', increment: add },
  { name: 'add, three coordinators', routing: 'any', increment: add },
  { name: 'read and write', routing: 'token', increment: readAndWrite },
];

type Store = Omit<Contender, 'stop'>;
type Operate = (store: Store, n: number) => Promise<unknown>;

/** Returns the rounds of each store. */
async function uncontended(stores: readonly Store[], options: Options): Promise<Rounds[]> {
  const data = new DataSet('user', options.keys, VALUE_BYTES);
  const put: Operate = (store, n) => store.put(data.key(n * 7_919), data.value(n));
  const get: Operate = async (store, n) => {
    if (!(await store.get(data.key(n * 7_919)))) throw new Error('a key is missing');
  };
  for (const store of stores)
    await Promise.all(
      Array.from({ length: IN_FLIGHT }, async (_, worker) => {
        for (let n = worker; n < options.keys; n += IN_FLIGHT) await put(store, n);
      }),
    );
  const run = async (operate: Operate): Promise<Round[]> => {
    const cases = stores.map((one) => ({
      pids: one.pids,
      operate: (n: number) => operate(one, n),
    }));
    await inTurns(cases, { inFlight: IN_FLIGHT, durationMs: options.warmUpMs });
    return await inTurns(cases, { inFlight: IN_FLIGHT, durationMs: options.durationMs });
  };
  const puts = await run(put);
  const gets = await run(get);
  return stores.map((_, at) => ({ put: puts[at]!, get: gets[at]! }));
}

/** Reports the increments of the slowest and fastest client, and checks the counter against them. */
async function contended(
  { name, routing, increment }: Contention,
  {
    pids,
    endpoints,
  }: { readonly pids: readonly number[]; readonly endpoints: readonly Endpoint[] },
  durationMs: number,
): Promise<object> {
  const clients = Array.from({ length: CLIENTS }, (_, i) => {
    const env = systemEnv();
    const transport = new GrpcClientTransport(env);
    return new KvClient({
      ...env,
      ...SERIAL,
      transport,
      routing,
      endpoints: [endpoints[i % endpoints.length]!],
    });
  });
  try {
    await Promise.all(clients.map((client) => client.get(name)));
    const counts = clients.map(() => 0);
    const round = await closedLoop({ pids, inFlight: CLIENTS, durationMs }, async (_, worker) => {
      await increment(clients[worker]!, name);
      counts[worker]! += 1;
    });
    const acknowledged = counts.reduce((sum, count) => sum + count);
    const counter = Number((await clients[0]!.get(name)).text() ?? 0);
    if (counter < acknowledged || counter > acknowledged + round.failed)
      throw new Error(`${name}: the counter is ${counter} after ${acknowledged} increments`);
    return {
      case: name,
      ...figuresOf(round),
      fewest: Math.min(...counts),
      most: Math.max(...counts),
    };
  } finally {
    for (const client of clients) await client.close();
  }
}

/** Starts `BURST` transactions on one key at once, and counts how often each function runs. */
async function burst(client: KvClient): Promise<object> {
  const key = 'burst';
  const attempts = Array.from({ length: BURST }, () => 0);
  const startMs = performance.now();
  await Promise.all(
    attempts.map((_, i) =>
      client.transaction(
        key,
        async (t) => {
          attempts[i]! += 1;
          t.put(key, String(Number((await t.get(key)).text() ?? 0) + 1));
        },
        SERIAL,
      ),
    ),
  );
  const tookMs = Math.round(performance.now() - startMs);
  const counter = Number((await client.get(key, SERIAL)).text());
  if (counter !== BURST) throw new Error(`the counter is ${counter} after ${BURST} increments`);
  const total = attempts.reduce((sum, one) => sum + one);
  return { attempts: total, maxAttempts: Math.max(...attempts), tookMs };
}

/** Returns one row for each minute of puts. */
function sustain(minutes: number, keys: number): Promise<object[]> {
  const data = new DataSet('user', keys, VALUE_BYTES);
  return withSerialCluster(async (cluster, client) => {
    const loop = { pids: cluster.pids, inFlight: IN_FLIGHT, durationMs: 60_000 };
    const rows: object[] = [];
    for (let minute = 1; minute <= minutes; minute++) {
      const round = await closedLoop(loop, (n) =>
        client.put(data.key(n * 7_919), data.value(n), SERIAL),
      );
      const disk = formatSize(bytesIn(cluster.directoryOf('n1')));
      process.stderr.write(
        `minute ${minute}: ${Math.round(round.perSecond)} puts per second, ${disk} on n1\n`,
      );
      rows.push({ minute, ...figuresOf(round), disk });
    }
    return rows;
  });
}

/** Returns the rounds of kv, then those of etcd if it is installed. */
function measure(
  options: Options,
): Promise<{ rounds: Rounds[]; hotKey: object[]; atOnce: object }> {
  return withSerialCluster(async ({ pids }, client) => {
    const kv: Store = {
      pids,
      put: (key, value) => client.put(key, value, SERIAL),
      get: async (key) => (await client.get(key, SERIAL)).found,
    };
    const etcd = await startEtcdIfInstalled();
    const rounds = await uncontended(etcd === undefined ? [kv] : [kv, etcd], options).finally(() =>
      etcd?.stop(),
    );
    const { nodes } = await client.describe();
    const endpoints = nodes.map((node) => ({ host: node.addressHost, port: node.clientPort }));
    const hotKey: object[] = [];
    for (const contention of CONTENTIONS)
      hotKey.push(await contended(contention, { pids, endpoints }, options.durationMs));
    return { rounds, hotKey, atOnce: await burst(client) };
  });
}

async function main(): Promise<void> {
  const { values: flags } = parseArgs({
    options: {
      seconds: { type: 'string', default: '10' },
      'warm-up': { type: 'string', default: '30' },
      minutes: { type: 'string' },
      keys: { type: 'string', default: '20000' },
      json: { type: 'boolean', default: false },
    },
  });
  const options = {
    durationMs: 1_000 * numberOf('--seconds', flags.seconds),
    warmUpMs: 1_000 * numberOf('--warm-up', flags['warm-up']),
    keys: numberOf('--keys', flags.keys),
  };
  if (flags.minutes !== undefined) {
    const rows = await sustain(numberOf('--minutes', flags.minutes), options.keys);
    printReport(`linearizable puts: 3 nodes, 1 KB, ${IN_FLIGHT} in flight`, rows, flags);
    return;
  }
  const { rounds: all, hotKey, atOnce } = await measure(options);
  const [rounds, etcd] = [all[0]!, all[1]];
  const rows = (['put', 'get'] as const).flatMap((name) => {
    const own = { store: 'kv', case: name, ...figuresOf(rounds[name]) };
    if (etcd === undefined) return [own];
    const kvOverThis = (rounds[name].perSecond / etcd[name].perSecond).toFixed(2);
    return [own, { store: 'etcd', case: name, ...figuresOf(etcd[name]), kvOverThis }];
  });
  printReport(`linearizable operations: 3 nodes, 1 KB, ${IN_FLIGHT} in flight`, rows, flags);
  printReport(
    `${CLIENTS} clients increment one key; fewest and most are per client`,
    hotKey,
    flags,
  );
  printReport(`${BURST} transactions on one key from one client`, [atOnce], flags);
}

await main().catch((error: unknown) => {
  process.stderr.write(`${asError(error).message}\n${USAGE}\n`);
  process.exitCode = 2;
});
process.exit();
