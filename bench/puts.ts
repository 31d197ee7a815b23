import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { medianOf } from '../src/stdx/median.js';
import type { Round } from './closed-loop.js';
import { load } from './cluster.js';
import { startRealCluster } from './real-cluster.js';
import { printReport } from './report.js';

/**
 * Compares small quorum puts on this build and the build in `--before DIR`, alternating between two
 * clusters.
 */
const { values: flags } = parseArgs({
  options: { before: { type: 'string' }, json: { type: 'boolean', default: false } },
});
if (flags.before === undefined) {
  process.stderr.write('npm run bench -- puts --before DIR [--json]\n');
  process.exit(2);
}
const PAIRS = 7;
const ROUND_MS = 2_000;

const clusters = [
  await startRealCluster(3, join(flags.before, 'bin/run.js')),
  await startRealCluster(3),
];
const targets = clusters.map((cluster) => ({ client: cluster.client(), pids: cluster.pids }));

async function compare(valueBytes: number, inFlight: number): Promise<object> {
  const one = { operation: 'put', valueBytes, inFlight } as const;
  const pairs: (readonly [before: Round, now: Round])[] = [];
  for (let i = 0; i <= PAIRS; i++)
    pairs.push([await load(targets[0]!, one, ROUND_MS), await load(targets[1]!, one, ROUND_MS)]);
  const warm = pairs.slice(1);
  const ratio = (name: keyof Round): string =>
    medianOf(warm.map(([before, now]) => now[name] / before[name])).toFixed(2);
  return {
    valueBytes,
    inFlight,
    perSecond: medianOf(warm.map(([, now]) => Math.round(now.perSecond))),
    rateOverBefore: ratio('perSecond'),
    cpuOverBefore: ratio('nodesCpuUs'),
    p99OverBefore: ratio('p99Ms'),
    failed: pairs.flat().reduce((sum, { failed }) => sum + failed, 0),
  };
}

try {
  const rows = [];
  for (const valueBytes of [100, 1024])
    for (const inFlight of [256, 64]) rows.push(await compare(valueBytes, inFlight));
  printReport(
    `quorum puts, this build relative to the other, medians of ${PAIRS} pairs`,
    rows,
    flags,
  );
} finally {
  for (const { client } of targets) await client.close();
  for (const cluster of clusters) await cluster.stop();
}
