import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { parseArgs, promisify } from 'node:util';
import type { RestoreResult } from '../src/cli/restore/render-restore.js';
import { formatSize } from '../src/stdx/size.js';
import { DataSet } from './data-set.js';
import { numberOf, sizeOf } from './flags.js';
import { startRealCluster, type RealCluster } from './real-cluster.js';
import { printReport } from './report.js';
import { SteadyLoad } from './steady-load.js';

/** Measures backups of three nodes under load, and a restore into three new ones. */
const { values: flags } = parseArgs({
  options: {
    keys: { type: 'string', default: '100000' },
    value: { type: 'string', default: '1KiB' },
    rate: { type: 'string', default: '500' },
    json: { type: 'boolean', default: false },
  },
});

const LAUNCHER = fileURLToPath(new URL('../bin/run.js', import.meta.url));
const PRINT_PEAK =
  'data:text/javascript,process.on("exit",()=>console.error(process.resourceUsage().maxRSS))';
const QUIET_MS = 5_000;

const valueBytes = sizeOf('--value', flags.value);
const data = new DataSet('user', numberOf('--keys', flags.keys), valueBytes);
const dir = mkdtempSync(join(tmpdir(), 'kv-bench-backup-'));
const [links, copies] = [join(dir, 'links'), join(dir, 'copies')];

async function kv(
  { endpoints }: RealCluster,
  args: readonly string[],
): Promise<{ readonly result: unknown; readonly peakBytes: number }> {
  const addresses = endpoints.map(({ host, port }) => `${host}:${port}`).join();
  const command = ['--import', PRINT_PEAK, LAUNCHER, ...args, '-e', addresses, '--json', '-q'];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, command);
  const { result } = JSON.parse(stdout) as { result: unknown };
  return { result, peakBytes: 1024 * Number(stderr.trim().split('\n').at(-1)) };
}

async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return (performance.now() - startMs) / 1000;
}

async function withCluster<T>(use: (cluster: RealCluster) => Promise<T>): Promise<T> {
  const cluster = await startRealCluster(3);
  return await use(cluster).finally(() => cluster.stop());
}

/** Returns the seconds that the client library took to put the keys. */
async function measureBackups(cluster: RealCluster): Promise<number> {
  const client = cluster.client();
  const putSeconds = await secondsOf(() => data.load(client));
  const load = new SteadyLoad(client, data, { perSecond: numberOf('--rate', flags.rate) });
  const copy = (): Promise<unknown> => kv(cluster, ['backup', 'create', links, '--to', copies]);
  const steps = {
    quiet: () => sleep(QUIET_MS),
    // Starting any command on the nodes' machine delays them too.
    'kv status': () => kv(cluster, ['status']),
    links: () => kv(cluster, ['backup', 'create', links]),
    'full copy': copy,
    'incremental copy': copy,
  };
  const measured = [];
  try {
    await sleep(QUIET_MS);
    for (const [step, work] of Object.entries(steps))
      measured.push({ step, phase: load.nextPhase(), seconds: await secondsOf(work) });
  } finally {
    await load.stop();
    await client.close();
  }
  const quietMs = measured[0]!.phase.all().percentile(99);
  const rows = measured.map(({ step, seconds, phase }) => ({
    step,
    seconds: seconds.toFixed(2),
    'p99 ms': phase.all().percentile(99).toFixed(1),
    'p99 / quiet': (phase.all().percentile(99) / quietMs).toFixed(2),
    failed: phase.failed,
  }));
  printReport(
    `backup of ${data.keys} keys of ${formatSize(valueBytes)}, beside ${flags.rate} operations per second`,
    rows,
    flags,
  );
  return putSeconds;
}

async function measureRestore(cluster: RealCluster, putSeconds: number): Promise<void> {
  const rows = [];
  for (const args of [['--dry-run'], []]) {
    const { result, peakBytes } = await kv(cluster, ['restore', copies, ...args]);
    const { dryRun, tookMs, namespaces } = result as RestoreResult;
    const count = namespaces[0]?.[dryRun ? 'keys' : 'verified'];
    if (count !== data.keys) throw new Error(`found ${count} of ${data.keys} keys`);
    const seconds = tookMs / 1000;
    rows.push({
      step: dryRun ? 'read and merge' : 'whole restore',
      seconds: seconds.toFixed(2),
      'keys/s': Math.round(data.keys / seconds),
      'rate / bulk put': (putSeconds / seconds).toFixed(2),
      'peak memory': formatSize(peakBytes),
    });
  }
  printReport('restore into three empty nodes', rows, flags);
}

try {
  const putSeconds = await withCluster(measureBackups);
  await withCluster((cluster) => measureRestore(cluster, putSeconds));
} finally {
  rmSync(dir, { recursive: true, force: true });
}
