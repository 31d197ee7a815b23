import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { KvClient } from '../src/client/client.js';
import { planProgress } from '../src/core/rebalance/plan-progress.js';
import { formatSize } from '../src/stdx/size.js';
import { sizeOf } from './flags.js';
import { plainCopyRate } from './join/plain-copy.js';
import { order, orderWhenAccepted } from './plans.js';
import { startRealCluster, type RealCluster } from './real-cluster.js';
import { printReport } from './report.js';
import { DataSet, SteadyLoad, type Phase } from './steady-load.js';

/**
 * Measures the speed of a join and its effect on latency. A fourth node joins three loaded nodes
 * under steady quorum traffic; latency is measured from each operation's scheduled start. Then a
 * fifth node joins with no rate limit or traffic, and its rate is compared with a plain LevelDB
 * copy over gRPC. All nodes and the client share this machine.
 */

const { values: flags } = parseArgs({
  options: {
    /** Total size of the 10 KB values, before replication. */
    data: { type: 'string', default: '1400MiB' },
    /** Operations per second, half puts and half gets. */
    rate: { type: 'string', default: '300' },
    /** Streaming limit in bytes per second for the join under load, or `none`. */
    limit: { type: 'string', default: '64MiB' },
    json: { type: 'boolean', default: false },
  },
});
const VALUE_BYTES = 10_240;
const OTHER_KEYS = 20_000;
const OTHER_BYTES = 1_024;
const BEFORE_MS = 30_000;
const MOST_MS = 20 * 60_000;
const NO_LIMIT = 16 * 1024 ** 3;
const dataBytes = sizeOf('--data', flags.data);
const limit = flags.limit === 'none' ? NO_LIMIT : sizeOf('--limit', flags.limit);
const rate = Number(flags.rate);

interface Moved {
  readonly seconds: number;
  readonly bytes: number;
  /** Measured from the first byte to the end of streaming. */
  readonly bytesPerSecond: number;
}

/** Starts a node, commits its join and waits for the plan to finish. */
async function join(
  cluster: RealCluster,
  client: KvClient,
  { name, lookMs }: { readonly name: string; readonly lookMs: number },
): Promise<Moved> {
  await cluster.add(name);
  await orderWhenAccepted(client, { action: 'commit' });
  const beganMs = performance.now();
  let bytes = 0;
  let movingMs = 0;
  let movedMs = 0;
  for (;;) {
    await sleep(lookMs);
    const view = await client.askAny((node, ms) => node.topology(ms));
    const nowMs = performance.now();
    if (view.plan === undefined)
      return {
        seconds: (nowMs - beganMs) / 1000,
        bytes,
        bytesPerSecond: (bytes * 1000) / (movedMs - movingMs),
      };
    if (nowMs - beganMs > MOST_MS) throw new Error(`${name} has not joined: ${view.plan.waitsFor}`);
    if (view.plan.step !== 'write-both') continue;
    if (movingMs === 0) movingMs = nowMs;
    const reports = view.preview?.nodes.map(({ report }) => report) ?? [];
    bytes = Math.max(bytes, planProgress(view.plan.id, reports).movedBytes);
    movedMs = nowMs;
  }
}

function row(what: string, { latency, failed }: Phase): object {
  const ms = (percentile: number): string => latency.percentile(percentile).toFixed(1);
  return {
    what,
    operations: latency.count,
    p50Ms: ms(50),
    p99Ms: ms(99),
    p999Ms: ms(99.9),
    failed,
  };
}

async function run(): Promise<void> {
  const cluster = await startRealCluster(3);
  const client = cluster.client();
  try {
    process.stderr.write(`writing ${formatSize(dataBytes)} of 10 KB values\n`);
    const other = new DataSet('other', OTHER_KEYS, OTHER_BYTES);
    await other.load(client);
    await new DataSet('data', Math.ceil(dataBytes / VALUE_BYTES), VALUE_BYTES).load(client);
    await order(client, { action: 'limit', bytesPerSecond: limit });
    // Let LevelDB finish compacting.
    await sleep(20_000);
    const load = new SteadyLoad(client, other, { perSecond: rate });
    const phases = new Map<string, Phase>();
    const measure = async <T>(name: string, action: () => Promise<T>): Promise<T> => {
      process.stderr.write(`${name}\n`);
      phases.set(name, load.nextPhase());
      return await action();
    };
    await measure('warm', () => sleep(5_000));
    await measure('before', () => sleep(BEFORE_MS));
    const joined = await measure('while n4 joins', () =>
      join(cluster, client, { name: 'n4', lookMs: 1_000 }),
    );
    await measure('after', () => sleep(BEFORE_MS));
    await load.stop();
    phases.delete('warm');
    await order(client, { action: 'limit', bytesPerSecond: NO_LIMIT });
    process.stderr.write('n5 joins\n');
    const alone = await join(cluster, client, { name: 'n5', lookMs: 250 });
    process.stderr.write('a plain copy\n');
    const copy = await plainCopyRate(Math.min(dataBytes, 512 * 1024 ** 2), VALUE_BYTES);
    const [before, during] = [phases.get('before'), phases.get('while n4 joins')];
    const p99 = (phase: Phase | undefined): number => phase?.latency.percentile(99) ?? NaN;
    printReport(
      `a join under ${rate} quorum operations per second`,
      [...phases].map(([name, phase]) => row(name, phase)),
      flags,
    );
    const moved = (name: string, { seconds, bytes, bytesPerSecond }: Moved): object => ({
      what: name,
      seconds: seconds.toFixed(1),
      moved: formatSize(bytes),
      rate: `${formatSize(bytesPerSecond)}/s`,
    });
    printReport(
      'data moved',
      [
        moved(`n4, limited to ${formatSize(limit)}/s, under load`, joined),
        moved('n5, without limit or load', alone),
        { what: 'a plain copy', rate: `${formatSize(copy)}/s` },
        { what: 'n5 relative to the plain copy', rate: (alone.bytesPerSecond / copy).toFixed(2) },
        {
          what: 'p99 while n4 joins relative to before',
          rate: (p99(during) / p99(before)).toFixed(2),
        },
      ],
      flags,
    );
  } finally {
    client.close();
    await cluster.stop();
  }
}

await run();
