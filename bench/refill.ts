import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { NodeReport } from '../src/core/views/node-views.js';
import { DataSet } from './data-set.js';
import { numberOf, sizeOf } from './flags.js';
import { request, changeWhenAccepted } from './plans.js';
import { startRealCluster } from './real-cluster.js';
import { printReport } from './report.js';
import { SteadyLoad } from './steady-load.js';

/**
 * Measures how fast an empty node fills in three cases: recovery from a lost store, replacement and
 * join. Each is timed until the recovery or plan finishes. `--rate` adds quorum operations per
 * second, `--limit` sets `kv stream limit`, and `--only` selects one case.
 */
const { values: flags } = parseArgs({
  options: {
    keys: { type: 'string', default: '1000000' },
    size: { type: 'string', default: '100' },
    rate: { type: 'string', default: '0' },
    limit: { type: 'string', default: '1GiB' },
    only: { type: 'string' },
    json: { type: 'boolean', default: false },
  },
});
const data = new DataSet('key', numberOf('--keys', flags.keys), sizeOf('--size', flags.size));
const rate = numberOf('--rate', flags.rate);
const POLL_MS = 500;
const MAX_MS = 20 * 60_000;

const cluster = await startRealCluster(3);
const client = cluster.client();

async function reportOf(node: string): Promise<NodeReport | undefined> {
  return (await client.status()).nodes.find(({ name }) => name === node)?.report;
}

/** Creates an empty node and detects when it has all its data. */
interface Refill {
  readonly node: string;
  begin(): Promise<void>;
  isDone(): Promise<boolean>;
}

const hasNoPlan = async (): Promise<boolean> =>
  (await client.askAny((node, ms) => node.topology(ms))).plan === undefined;

const REFILLS: Readonly<Record<string, Refill>> = {
  recovery: {
    node: 'n3',
    begin: async () => {
      await cluster.kill('n3', 'SIGKILL');
      for (const folder of ['shard-0', 'log-0'])
        rmSync(join(cluster.directoryOf('n3'), folder), { recursive: true });
      await cluster.restart('n3', ['--accept-loss', '--confirm', 'n3']);
    },
    isDone: async () => {
      const report = await reportOf('n3');
      return report !== undefined && report.recovery === undefined;
    },
  },
  replacement: {
    node: 'n4',
    begin: async () => {
      await cluster.kill('n3', 'SIGKILL');
      await cluster.add('n4');
      await changeWhenAccepted(client, { action: 'replace', node: 'n3', by: 'n4' });
      await changeWhenAccepted(client, { action: 'commit' });
    },
    isDone: hasNoPlan,
  },
  join: {
    node: 'n5',
    begin: async () => {
      await cluster.add('n5');
      await changeWhenAccepted(client, { action: 'commit' });
    },
    isDone: hasNoPlan,
  },
};

async function measure(refill: Refill, load: SteadyLoad, recordBytes: number): Promise<object> {
  await refill.begin();
  const startMs = performance.now();
  const phase = load.nextPhase();
  while (!(await refill.isDone())) {
    if (performance.now() - startMs > MAX_MS) throw new Error(`${refill.node} did not fill`);
    await sleep(POLL_MS);
  }
  load.nextPhase();
  const seconds = (performance.now() - startMs) / 1000;
  const bytes = (await reportOf(refill.node))?.loadBytes ?? NaN;
  return {
    records: Math.round(bytes / recordBytes),
    seconds: seconds.toFixed(1),
    recordsPerSecond: Math.round(bytes / recordBytes / seconds),
    mbPerSecond: (bytes / 1e6 / seconds).toFixed(1),
    p99Ms: phase.all().percentile(99).toFixed(1),
    failed: phase.failed,
  };
}

let load: SteadyLoad | undefined;
try {
  process.stderr.write(`loading ${data.keys} keys\n`);
  await data.load(client);
  await request(client, { action: 'limit', bytesPerSecond: sizeOf('--limit', flags.limit) });
  const recordBytes = ((await reportOf('n1'))?.loadBytes ?? NaN) / data.keys;
  load = new SteadyLoad(client, data, { perSecond: rate });
  await sleep(rate > 0 ? 10_000 : 0);
  const before = load.nextPhase();
  await sleep(rate > 0 ? 15_000 : 0);
  load.nextPhase();
  const rows: object[] = [{ what: 'before', p99Ms: before.all().percentile(99).toFixed(1) }];
  for (const [what, refill] of Object.entries(REFILLS)) {
    if (what !== (flags.only ?? what)) continue;
    process.stderr.write(`${what}\n`);
    rows.push({ what, ...(await measure(refill, load, recordBytes)) });
  }
  printReport(`filling an empty node under ${rate} quorum operations per second`, rows, flags);
} finally {
  await load?.stop();
  await client.close();
  await cluster.stop();
}
