import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { rm } from 'node:fs/promises';
import { connect } from 'node:net';
import { constants, setPriority } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { openLoop } from '../../src/cli/bench/loops.js';
import { Tally } from '../../src/cli/bench/tally.js';
import type { KvClient } from '../../src/client/client.js';
import { formatAddress } from '../../src/stdx/address.js';
import { ROOT } from '../../test/support/processes/staged-process.js';
import '../release/exit-on-signal.js';
import { PipelinedClient } from '../requests/redis/pipelined-client.js';
import { defined } from '../../test/support/defined.js';
import { clock } from '../support/closed-loop.js';
import { DataSet } from '../support/data-set.js';
import { BadOption, positiveOf } from '../support/flags.js';
import { changeWhenAccepted, hasNoPlan } from '../support/plans.js';
import { defaultEnvironment, startRealCluster, type RealCluster } from '../support/real-cluster.js';
import { printReport } from '../support/report.js';
import { bytesIn, mainThreadSeconds } from '../support/usage.js';

/**
 * Measures the rate of background work together with the p99 of reads beside it. One or two nodes
 * hold one replica each, and the reads are Redis GETs, so that few processes need a core.
 *
 *     npm run bench -- beside [--work keys,export,backup,compaction,join,repair] [--load light,half]
 *       [--favour balanced,work] [--consistency one] [--megabytes 300] [--seconds 10]
 *       [--launcher bin/run.js] [--json]
 *
 * `light` is 30 reads a second, and `half` takes half of a node's thread. `join` also measures the
 * decommission. A job repeats for `--seconds`, and always runs without clients first.
 */
const { values: flags } = parseArgs({
  options: {
    work: { type: 'string', default: 'keys,export,backup,compaction,join,repair' },
    load: { type: 'string', default: 'light,half' },
    favour: { type: 'string', default: 'balanced,work' },
    consistency: { type: 'string', default: 'one' },
    megabytes: { type: 'string', default: '300' },
    seconds: { type: 'string', default: '10' },
    launcher: { type: 'string', default: join(ROOT, 'bin/run.js') },
    json: { type: 'boolean', default: false },
  },
});

const VALUE_BYTES = 10_000;
const BYTES = 1e6 * positiveOf('--megabytes', flags.megabytes);
const CELL_MS = 1_000 * positiveOf('--seconds', flags.seconds);
/** A repair sends at most 8 MiB a second. */
const MISSED_BYTES = BYTES / 8;
const LIGHT_PER_SECOND = 30;
/** A node notices within this time that its clients have come or gone. */
const LEAD_IN_MS = 1_100;
const POLL_MS = 50;
const JOB_MAX_MS = 600_000;

const large = new DataSet('large', Math.ceil(BYTES / VALUE_BYTES), VALUE_BYTES);

interface Site {
  readonly cluster: RealCluster;
  readonly admin: KvClient;
}

/** Runs a job beside the load. The job returns its rate, in MB or thousands of keys a second. */
type Measure = (name: string, job: () => Promise<number>) => Promise<void>;
type Work = (site: Site, measure: Measure) => Promise<void>;

