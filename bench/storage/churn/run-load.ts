import { setTimeout as sleep } from 'node:timers/promises';
import { openLoop } from '../../../src/cli/bench/loops.js';
import { Tally } from '../../../src/cli/bench/tally.js';
import { clock } from '../../support/closed-loop.js';
import type { RealCluster } from '../../support/real-cluster.js';
import { median, rounded } from '../../support/trends.js';
import { bytesIn, cpuSeconds, diskWrittenBytes, memoryBytes } from '../../support/usage.js';
import { PurgeWatch } from './purge-watch.js';
import type { SessionCluster } from './session-cluster.js';
import { SERIES, type Outcome, type Sample } from './verdict.js';

const SAMPLE_MS = 10_000;
const MIB = 1024 * 1024;

interface Load {
  readonly perSecond: number;
  readonly durationMs: number;
  readonly ttlMs: number;
  readonly print: (line: string) => void;
}

/** Writes new keys at a steady rate, and prints a sample every few seconds. */
export async function runLoad(cluster: SessionCluster, load: Load): Promise<Outcome> {
  const { perSecond, durationMs, ttlMs, print } = load;
  const watch = new PurgeWatch((key) => cluster.isPurged(key));
  // A call counts in the sample in which it starts, and may end in a later one.
  let current = new Tally();
  const tallies = [current];
  const samples: Sample[] = [];
  const startMs = performance.now();
  let pickedIn = -1;
  const loop = { clock, perSecond, durationMs, tally: () => current };
  const running = openLoop(loop, async (n) => {
    const key = await cluster.put(n, ttlMs);
    if (pickedIn < samples.length) watch.add(key, performance.now() + ttlMs);
    pickedIn = samples.length;
  });
  const quarter = Math.ceil(durationMs / SAMPLE_MS / 4);
  const costs = [costsOf(cluster.nodes)];
  let slowedSamples = 0;
  let looking: Promise<void> | undefined;
  for (let number = 1; number <= 4 * quarter; number++) {
    const dueMs = (number * durationMs) / (4 * quarter);
    await sleep(Math.max(0, startMs + dueMs - performance.now()));
    const calls = current;
    current = new Tally();
    tallies.push(current);
    costs.push(costsOf(cluster.nodes));
    const sample = await sampleOf(cluster.nodes, dueMs / 1000);
    samples.push(sample);
    const slowed = await cluster.nodes.metricSums('kv_backlog_slows_writers');
    if (slowed.some((one) => one > 0)) slowedSamples += 1;
    // A slow look must not delay the next sample.
    looking ??= watch
      .look(performance.now())
      .catch((error: unknown) => current.fail(error))
      .finally(() => (looking = undefined));
    const each = perKey(costs.slice(-2), calls);
    print(
      [
        `${Math.round(sample.seconds)} s`,
        ...SERIES.map((series) => `${series} ${sample[series].map(Math.round).join(' ')}`),
        `p99 ${rounded(calls.all().percentile(99))} ms`,
        `a key ${each.cpuMicros} µs ${each.writtenBytes} B`,
        `purged ${watch.delaysMs.length}, longest wait ${Math.round(watch.longestMs / 1000)} s`,
        `failed ${tallies.reduce((sum, one) => sum + one.failed + one.missed, 0)}`,
        `slowed ${slowedSamples}`,
      ].join(', '),
    );
  }
  await Promise.all([running, looking]);
  const all = sumOf(tallies);
  const half = sumOf(tallies.slice(2 * quarter));
  for (const { count, code, message } of all.failures.values())
    print(`${count} calls failed with ${code}: ${message}`);
  return {
    samples,
    slowedSamples,
    puts: all.succeeded,
    failedCalls: all.failed + all.missed,
    p99Ms: half.all().percentile(99),
    purgedKeys: watch.delaysMs.length,
    medianPurgeMs: median(watch.delaysMs),
    longestPurgeMs: watch.longestMs,
    ...perKey(costs.slice(2 * quarter), half),
  };
}

function sumOf(tallies: readonly Tally[]): Tally {
  return tallies.reduce((sum, one) => sum.merge(one.toData()), new Tally());
}

type Costs = Pick<Outcome, 'cpuMicros' | 'writtenBytes'>;

/** What the average node has used since its start. */
function costsOf({ pids }: RealCluster): Costs {
  return {
    cpuMicros: (1e6 * cpuSeconds(pids)) / pids.length,
    writtenBytes: diskWrittenBytes(pids) / pids.length,
  };
}

function perKey(costs: readonly Costs[], { succeeded }: Tally): Costs {
  const each = (field: keyof Costs): number =>
    Math.round((costs[costs.length - 1]![field] - costs[0]![field]) / succeeded);
  return { cpuMicros: each('cpuMicros'), writtenBytes: each('writtenBytes') };
}

async function sampleOf(nodes: RealCluster, seconds: number): Promise<Sample> {
  return {
    seconds,
    tombstones: await nodes.metricSums('kv_namespace_tombstones'),
    diskMiB: nodes.pids.map((_, at) => bytesIn(nodes.directoryOf(`n${at + 1}`)) / MIB),
    memoryMiB: nodes.pids.map((pid) => memoryBytes(pid) / MIB),
  };
}
