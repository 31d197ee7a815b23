import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { RestoreResult } from '../src/cli/restore/render-restore.js';
import { formatSize } from '../src/stdx/size.js';
import { DataSet } from './data-set.js';
import { numberOf, positiveOf, sizeOf } from './flags.js';
import type { RealCluster } from './real-cluster.js';
import { printReport } from './report.js';
import { compareRestores, kv, withCluster } from './restore-cost.js';
import { SteadyLoad } from './steady-load.js';

/**
 * Measures backups of three nodes under load, and a restore into three new ones. With `--before DIR`,
 * it only compares a restore's CPU time with that of the build in DIR; `--s3` restores from a bucket,
 * and `--dir` keeps the backup for later comparisons.
 */
const { values: flags } = parseArgs({
  options: {
    keys: { type: 'string', default: '100000' },
    value: { type: 'string', default: '1KiB' },
    rate: { type: 'string', default: '500' },
    before: { type: 'string' },
    dir: { type: 'string' },
    pairs: { type: 'string', default: '1' },
    s3: { type: 'boolean', default: false },
    json: { type: 'boolean', default: false },
  },
});

const QUIET_MS = 5_000;

const valueBytes = sizeOf('--value', flags.value);
const data = new DataSet('user', numberOf('--keys', flags.keys), valueBytes);
const dir = mkdtempSync(join(tmpdir(), 'kv-bench-backup-'));
const [links, copies] = [join(dir, 'links'), join(dir, 'copies')];

async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return (performance.now() - startMs) / 1000;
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
  if (flags.before === undefined) {
    const putSeconds = await withCluster(measureBackups);
    await withCluster((cluster) => measureRestore(cluster, putSeconds));
  } else {
    const { before, s3: isS3 } = flags;
    const pairs = positiveOf('--pairs', flags.pairs);
    printReport(
      `CPU time to restore one of ${data.keys} keys of ${formatSize(valueBytes)} into three nodes`,
      await compareRestores({ before, dir: resolve(flags.dir ?? dir, 'links'), data, isS3, pairs }),
      flags,
    );
  }
} finally {
  rmSync(dir, { recursive: true, force: true });
}
