import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { formatSize } from '../src/stdx/size.js';
import { numberOf } from './flags.js';
import { startRealCluster } from './real-cluster.js';
import { printReport } from './report.js';
import { DataSet, SteadyLoad } from './steady-load.js';
import { bytesIn, memoryBytes } from './usage.js';

/**
 * Measures start-up time, memory, latency and index rebuild time on one node. Runs with a tenth of
 * `--keys` 100-byte values, then with all of them.
 */
const { values: flags } = parseArgs({
  options: {
    keys: { type: 'string', default: '10000000' },
    json: { type: 'boolean', default: false },
  },
});
const keys = numberOf('--keys', flags.keys);
const PER_SECOND = 2_000;
const cluster = await startRealCluster(1);

async function seconds(work: () => Promise<void>): Promise<string> {
  const startMs = performance.now();
  await work();
  return ((performance.now() - startMs) / 1000).toFixed(1);
}

async function measure(first: number, count: number): Promise<object> {
  process.stderr.write(`loading up to ${count} keys\n`);
  const data = new DataSet('key', count, 100);
  const client = cluster.client();
  const loadS = await seconds(() => data.load(client, first));
  process.stderr.write('measuring\n');
  const load = new SteadyLoad(client, data, PER_SECOND);
  await sleep(10_000);
  const phase = load.nextPhase();
  await sleep(20_000);
  await load.stop();
  await client.close();
  const memory = formatSize(memoryBytes(cluster.pids[0]!));
  const disk = formatSize(bytesIn(cluster.directoryOf('n1')));
  await cluster.kill('n1', 'SIGKILL');
  const startAfterKillS = await seconds(() => cluster.restart('n1'));
  await cluster.kill('n1', 'SIGTERM');
  const startS = await seconds(() => cluster.restart('n1'));
  await cluster.kill('n1', 'SIGTERM');
  rmSync(join(cluster.directoryOf('n1'), 'shard-0'), { recursive: true });
  const rebuildS = await seconds(() => cluster.restart('n1'));
  const p99Ms = phase.latency.percentile(99).toFixed(1);
  return {
    keys: count,
    loadS,
    disk,
    memory,
    p99Ms,
    failed: phase.failed,
    startS,
    startAfterKillS,
    rebuildS,
  };
}

try {
  const tenth = Math.ceil(keys / 10);
  const rows = [await measure(0, tenth), await measure(tenth, keys)];
  printReport(`one node, values of 100 bytes, ${PER_SECOND} operations a second`, rows, flags);
} finally {
  await cluster.stop();
}
