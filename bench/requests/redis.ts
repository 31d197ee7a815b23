import { parseArgs } from 'node:util';
import type { KvClient } from '../../src/client/client.js';
import { asError } from '../../src/stdx/as-error.js';
import { medianOf } from '../../src/stdx/median.js';
import { closedLoop, type Round } from '../support/closed-loop.js';
import { positiveOf } from '../support/flags.js';
import { startRealCluster, type RealCluster } from '../support/real-cluster.js';
import { PipelinedClient } from './redis/pipelined-client.js';
import { startSyncedRedis, type SyncedRedis } from './redis/synced-redis.js';
import { printReport } from '../support/report.js';

const USAGE = 'usage: npm run bench -- redis [--seconds 1] [--rounds 4] [--json]';
const IN_FLIGHT = 64;
const KEYS = 10_000;
const VALUE = 'v'.repeat(1024);
const VALUE_BYTES = Buffer.from(VALUE);
/** The namespaces of databases 0 and 1. */
const NAMESPACES = { serial: 'redis', lww: 'redis-1' } as const;

type Mode = keyof typeof NAMESPACES;

/** One way to run one operation. */
interface Case {
  readonly name: string;
  /** The case whose rate this one is compared with. */
  readonly against?: string;
  readonly pids: readonly number[];
  readonly operate: (n: number, worker: number) => Promise<unknown>;
}

function keyOf(n: number): string {
  return `key-${(n * 7_919) % KEYS}`;
}

/** Creates the namespace of a mode, fills it, and opens a connection to each listener. */
async function casesOf(mode: Mode, cluster: RealCluster, kv: KvClient): Promise<readonly Case[]> {
  const options = { namespace: NAMESPACES[mode] };
  const namespace = {
    name: options.namespace,
    mode,
    replication: undefined,
    defaultTtlMs: undefined,
    defaultLevel: mode === 'serial' ? mode : 'quorum',
  };
  await kv.askAny((node, ms) => node.changeNamespace({ action: 'create', namespace }, ms));
  const listeners = await Promise.all(
    cluster.redisPorts.map((port) => PipelinedClient.connect(port)),
  );
  for (const listener of listeners) {
    await listener.call('SELECT', mode === 'serial' ? '0' : '1');
    await listener.call('SET', 'ready', '1');
  }
  await kv.putMany(
    Array.from({ length: KEYS }, (_, n) => [keyOf(n), VALUE_BYTES]),
    options,
  );
  const { pids } = cluster;
  const library = (name: string, operate: Case['operate']): Case => ({
    name: `${mode} ${name}`,
    pids,
    operate,
  });
  const command = (against: string, words: (n: number) => readonly string[]): Case => ({
    name: `${mode} ${words(0)[0]}`,
    against: `${mode} ${against}`,
    pids,
    operate: (n, worker) => listeners[worker % listeners.length]!.call(...words(n)),
  });
  const plain = [
    library('put', (n) => kv.put(keyOf(n), VALUE_BYTES, options)),
    command('put', (n) => ['SET', keyOf(n), VALUE]),
    library('get', (n) => kv.get(keyOf(n), options)),
    command('get', (n) => ['GET', keyOf(n)]),
  ];
  if (mode === 'lww') return plain;
  return [
    ...plain,
    command('SET', (n) => ['EXPIRE', keyOf(n), `${10_000 + n}`]),
    library('add', () => kv.add('counter', 1, options)),
    command('add', () => ['INCR', 'counter']),
  ];
}

/** WAIT blocks its connection, so each writer has its own. Readers share one. */
async function peerCasesOf({ name, port, servers }: SyncedRedis): Promise<readonly Case[]> {
  const clients = await Promise.all(
    Array.from({ length: IN_FLIGHT }, () => PipelinedClient.connect(port)),
  );
  const shared = clients[0]!;
  await Promise.all(Array.from({ length: KEYS }, (_, n) => shared.call('SET', keyOf(n), VALUE)));
  const set: Case['operate'] = async (n, worker) => {
    const client = clients[worker]!;
    const [, replicas] = await Promise.all([
      client.call('SET', keyOf(n), VALUE),
      client.call('WAIT', '1', '10000'),
    ]);
    if (replicas === 0) throw new Error('no replica confirmed the write');
  };
  const { pids } = servers;
  return [
    { name: `${name} SET, WAIT 1`, against: 'serial SET', pids, operate: set },
    {
      name: `${name} GET`,
      against: 'serial GET',
      pids,
      operate: (n) => shared.call('GET', keyOf(n)),
    },
  ];
}

/** Runs the cases in turn. The first two turns only warm the processes up. */
async function measure(
  cases: readonly Case[],
  turns: number,
  durationMs: number,
): Promise<object[]> {
  const rounds = new Map<string, Round[]>(cases.map(({ name }) => [name, []]));
  for (let turn = -2; turn < turns; turn++)
    for (const { name, pids, operate } of cases) {
      const round = await closedLoop({ pids, inFlight: IN_FLIGHT, durationMs }, operate);
      if (turn >= 0) rounds.get(name)?.push(round);
    }
  return cases.map(({ name, against }) => {
    const own = rounds.get(name) ?? [];
    const others = rounds.get(against ?? '');
    const ratios = others?.map((other, i) => own[i]!.perSecond / other.perSecond);
    return {
      case: name,
      perSecond: Math.round(medianOf(own.map(({ perSecond }) => perSecond))),
      p99Ms: medianOf(own.map(({ p99Ms }) => p99Ms)).toFixed(1),
      serversCpuUs: Math.round(medianOf(own.map(({ nodesCpuUs }) => nodesCpuUs))),
      failed: own.reduce((sum, { failed }) => sum + failed, 0),
      ...(ratios && { ratio: medianOf(ratios).toFixed(2), against }),
    };
  });
}

async function main(): Promise<void> {
  const { values: flags } = parseArgs({
    options: {
      seconds: { type: 'string', default: '1' },
      rounds: { type: 'string', default: '4' },
      json: { type: 'boolean', default: false },
    },
  });
  const durationMs = 1_000 * positiveOf('--seconds', flags.seconds);
  const turns = positiveOf('--rounds', flags.rounds);
  const peer = await startSyncedRedis();
  if (peer === undefined)
    process.stderr.write('Redis is skipped: run scripts/install/install-redis-tools.sh\n');
  const cluster = await startRealCluster(3, undefined, { redis: true });
  const kv = cluster.client();
  try {
    const cases = [
      ...(await casesOf('serial', cluster, kv)),
      ...(await casesOf('lww', cluster, kv)),
      ...(peer === undefined ? [] : await peerCasesOf(peer)),
    ];
    const title = `Redis commands and the client library: 3 nodes, 1 KB, ${IN_FLIGHT} in flight`;
    printReport(title, await measure(cases, turns, durationMs), flags);
  } finally {
    await kv.close();
    await Promise.all([cluster.stop(), peer?.servers.stop()]);
  }
}

await main().catch((error: unknown) => {
  process.stderr.write(`${asError(error).message}\n${USAGE}\n`);
  process.exitCode = 2;
});
process.exit();