async function kv({ cluster }: Site, ...words: readonly string[]): Promise<void> {
  const env = { ...defaultEnvironment(), KV_ENDPOINTS: formatAddress(cluster.endpoints[0]!) };
  const child = spawn(process.execPath, [flags.launcher, ...words], {
    env,
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  // An operator's command would run on another machine.
  setPriority(defined(child.pid), constants.priority.PRIORITY_LOW);
  const [said] = await Promise.all([text(child.stderr), once(child, 'exit')]);
  if (child.exitCode !== 0) throw new Error(`kv ${words.join(' ')} failed: ${said}`);
}

async function until(isDone: () => Promise<boolean> | boolean, everyMs = POLL_MS): Promise<void> {
  const endMs = performance.now() + JOB_MAX_MS;
  while (!(await isDone())) {
    if (performance.now() > endMs) throw new Error('a job did not end in time');
    await sleep(everyMs);
  }
}

async function rateOf(amount: number, job: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await job();
  return amount / 1_000 / (performance.now() - startMs);
}

/** The rate at which a node's files grow from 5 to 90 % of `bytes`, so without a job's fixed waits. */
async function growthOf({ cluster }: Site, node: string, bytes: number): Promise<number> {
  let [last, grown] = [Infinity, 0];
  // The collector may shrink the files meanwhile.
  const reach = (share: number): Promise<void> =>
    until(() => {
      const now = bytesIn(cluster.directoryOf(node));
      [last, grown] = [now, grown + Math.max(0, now - last)];
      return grown >= share * bytes;
    });
  await reach(0.05);
  const from = grown;
  return (await rateOf(1, () => reach(0.9))) * (grown - from);
}

let nodes = 1;
let backups = 0;
let compactions = 0;

const WORKS: Readonly<Record<string, Work>> = {
  async keys({ cluster }, measure) {
    const socket = connect(cluster.redisPorts[0]!, '127.0.0.1');
    await once(socket, 'connect');
    // The pattern matches no key, so the reply is one line.
    const keys = (): Promise<unknown> => (socket.write('KEYS *none\r\n'), once(socket, 'data'));
    await measure('keys', () => rateOf(1_000 * large.keys, keys));
    socket.destroy();
  },
  export: (site, measure) => measure('export', () => rateOf(BYTES, () => kv(site, 'export'))),
  async backup({ admin, cluster }, measure) {
    const root = cluster.directoryOf(`backups${++backups}`);
    const order = { dir: join(root, 'links'), to: join(root, 'copies'), namespaces: [] };
    const create = { action: 'create', order: { bytesPerSecond: 1e9, ...order } } as const;
    const isOver = async (): Promise<boolean> => {
      const { job } = await admin.askAny((node, ms) => node.backup({ action: 'status' }, ms));
      if (job?.error !== undefined) throw new Error(`the backup failed: ${job.error.message}`);
      return job?.state !== 'running';
    };
    await measure('backup', () =>
      rateOf(bytesIn(cluster.directoryOf('n1')), async () => {
        await admin.askAny(async (node, ms) => node.backup(create, ms));
        await until(isOver);
      }),
    );
    await rm(root, { recursive: true });
  },
  async compaction(site, measure) {
    const { admin } = site;
    // Too little garbage for the collector to start by itself, and some in every segment.
    for (let n = 0; n < large.keys; n += 1_000)
      await admin.putMany(
        Array.from({ length: 125 }, (_, i) => [large.key(n + 8 * i), large.value(n)]),
      );
    // The first compaction of a store has more to do.
    if (++compactions === 1) {
      await kv(site, 'compact', '--node', 'n1');
      await WORKS['compaction']!(site, measure);
      return;
    }
    const call = (action: 'start' | 'status') =>
      admin.askAny((node, ms) =>
        node.storageJob({ kind: 'compact', action, range: undefined }, ms),
      );
    await measure('compaction', () =>
      rateOf(BYTES, async () => {
        await call('start');
        await until(async () => (await call('status')).state !== 'running');
      }),
    );
  },
  async join(site, measure) {
    const { admin, cluster } = site;
    const name = `n${++nodes}`;
    const move = (to: string) => async (): Promise<number> => {
      await changeWhenAccepted(admin, { action: 'commit' });
      const rate = await growthOf(site, to, 0.45 * BYTES);
      await until(() => hasNoPlan(admin), 5 * POLL_MS);
      return rate;
    };
    await cluster.add(name);
    await measure('join', move(name));
    await kv(site, 'compact', '--node', 'n1');
    await changeWhenAccepted(admin, { action: 'leave', node: name });
    await measure('decommission', move('n1'));
    await cluster.kill(name, 'SIGKILL');
  },
  async repair(site, measure) {
    const { admin, cluster } = site;
    const missed = new DataSet(`missed${++nodes}`, MISSED_BYTES / VALUE_BYTES, VALUE_BYTES);
    await cluster.kill('n2', 'SIGTERM');
    for (let n = 0; n < missed.keys; n += 100)
      await admin.putMany(
        Array.from({ length: 100 }, (_, i) => [missed.key(n + i), missed.value(n + i)]),
        { level: 'one' },
      );
    await admin.hints(cluster.endpoints[0]!, 'purge', 'n2');
    await cluster.restart('n2');
    const repair = Promise.all([growthOf(site, 'n2', MISSED_BYTES), kv(site, 'repair')]);
    await measure('repair', async () => (await repair)[0]);
  },
};

/** Starts reads at a steady rate. The returned function stops them. */
async function read({ cluster }: Site, perSecond: number, tally: () => Tally) {
  const redis = await PipelinedClient.connect(cluster.redisPorts[0]!);
  const stopped = new AbortController();
  const loop = { clock, perSecond, tally, durationMs: Infinity, signal: stopped.signal };
  const running = openLoop(loop, (n) => redis.call('GET', `small:${(n * 7_919) % 1_000}`));
  return async (): Promise<void> => {
    stopped.abort();
    await running;
    redis.close();
  };
}

/** Finds the rate of reads that takes half of n1's thread. It also warms up their code. */
async function halfRate(site: Site): Promise<number> {
  const busySeconds = (): number => mainThreadSeconds(site.cluster.pids[0]!);
  let perSecond = 2_000;
  for (let round = 0; round < 4; round++) {
    const before = busySeconds();
    const stop = await read(site, perSecond, () => new Tally());
    await sleep(1_000);
    await stop();
    perSecond *= Math.min(3, 0.5 / (busySeconds() - before));
  }
  return Math.round(perSecond);
}

/** Repeats a work beside one load, and returns the rates and latencies of each of its jobs. */
async function measureCell(site: Site, work: Work, perSecond: number) {
  const jobs = new Map<string, { readonly rates: number[]; readonly tally: Tally }>();
  const ignored = new Tally();
  let tally = ignored;
  let stop: (() => Promise<void>) | undefined;
  const measure: Measure = async (name, run) => {
    if (stop === undefined) {
      stop = await read(site, perSecond, () => tally);
      await sleep(LEAD_IN_MS);
    }
    const job = jobs.get(name) ?? { rates: [], tally: new Tally() };
    jobs.set(name, job);
    tally = job.tally;
    job.rates.push(await run());
    tally = ignored;
  };
  const endMs = performance.now() + LEAD_IN_MS + CELL_MS;
  do await work(site, measure);
  while (performance.now() < endMs);
  await stop?.();
  return jobs;
}

async function measureAll(count: number, names: readonly string[]): Promise<readonly object[]> {
  const nodeFlags = ['--redis-namespace', 'default'];
  const cluster = await startRealCluster(count, flags.launcher, { redis: true, nodeFlags });
  const site = { cluster, admin: cluster.client() };
  if (count === 1) await kv(site, 'namespace', 'alter', 'default', '--replication', '1', '--yes');
  if (count === 1)
    await kv(site, 'namespace', 'alter', 'default', '--default-consistency', flags.consistency);
  await new DataSet('small', 1_000, 100).load(site.admin);
  if (count === 1) await large.load(site.admin);
  const rates: Record<string, number> = { light: LIGHT_PER_SECOND, half: await halfRate(site) };
  const cells = flags.favour
    .split(',')
    .flatMap((favour) => flags.load.split(',').map((load) => ({ favour, load })));
  const rows: object[] = [];
  const alone = new Map<string, number>();
  for (const name of names)
    for (const { favour, load } of [{ favour: '', load: 'none' }, ...cells]) {
      const values = { favour: favour || 'balanced' };
      await site.admin.askAny(async (node, ms) => node.settings({ values, dryRun: false }, ms));
      const perSecond = rates[load] ?? 0;
      for (const [job, found] of await measureCell(site, defined(WORKS[name]), perSecond)) {
        const rate = found.rates.toSorted((a, b) => a - b)[found.rates.length >> 1]!;
        if (load === 'none') alone.set(job, rate);
        const reads = found.tally.all();
        rows.push({
          ...{ work: job, favour, readsPerSecond: perSecond, runs: found.rates.length },
          ...{ rate: rounded(rate), ofAlone: rounded(rate / (alone.get(job) ?? NaN)) },
          ...{ reads: reads.count, p99Ms: rounded(reads.percentile(99)) },
          // How late the reader itself was, mostly because it waited for a core.
          readerP99Ms: rounded(found.tally.startDelay.percentile(99)),
          failed: found.tally.failed,
        });
        process.stderr.write(`${JSON.stringify(rows.at(-1))}\n`);
      }
    }
  await site.admin.close();
  await cluster.stop();
  return rows;
}

function rounded(value: number): number {
  return Number(value.toPrecision(3));
}

function chosen(flag: 'work' | 'load', known: readonly string[]): readonly string[] {
  const unknown = flags[flag].split(',').find((name) => !known.includes(name));
  if (unknown === undefined) return flags[flag].split(',');
  throw new BadOption(`--${flag} takes ${known.join(', ')}, not "${unknown}"`);
}

chosen('load', ['light', 'half']);
const works = chosen('work', Object.keys(WORKS));
const onOneReplica = works.filter((name) => name !== 'repair');
const rows = [
  ...(onOneReplica.length > 0 ? await measureAll(1, onOneReplica) : []),
  ...(works.includes('repair') ? await measureAll(2, ['repair']) : []),
];
printReport('Work beside reads; rates in MB, or thousands of keys, a second', rows, flags);
