import { fork } from 'node:child_process';
import { once } from 'node:events';
import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import type { Tally } from '../src/cli/bench/tally.js';
import type { KvClient } from '../src/client/client.js';
import { connect } from '../src/client/grpc/connect.js';
import type { ScanOptions } from '../src/client/scan.js';
import { eachAtOnce } from '../src/stdx/at-once.js';
import { medianOf } from '../src/stdx/median.js';
import { DataSet } from './data-set.js';
import { numberOf, positiveOf, sizeOf } from './flags.js';
import { startRealCluster } from './real-cluster.js';
import { printReport } from './report.js';
import { scanCosts } from './scan/cost.js';
import { SteadyLoad } from './steady-load.js';

/**
 * Has two parts, of which `--only cost` or `--only load` runs one. `--before DIR` adds another build.
 *
 * `cost` compares the CPU time of a scan and an export of 10 KB values with that of the floor of
 * `refill`. It takes `--data`, `--nodes` and `--rounds`.
 *
 * `load` measures the rate of a scan on three idle nodes, then the latency of a steady load with and
 * without a scan, in alternating rounds. `--tombstones 1000000` adds a scan over deleted keys, and
 * `--one-tag` puts those in a single slot.
 */
const { values: flags } = parseArgs({
  options: {
    only: { type: 'string' },
    data: { type: 'string', default: '1GiB' },
    nodes: { type: 'string', default: '3' },
    rounds: { type: 'string', default: '3' },
    before: { type: 'string' },
    keys: { type: 'string', default: '100000' },
    value: { type: 'string', default: '200B' },
    rate: { type: 'string', default: '2000' },
    pairs: { type: 'string', default: '7' },
    seconds: { type: 'string', default: '3' },
    tombstones: { type: 'string', default: '0' },
    'one-tag': { type: 'boolean', default: false },
    json: { type: 'boolean', default: false },
    scanner: { type: 'string' },
  },
});
const BUILDS = flags.before === undefined ? ['.'] : ['.', flags.before];
const roundMs = numberOf('--seconds', flags.seconds) * 1000;

/** Scans for one round per message. In the process of the load, it would delay that load itself. */
async function serveAsScanner(endpoint: string): Promise<void> {
  const client = await connect(endpoint);
  let cursor: string | undefined;
  const round = async (): Promise<void> => {
    const endMs = performance.now() + roundMs;
    let keys = 0;
    while (performance.now() < endMs)
      for await (const page of client.scan({ cursor }).pages()) {
        keys += page.entries.length;
        cursor = page.cursor;
        if (performance.now() >= endMs) break;
      }
    process.send?.(keys);
  };
  process.on('message', () => void round());
  process.once('disconnect', () => void client.close());
}

async function timeScan(client: KvClient, scan: string, options: ScanOptions): Promise<object> {
  const startMs = performance.now();
  let [keys, pages, slowestMs, lastMs] = [0, 0, 0, startMs];
  for await (const { entries } of client.scan(options).pages()) {
    keys += entries.length;
    pages += 1;
    slowestMs = Math.max(slowestMs, performance.now() - lastMs);
    lastMs = performance.now();
  }
  const seconds = (lastMs - startMs) / 1000;
  return {
    scan,
    keys,
    pages,
    seconds: seconds.toFixed(2),
    'keys/s': Math.round(keys / seconds),
    'slowest page ms': slowestMs.toFixed(0),
  };
}

async function besideLoad(client: KvClient, data: DataSet, endpoint: string): Promise<object> {
  const scanner = fork(fileURLToPath(import.meta.url), [
    '--scanner',
    endpoint,
    '--seconds',
    flags.seconds,
  ]);
  const load = new SteadyLoad(client, data, { perSecond: numberOf('--rate', flags.rate) });
  const pairs: { readonly alone: Tally; readonly beside: Tally; readonly keys: number }[] = [];
  try {
    // The first pair warms up.
    for (let i = 0; i <= numberOf('--pairs', flags.pairs); i++) {
      const alone = load.nextPhase();
      await sleep(roundMs);
      const beside = load.nextPhase();
      scanner.send('scan');
      const [keys] = (await once(scanner, 'message', {
        signal: AbortSignal.timeout(roundMs + 30_000),
      })) as [number];
      if (i > 0) pairs.push({ alone, beside, keys });
    }
  } finally {
    scanner.kill();
    await load.stop();
  }
  const p99 = (phase: Tally): number => phase.all().percentile(99);
  return {
    'p99 alone ms': medianOf(pairs.map(({ alone }) => p99(alone))).toFixed(1),
    'p99 with scan ms': medianOf(pairs.map(({ beside }) => p99(beside))).toFixed(1),
    ratio: medianOf(pairs.map(({ alone, beside }) => p99(beside) / p99(alone))).toFixed(2),
    goal: '1.50',
    'scanned keys/s': Math.round(medianOf(pairs.map(({ keys }) => (keys * 1000) / roundMs))),
    failed: pairs.reduce((sum, { alone, beside }) => sum + alone.failed + beside.failed, 0),
  };
}

async function overTombstones(client: KvClient, count: number): Promise<object> {
  const prefix = flags['one-tag'] ? '{gone}:' : 'gone:';
  await eachAtOnce(new Array<undefined>(count).keys(), 1024, async (n) => {
    await client.delete(`${prefix}${n}`, { level: 'all', timeoutMs: 60_000 });
  });
  return await timeScan(client, `${count} tombstones`, { prefix });
}

async function measureCosts(): Promise<void> {
  const options = {
    dataBytes: sizeOf('--data', flags.data),
    nodes: positiveOf('--nodes', flags.nodes),
    rounds: positiveOf('--rounds', flags.rounds),
  };
  for (const build of BUILDS)
    printReport(
      `10 KB values at quorum on ${resolve(build)}`,
      await scanCosts(build, options),
      flags,
    );
}

async function measureLoad(build: string): Promise<void> {
  const data = new DataSet('user', numberOf('--keys', flags.keys), sizeOf('--value', flags.value));
  const tombstones = numberOf('--tombstones', flags.tombstones);
  const cluster = await startRealCluster(3, resolve(build, 'bin/run.js'));
  const client = cluster.client();
  try {
    await data.load(client);
    // This warms the nodes up, and lets them notice that the load has ended.
    for (const endMs = performance.now() + 2_500; performance.now() < endMs;)
      await client.scan().count();
    const rows = [
      await timeScan(client, 'values', {}),
      await timeScan(client, 'keys only', { keysOnly: true }),
      await timeScan(client, 'values, level one', { level: 'one' }),
    ];
    printReport(`scans of an idle cluster on ${resolve(build)}`, rows, flags);
    const { host, port } = cluster.endpoints[0]!;
    printReport(
      `${flags.rate} quorum reads and writes a second, with and without a scan`,
      [await besideLoad(client, data, `${host}:${port}`)],
      flags,
    );
    if (tombstones > 0)
      printReport('a scan over deleted keys', [await overTombstones(client, tombstones)], flags);
  } finally {
    await client.close();
    await cluster.stop();
  }
}

if (flags.scanner !== undefined) await serveAsScanner(flags.scanner);
else if (![undefined, 'cost', 'load'].includes(flags.only))
  throw new Error('--only takes cost or load');
else {
  if (flags.only !== 'load') await measureCosts();
  if (flags.only !== 'cost') for (const build of BUILDS) await measureLoad(build);
}
