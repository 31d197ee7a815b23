/**
 * Measures `kv node start --restore` on three nodes, from their start until all accept clients.
 * `--dir` keeps the backup for further runs, and `--merge` measures `kv restore` on it too.
 */
import { existsSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { equalBytes } from '../../src/stdx/bytes.js';
import { formatSize } from '../../src/stdx/size.js';
import { RealCluster } from '../../test/support/processes/real-cluster.js';
import { endpointOf } from '../../test/support/processes/real-node.js';
import { Stage } from '../../test/support/processes/stage.js';
import { DataSet } from '../support/data-set.js';
import { positiveOf, sizeOf } from '../support/flags.js';
import { copyAtFloor } from './refill/floor.js';
import { printReport } from '../support/report.js';
import { kv, measureRestore, withCluster } from './restore-cost.js';
import { restoreByNode } from '../support/restoring-nodes.js';
import { bytesUnder, cpuSeconds, mainThreadSeconds, memoryBytes } from '../support/usage.js';

const { values: flags } = parseArgs({
  options: {
    keys: { type: 'string', default: '100000' },
    value: { type: 'string', default: '10000' },
    dir: { type: 'string' },
    merge: { type: 'boolean', default: false },
    json: { type: 'boolean', default: false },
  },
});

const NAMES = ['n1', 'n2', 'n3'];
const data = new DataSet('user', positiveOf('--keys', flags.keys), sizeOf('--value', flags.value));
const stage = new Stage(undefined, {
  dir: mkdtempSync(join(tmpdir(), 'kv-bench-')),
  env: process.env,
});
const dir = resolve(flags.dir ?? join(stage.dir, 'backup'));
process.once('exit', () => void stage.stop('SIGKILL'));

/** Adds up the CPU seconds for copying, indexing and hashing, the steps that grow with the data. */
function loadMeter() {
  const used = { all: 0, main: 0 };
  const marks = new Set(
    NAMES.flatMap((name, at) => [
      { at, path: join(stage.dir, name, 'restore.json'), sign: -1 },
      { at, path: join(stage.dir, name, 'identity.json'), sign: 1 },
    ]),
  );
  const sample = (pids: readonly number[]): void => {
    for (const mark of marks) {
      if (!existsSync(mark.path)) continue;
      used.all += mark.sign * cpuSeconds([pids[mark.at]!]);
      used.main += mark.sign * mainThreadSeconds(pids[mark.at]!);
      marks.delete(mark);
    }
  };
  return { used, sample };
}

async function measure(): Promise<object> {
  const startMs = performance.now();
  let peakBytes = 0;
  const load = loadMeter();
  const onPoll = (running: readonly number[]): void => {
    peakBytes = Math.max(peakBytes, ...running.map(memoryBytes));
    load.sample(running);
  };
  const { seed, nodes } = await restoreByNode(stage, { dir, names: NAMES, onPoll });
  const pids = nodes.map(({ pid }) => pid);
  const [seconds, cpu] = [(performance.now() - startMs) / 1000, cpuSeconds(pids)];
  const client = new RealCluster(stage).client([endpointOf(seed)]);
  for (let n = 0; n < data.keys; n += Math.ceil(data.keys / 300)) {
    const { value } = await client.get(data.key(n), { level: 'all', timeoutMs: 60_000 });
    if (value === undefined || !equalBytes(value, data.value(n)))
      throw new Error(`key ${n} is wrong`);
  }
  await client.close();
  await stage.stop('SIGTERM');
  const gb = bytesUnder(dir) / 1e9;
  const floor = await copyAtFloor(1e9, 10_000);
  return {
    'stored GB': gb.toFixed(2),
    seconds: seconds.toFixed(1),
    'CPU s': cpu.toFixed(1),
    'CPU s/GB': (cpu / gb).toFixed(1),
    'load s/GB': (load.used.all / gb).toFixed(1),
    'main thread s/GB': (load.used.main / gb).toFixed(1),
    'CPU ÷ floor': (cpu / gb / floor.cpuSeconds).toFixed(2),
    'keys/s': Math.round(data.keys / seconds),
    'all µs': Math.round((cpu * 1e6) / data.keys),
    'node memory': formatSize(peakBytes),
  };
}

try {
  if (!existsSync(dir))
    await withCluster(async (cluster) => {
      const client = cluster.client();
      await data.load(client).finally(() => client.close());
      await kv(cluster, ['backup', 'create', dir]);
    });
  const rows = [{ way: 'by node', ...(await measure()) }];
  if (flags.merge) rows.push({ way: 'kv restore', ...(await measureRestore(dir, data)) });
  printReport('a restore by node', rows, flags);
} finally {
  await stage.clear();
}
