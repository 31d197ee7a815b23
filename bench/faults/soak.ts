import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { openLoop } from '../../src/cli/bench/loops.js';
import { Tally } from '../../src/cli/bench/tally.js';
import type * as Library from '../../src/client/package-entry.js';
import { formatAddress } from '../../src/stdx/address.js';
import { LIBRARY } from './availability/options.js';
import { clock } from '../support/closed-loop.js';
import { DataSet } from '../support/data-set.js';
import { startRealCluster } from '../support/real-cluster.js';
import { printReport } from '../support/report.js';
import { rounded, trendRow } from '../support/trends.js';
import { optionsOf, type Options } from './soak/options.js';
import { Upkeep } from './soak/upkeep.js';
import { problemsOf, trendsOf, type Sample } from './soak/verdict.js';
import { Workload } from './soak/workload.js';
import {
  bytesUnder,
  coreWaitSeconds,
  cpuSeconds,
  descriptorCount,
  memoryBytes,
} from '../support/usage.js';

/**
 * Runs three nodes for hours, and checks that nothing grows and that every key is right.
 * docs/internals/benchmarking.md describes the load and the rules.
 *
 *     npm run bench -- soak [--minutes 120] [--share 0.25] [--data 256MiB] [--samples FILE]
 *       [--modes lww,serial,siblings] [--build DIR] [--json]
 */
const options = parsedOptions();
const NODES = ['n1', 'n2', 'n3'];
/** The caches must be full long before the second half, or their growth would look like a leak. */
const NODE_FLAGS = ['--memory', '256MiB'];
const SAMPLES_PER_LINE = 6;
const REPORTS_MAX = 200;
const MIB = 1024 * 1024;

let reports = 0;

function parsedOptions(): Options {
  try {
    if (process.platform !== 'linux') throw new Error('this benchmark needs Linux');
    return optionsOf(process.argv.slice(2));
  } catch (error) {
    process.stderr.write(`${(error as Error).message}\n`);
    return process.exit(2);
  }
}

function print(line: string): void {
  process.stderr.write(`${new Date().toISOString().slice(11, 19)} ${line}\n`);
}

function report(problem: string): void {
  if (++reports <= REPORTS_MAX) print(problem);
}

async function sampleOf(seconds: number, calls: Tally): Promise<Sample> {
  const tombstones = await cluster.metricSums('kv_namespace_tombstones');
  return {
    seconds,
    nodes: NODES.map((name, at) => ({
      name,
      memoryMiB: rounded(memoryBytes(cluster.pids[at]!) / MIB),
      descriptors: descriptorCount(cluster.pids[at]!),
      diskMiB: rounded(bytesUnder(cluster.directoryOf(name)) / MIB),
      tombstones: tombstones[at] ?? NaN,
    })),
    backupsMiB: rounded(bytesUnder(backupDir) / MIB),
    writeP99Ms: rounded(calls.of('write').percentile(99)),
    readP99Ms: rounded(calls.of('read').percentile(99)),
  };
}

function progressOf({ seconds, nodes, backupsMiB, writeP99Ms, readP99Ms }: Sample): string {
  const each = (field: 'memoryMiB' | 'descriptors' | 'diskMiB' | 'tombstones'): string =>
    nodes.map((node) => Math.round(node[field])).join(' ');
  return [
    `minute ${rounded(seconds / 60)} of ${options.durationMs / 60_000}`,
    `memory ${each('memoryMiB')} MiB`,
    `descriptors ${each('descriptors')}`,
    `disk ${each('diskMiB')} MiB`,
    `tombstones ${each('tombstones')}`,
    `backups ${Math.round(backupsMiB)} MiB`,
    `p99 write ${writeP99Ms} read ${readP99Ms} ms`,
    `failed ${all.failed + all.missed}`,
  ].join(', ');
}

