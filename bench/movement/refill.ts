import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, linkSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, relative, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { KvClient } from '../../src/client/client.js';
import { DataSet } from '../support/data-set.js';
import { BadOption, numberOf, sizeOf } from '../support/flags.js';
import { changeWhenAccepted, hasNoPlan, request } from '../support/plans.js';
import { startRealCluster, type RealCluster } from '../support/real-cluster.js';
import { copyAtFloor, type Copied } from './refill/floor.js';
import { KEY_PREFIX, loadInto, NODES } from './refill/load.js';
import { printReport } from '../support/report.js';
import { SteadyLoad } from '../support/steady-load.js';
import { cpuSeconds, diskReadBytes, memoryBytes } from '../support/usage.js';

/**
 * Measures how fast data moves between nodes, and what that costs. Each case starts from a copy of
 * the same four loaded nodes, and is timed until the recovery or plan finishes. This build, the
 * floor and the build in `--before` take turns.
 *
 *     npm run bench -- refill [--keys 400000] [--size 10000] [--only join,removal] [--before DIR]
 *       [--rate OPERATIONS] [--limit SIZE] [--dir DIR] [--cold] [--json]
 *
 * `--rate` adds quorum operations per second, and `--limit` sets `kv stream limit`. `--dir` keeps
 * the loaded nodes for later runs with the same `--keys` and `--size`. The nodes' files are read into the page
 * cache first, as the floor's file is, unless `--cold` is given.
 */
const { values: flags } = parseArgs({
  options: {
    keys: { type: 'string', default: '400000' },
    size: { type: 'string', default: '10000' },
    rate: { type: 'string', default: '0' },
    limit: { type: 'string', default: '1GiB' },
    only: { type: 'string', default: 'join,replacement,recovery,decommission,removal' },
    before: { type: 'string' },
    dir: { type: 'string' },
    cold: { type: 'boolean', default: false },
    json: { type: 'boolean', default: false },
  },
});
const valueBytes = sizeOf('--size', flags.size);
const data = new DataSet(KEY_PREFIX, numberOf('--keys', flags.keys), valueBytes);
const rate = numberOf('--rate', flags.rate);
/** Each poll costs every node a report. */
const POLL_MS = 1_000;
const MAX_MS = 20 * 60_000;

/** Each case starts its work. All but a join move the records that n4 had. */
const CASES: Readonly<Record<string, (cluster: RealCluster, client: KvClient) => Promise<void>>> = {
  join: async (cluster, client) => {
    await cluster.add('n5');
    await changeWhenAccepted(client, { action: 'commit' });
  },
  replacement: async (cluster, client) => {
    await cluster.kill('n4', 'SIGTERM');
    await cluster.add('n5');
    await changeWhenAccepted(client, { action: 'replace', node: 'n4', by: 'n5' });
    await changeWhenAccepted(client, { action: 'commit' });
  },
  recovery: async (cluster) => {
    await cluster.kill('n4', 'SIGKILL');
    for (const folder of ['shard-0', 'log-0'])
      rmSync(join(cluster.directoryOf('n4'), folder), { recursive: true });
    await cluster.restart('n4', ['--accept-loss', '--confirm', 'n4']);
  },
  decommission: async (_, client) => {
    await changeWhenAccepted(client, { action: 'leave', node: 'n4' });
    await changeWhenAccepted(client, { action: 'commit' });
  },
  removal: async (cluster, client) => {
    await cluster.kill('n4', 'SIGTERM');
    await changeWhenAccepted(client, { action: 'remove', node: 'n4' });
    await changeWhenAccepted(client, { action: 'commit' });
  },
};

interface Moved extends Copied {
  readonly records: number;
  readonly facts: object;
}

/** Copies the loaded nodes. Segments that never change again are linked, and share the page cache. */
function copyOf(dir: string): string {
  const copy = mkdtempSync(`${dir}-`);
  const filter = (path: string): boolean => {
    if (!path.endsWith('.seg')) return true;
    // The active segment is one of the last two.
    const later = `${parseInt(basename(path)) + 2}.seg`;
    if (!existsSync(join(path, '..', later))) return true;
    linkSync(path, join(copy, relative(dir, path)));
    return false;
  };
  cpSync(dir, copy, { recursive: true, filter });
  return copy;
}

function readAll(dir: string): void {
  execFileSync('find', [dir, '-type', 'f', '-exec', 'cat', '{}', '+'], { stdio: 'ignore' });
}

/** Waits until no plan runs and no node recovers, and returns the bytes of each node. */
async function settled(client: KvClient, each?: () => void): Promise<ReadonlyMap<string, number>> {
  const endMs = performance.now() + MAX_MS;
  for (let isFirst = true; performance.now() < endMs; isFirst = false) {
    if (!isFirst) await sleep(POLL_MS);
    each?.();
    if (!(await hasNoPlan(client))) continue;
    const nodes = (await client.status()).nodes.filter(({ state }) => state !== 'removed');
    if (nodes.every(({ report }) => report !== undefined && report.recovery === undefined))
      return new Map(nodes.map(({ name, report }) => [name, report?.loadBytes ?? 0]));
  }
  throw new Error('the data did not move in time');
}

