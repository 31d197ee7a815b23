import { parseArgs } from 'node:util';
import { GOAL_P99_MS } from '../../src/cli/bench/rate-search.js';
import { sizeOf } from '../support/flags.js';
import { startRealCluster } from '../support/real-cluster.js';
import { printReport } from '../support/report.js';

/**
 * Runs `kv bench` on three nodes, for each of `--sizes`: once to find the highest rate with a p99 below
 * 10 ms, and once as fast as the nodes can go. There are five quorum reads for each write.
 */
const { values: flags } = parseArgs({
  options: {
    sizes: { type: 'string', default: '100,1000,10000' },
    duration: { type: 'string', default: '30s' },
    json: { type: 'boolean', default: false },
  },
});
const sizes = flags.sizes.split(',').map((size) => sizeOf('--sizes', size));
const LOADS = { quick: ['--p99', `${GOAL_P99_MS}ms`], highest: ['--concurrency', '256'] };

interface BenchResult {
  readonly perSecond: number;
  readonly failed: number;
  readonly total: { readonly p99Ms: number };
}

const cluster = await startRealCluster(3);

/** Each run drops its namespace, and that work must not slow the next. */
async function cleanedUp(): Promise<void> {
  for (const node of ['n1', 'n2', 'n3']) await cluster.kv('job', 'watch', `drop-${node}`);
}

const rows = [];
try {
  for (const bytes of sizes)
    for (const [load, options] of Object.entries(LOADS)) {
      const shared = ['--value-size', String(bytes), '--duration', flags.duration, '--json'];
      // A missed goal ends the command with an error, but is a result too.
      const stdout = await cluster.attempt('bench', ...options, ...shared);
      const { result } = JSON.parse(stdout) as { readonly result?: BenchResult };
      if (result === undefined) throw new Error(`kv bench failed: ${stdout}`);
      const { perSecond, failed, total } = result;
      const p99Ms = Number(total.p99Ms.toFixed(2));
      const size = bytes % 1000 === 0 ? `${bytes / 1000}KB` : `${bytes}B`;
      rows.push({ size, load, perSecond: Math.round(perSecond), p99Ms, failed });
      await cleanedUp();
    }
} finally {
  await cluster.stop();
}
printReport('operations a second on three nodes', rows, flags);