/** Sends the load, and samples until it ends. */
async function measure(): Promise<readonly Sample[]> {
  const { durationMs, sampleMs, rate: perSecond, writeShare } = options;
  const kindOf = (n: number) =>
    Math.floor((n + 1) * writeShare) > Math.floor(n * writeShare) ? 'write' : 'read';
  // A call counts in the sample in which it ends, so the loop gets one tally, which is drained.
  const current = new Tally();
  const loop = { clock, perSecond, durationMs, kindOf, tally: () => current };
  const startMs = performance.now();
  const load = openLoop(loop, (n) => workload.call(kindOf(n)));
  const samples: Sample[] = [];
  const count = Math.round(durationMs / sampleMs);
  for (let number = 1; number <= count; number++) {
    const dueMs = (number * durationMs) / count;
    await (number < count ? sleep(Math.max(0, startMs + dueMs - performance.now())) : load);
    const calls = drain(current);
    for (const one of calls.failures.values())
      report(`${one.count} calls failed with ${one.code}: ${one.message}`);
    all.merge(calls.toData());
    if (number > count / 2) lastHalf.merge(calls.toData());
    else workload.byMode = new Tally();
    const sample = await sampleOf(dueMs / 1_000, calls);
    samples.push(sample);
    // These are not judged. They are totals, and tell a busy machine from a slow store.
    const counts = {
      calls: all.all().count,
      failedCalls: all.failed + all.missed,
      nodeCpuSeconds: rounded(cpuSeconds(cluster.pids)),
      nodeCoreWaitSeconds: rounded(coreWaitSeconds(cluster.pids)),
    };
    appendFileSync(options.samples, `${JSON.stringify({ ...sample, ...counts })}\n`);
    if (number % SAMPLES_PER_LINE === 0) print(progressOf(sample));
    await upkeep.noteBackup();
  }
  return samples;
}

/** Returns what a tally has counted, and empties it. */
function drain(tally: Tally): Tally {
  const counted = new Tally().merge(tally.toData());
  tally.kinds.clear();
  tally.failures.clear();
  tally.succeeded = tally.failed = tally.missed = 0;
  return counted;
}

// Exiting stops the nodes and deletes their data.
for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(name, () => process.exit(130));
mkdirSync(dirname(options.samples), { recursive: true });
writeFileSync(options.samples, '');
print(`the samples go to ${options.samples}`);

const launcher = join(options.build, 'bin/run.js');
const cluster = await startRealCluster(NODES.length, launcher, { nodeFlags: NODE_FLAGS });
const backupDir = cluster.directoryOf('backups');
const endpoints = cluster.endpoints.map(formatAddress).join();
const library = pathToFileURL(join(options.build, LIBRARY)).href;
const client = await ((await import(library)) as typeof Library).connect(endpoints);
const { keys, valueBytes, periodMs } = options;
const workload = new Workload(client, new DataSet('soak', keys, valueBytes), {
  report,
  modes: options.modes,
});
const upkeep = new Upkeep({ launcher, endpoints, client, periodMs, report });
const [all, lastHalf] = [new Tally(), new Tally()];

await upkeep.createNamespaces();
print(`writing ${keys} keys`);
await workload.fill();
await upkeep.scheduleBackups(backupDir);
const periods = Math.floor(options.durationMs / periodMs);
// A repair may outlast the load, and the idle time would then pass for the end of the run.
const measured = measure().then(async (taken) => {
  // The first half includes the start, at which the nodes compile their code.
  const ofHalf = await upkeep.latency(options.durationMs / 2);
  print(`kv latency\n${await upkeep.latency(options.durationMs)}`);
  return [taken, ofHalf] as const;
});
const [[samples, explanation]] = await Promise.all([measured, upkeep.repair(periods)]);
print(`kv latency\n${explanation}`);
if (options.json) printReport('kv latency for the last half', [{ explanation }], options);
print('reading every key');
const unreadKeys = await workload.verify();

const trends = trendsOf(samples);
const counts = {
  calls: all.all().count,
  failedCalls: all.failed + all.missed,
  wrongReads: workload.wrongReads,
  unreadKeys,
  periods,
  backups: upkeep.backups.size,
  repairs: upkeep.repairs,
};
const problems = problemsOf(trends, counts);
printReport('the last half of the run', trends.map(trendRow), options);
const modes = options.modes.map((mode) => ({
  mode,
  writeP99Ms: rounded(workload.byMode.of(`${mode} write`).percentile(99)),
  readP99Ms: rounded(workload.byMode.of(`${mode} read`).percentile(99)),
}));
printReport('each mode in the last half', modes, options);
const result = {
  keys,
  newKeys: workload.newKeys,
  ...counts,
  lastHalfWriteP99Ms: rounded(lastHalf.of('write').percentile(99)),
  lastHalfReadP99Ms: rounded(lastHalf.of('read').percentile(99)),
  verdict: problems.length === 0 ? 'passed' : 'failed',
};
printReport('result', [result], options);
for (const problem of problems) print(problem);
process.exit(problems.length === 0 ? 0 : 1);