async function measure(name: string, build: string, dir: string): Promise<Moved> {
  const keptIn = copyOf(dir);
  const cluster = await startRealCluster(NODES, resolve(build, 'bin/run.js'), { keptIn });
  process.once('exit', () => rmSync(keptIn, { recursive: true, force: true, maxRetries: 5 }));
  const client = cluster.client();
  let load: SteadyLoad | undefined;
  try {
    const before = await settled(client);
    await request(client, { action: 'limit', bytesPerSecond: sizeOf('--limit', flags.limit) });
    if (!flags.cold) readAll(keptIn);
    if (rate > 0) load = await sleep(20_000, new SteadyLoad(client, data, { perSecond: rate }));
    await CASES[name]?.(cluster, client);
    const used = meter(cluster);
    const [startMs, phase] = [performance.now(), load?.nextPhase()];
    const after = await settled(client, used.sample);
    const seconds = (performance.now() - startMs) / 1000;
    const bytes = (name === 'join' ? after.get('n5') : before.get('n4')) ?? NaN;
    const allBytes = [...before.values()].reduce((sum, one) => sum + one);
    const clients = phase && { p99Ms: phase.all().percentile(99).toFixed(1), failed: phase.failed };
    const { cpu, ...facts } = used.total();
    const records = (3 * data.keys * bytes) / allBytes;
    process.stderr.write(
      `  ${build}: ${bytes} bytes in ${seconds.toFixed(1)} s, ${cpu.toFixed(1)} s of CPU\n`,
    );
    return { bytes, records, seconds, cpuSeconds: cpu, facts: { ...facts, ...clients } };
  } finally {
    await load?.stop();
    await client.close();
    await cluster.stop();
    rmSync(keptIn, { recursive: true });
  }
}

/** Samples what the nodes use. A node that has left keeps its last sample. */
function meter(cluster: RealCluster) {
  const read = (pid: number) => ({ cpu: cpuSeconds([pid]), disk: diskReadBytes([pid]) });
  const nodes = cluster.pids.map((pid) => ({ pid, first: read(pid), last: read(pid) }));
  let peakBytes = 0;
  const sum = (of: 'cpu' | 'disk'): number =>
    nodes.reduce((total, { first, last }) => total + last[of] - first[of], 0);
  return {
    sample: (): void => {
      for (const node of nodes.filter(({ pid }) => cluster.pids.includes(pid))) {
        node.last = read(node.pid);
        peakBytes = Math.max(peakBytes, memoryBytes(node.pid) || 0);
      }
    },
    total: () => ({
      cpu: sum('cpu'),
      diskReadMB: Math.round(sum('disk') / 1e6),
      peakMemoryMB: Math.round(peakBytes / 1e6),
    }),
  };
}

const cpuPerGB = (one: Copied): number => (1e9 * one.cpuSeconds) / one.bytes;
const mbPerSecond = (one: Copied): number => one.bytes / 1e6 / one.seconds;
const figuresOf = (one: Copied): object => ({
  MB: Math.round(one.bytes / 1e6),
  seconds: one.seconds.toFixed(1),
  mbPerSecond: mbPerSecond(one).toFixed(1),
  cpuSecondsPerGB: cpuPerGB(one).toFixed(1),
});

async function compare(name: string, dir: string): Promise<readonly object[]> {
  process.stderr.write(`${name}\n`);
  const now = await measure(name, '.', dir);
  const floor = await copyAtFloor(now.bytes, valueBytes);
  const before = flags.before === undefined ? undefined : await measure(name, flags.before, dir);
  const rowOf = (build: string, one: Moved): object => ({
    what: name,
    build,
    ...figuresOf(one),
    recordsPerSecond: Math.round(one.records / one.seconds),
    cpuOverFloor: (cpuPerGB(one) / cpuPerGB(floor)).toFixed(2),
    rateOverFloor: (mbPerSecond(one) / mbPerSecond(floor)).toFixed(2),
    ...(before && { rateOverBefore: (mbPerSecond(one) / mbPerSecond(before)).toFixed(2) }),
    ...one.facts,
  });
  const rows = [rowOf('this', now), { what: name, build: 'floor', ...figuresOf(floor) }];
  return before === undefined ? rows : [...rows, rowOf('before', before)];
}

const names = flags.only.split(',').filter((name) => name !== '');
const unknown = names.find((name) => !(name in CASES));
if (unknown !== undefined)
  throw new BadOption(`unknown case "${unknown}"; choose from ${Object.keys(CASES).join()}`);
if (flags.before !== undefined && !existsSync(resolve(flags.before, 'dist')))
  throw new BadOption(`${flags.before} is not a built checkout; run npm run build there`);
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(130));
const dir = resolve(flags.dir ?? mkdtempSync(join(tmpdir(), 'kv-bench-')));
try {
  mkdirSync(dir, { recursive: true });
  // The older build chooses formats that both can read.
  await loadInto(dir, data, resolve(flags.before ?? '.', 'bin/run.js'));
  const rows: object[] = [];
  for (const name of names) rows.push(...(await compare(name, dir)));
  printReport(
    `moving values of ${valueBytes} bytes under ${rate} operations per second`,
    rows,
    flags,
  );
} finally {
  if (flags.dir === undefined) rmSync(dir, { recursive: true });
}
