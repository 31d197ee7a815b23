import { execFileSync, fork, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import type { KvClient } from '../../src/client/client.js';
import { connect } from '../../src/client/grpc/connect.js';
import { formatAddress } from '../../src/stdx/address.js';
import { medianOf } from '../../src/stdx/median.js';
import { closedLoop } from '../support/closed-loop.js';
import { DataSet } from '../support/data-set.js';
import { numberOf } from '../support/flags.js';
import { startRealCluster, type RealCluster } from '../support/real-cluster.js';
import { printReport } from '../support/report.js';
import { SteadyLoad } from '../support/steady-load.js';
import { cpuSeconds } from '../support/usage.js';

/**
 * Measures the change feed on three nodes: what it adds to a write, the delay of a change under the
 * design load, how fast a consumer catches up, and what an idle one costs.
 */
const { values: flags } = parseArgs({
  options: {
    only: { type: 'string', default: 'cost,delay,backlog,idle' },
    pairs: { type: 'string', default: '7' },
    seconds: { type: 'string', default: '2' },
    backlog: { type: 'string', default: '50000' },
    json: { type: 'boolean', default: false },
    consumer: { type: 'string' },
  },
});
const roundMs = numberOf('--seconds', flags.seconds) * 1000;
const pairs = numberOf('--pairs', flags.pairs);
/** As in `mission`. */
const WARM_UP_MS = 30_000;
const LAUNCHER = fileURLToPath(new URL('../../bin/run.js', import.meta.url));

/** Follows the feed from one message to the next, and replies with the delays since each write's version. */
async function serveAsConsumer(endpoints: string): Promise<void> {
  const client = await connect(endpoints);
  process.once('disconnect', () => void client.close());
  for (;;) {
    const [stop, delays] = [new AbortController(), [] as number[]];
    process.send?.([]);
    await once(process, 'message');
    const feed = client.changes({ signal: stop.signal });
    await feed.ready();
    process.once('message', () => stop.abort());
    process.send?.([]);
    try {
      for await (const { version } of feed) delays.push(Date.now() - (version?.ms ?? 0));
    } catch (error) {
      if (!stop.signal.aborted) throw error;
    }
    process.send?.(delays);
    await once(process, 'message');
  }
}

/** A consumer in a process of its own, where it does not delay the load. */
class Consumer {
  readonly #child: ChildProcess;
  readonly #started: Promise<unknown>;

  constructor({ endpoints }: RealCluster) {
    const list = endpoints.map(formatAddress).join();
    this.#child = fork(fileURLToPath(import.meta.url), ['--consumer', list]);
    this.#started = once(this.#child, 'message');
  }

  /** Follows while `work` runs, and returns the delays. */
  async during(work: () => Promise<void>): Promise<readonly number[]> {
    await this.#started;
    await this.#step();
    await work();
    const delays = await this.#step();
    await this.#step();
    return delays;
  }

  stop(): void {
    this.#child.kill();
  }

  async #step(): Promise<number[]> {
    this.#child.send('next');
    const signal = AbortSignal.timeout(30_000);
    return ((await once(this.#child, 'message', { signal })) as [number[]])[0];
  }
}

function operate({ endpoints }: RealCluster, line: string): void {
  const args = [LAUNCHER, ...line.split(' '), '-e', endpoints.map(formatAddress).join()];
  execFileSync(process.execPath, args, { stdio: 'ignore' });
}

/** Alternates between two namespaces of one cluster, of which one has its feed on. */
async function cost(cluster: RealCluster, client: KvClient): Promise<readonly object[]> {
  const rows: object[] = [];
  operate(cluster, 'namespace create off');
  operate(cluster, 'namespace create on --changes 1h');
  for (const [bytes, inFlight] of [
    [100, 64],
    [10_000, 4],
  ] as const) {
    const data = new DataSet(`cost${bytes}`, 2_000, bytes);
    const loop = { pids: cluster.pids, inFlight, durationMs: roundMs / 2 };
    const rounds = { off: [] as number[], on: [] as number[] };
    for (let i = -2; i < 2 * pairs; i++)
      for (const namespace of i % 2 === 0 ? (['off', 'on'] as const) : (['on', 'off'] as const)) {
        const round = await closedLoop(loop, (n) =>
          client.put(data.key(n), data.value(n), { namespace }),
        );
        if (i >= 0) rounds[namespace].push(round.nodesCpuUs);
      }
    rows.push({
      'value bytes': bytes,
      'in flight': inFlight,
      'off µs': medianOf(rounds.off).toFixed(0),
      'on µs': medianOf(rounds.on).toFixed(0),
      ratio: medianOf(rounds.on.map((us, at) => us / rounds.off[at]!)).toFixed(3),
      goal: '1.050',
    });
  }
  return rows;
}

async function delay(cluster: RealCluster, client: KvClient): Promise<readonly object[]> {
  const data = new DataSet('user', 2_000, 10_000);
  await data.load(client);
  const consumer = new Consumer(cluster);
  const mix = ['put', 'hit', 'hit', 'hit', 'hit', 'hit'] as const;
  const load = new SteadyLoad(client, data, { perSecond: 500, mix });
  const [alone, beside, delays] = [[] as number[], [] as number[], [] as number[]];
  const phase = async (p99s: number[]): Promise<void> => {
    const tally = load.nextPhase();
    await sleep(roundMs);
    load.nextPhase();
    p99s.push(tally.failed > 0 ? Infinity : tally.all().percentile(99));
  };
  try {
    await consumer.during(() => sleep(WARM_UP_MS));
    for (let i = 0; i < pairs; i++) {
      await phase(alone);
      delays.push(...(await consumer.during(() => phase(beside))));
    }
  } finally {
    consumer.stop();
    await load.stop();
  }
  delays.sort((a, b) => a - b);
  const row = {
    changes: delays.length,
    'delay p50 ms': medianOf(delays),
    'delay p99 ms': delays[Math.floor(0.99 * delays.length)],
    'load p99 alone ms': medianOf(alone).toFixed(1),
    'with consumer ms': medianOf(beside).toFixed(1),
  };
  return [row];
}

async function backlog(_: RealCluster, client: KvClient): Promise<readonly object[]> {
  const data = new DataSet('backlog', numberOf('--backlog', flags.backlog), 1_000);
  const cursor = await client.changes().ready();
  await data.load(client);
  const rows: object[] = [];
  for (const start of [{ cursor }, { cursor }, { cursor }, { snapshot: true }]) {
    const startMs = performance.now();
    let changes = 0;
    for await (const page of client.changes({ follow: false, ...start }).pages())
      changes += page.changes.length;
    const perSecond = Math.round((1000 * changes) / (performance.now() - startMs));
    rows.push({ from: Object.keys(start).join(), changes, 'changes/s': perSecond });
  }
  return rows;
}

async function idle(cluster: RealCluster): Promise<readonly object[]> {
  const consumer = new Consumer(cluster);
  const rows: object[] = [];
  const watch = async (consumers: number): Promise<void> => {
    const before = cpuSeconds(cluster.pids);
    await sleep(5 * roundMs);
    const share = (1000 * (cpuSeconds(cluster.pids) - before)) / (5 * roundMs);
    rows.push({ consumers, '% of a core, all nodes': (100 * share).toFixed(1) });
  };
  await watch(0);
  await consumer.during(() => watch(1)).finally(() => consumer.stop());
  return rows;
}

const PARTS = [
  ['idle', 'an idle cluster', idle],
  ['cost', "the nodes' CPU time for a quorum write, without a consumer", cost],
  ['delay', '500 operations a second on 10 KB values, one in six a write', delay],
  ['backlog', 'catching up with 1 KB values', backlog],
] as const;

async function measure(): Promise<void> {
  const cluster = await startRealCluster(3);
  const client = cluster.client();
  try {
    operate(cluster, 'namespace alter default --changes 1h');
    await client.put('opened', '', { timeoutMs: 60_000 });
    for (const [name, title, part] of PARTS)
      if (flags.only.split(',').includes(name))
        printReport(title, await part(cluster, client), flags);
  } finally {
    await client.close();
    await cluster.stop();
  }
}

await (flags.consumer === undefined ? measure() : serveAsConsumer(flags.consumer));
