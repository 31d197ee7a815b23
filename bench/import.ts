import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs, promisify } from 'node:util';
import { medianOf } from '../src/stdx/median.js';
import { numberOf } from './flags.js';
import { startRealCluster } from './real-cluster.js';
import { printReport } from './report.js';

/**
 * Compares `kv import`, timed from process start to exit, with `putMany` of the same records on a
 * connected, warm client. `--large` adds a round with ten times the rows, to compare peak memory.
 */
const { values: flags } = parseArgs({
  options: {
    rows: { type: 'string', default: '20000' },
    rounds: { type: 'string', default: '5' },
    large: { type: 'boolean', default: false },
    json: { type: 'boolean', default: false },
  },
});
const ROWS = numberOf('--rows', flags.rows);
const ROUNDS = numberOf('--rounds', flags.rounds);
const LAUNCHER = fileURLToPath(new URL('../bin/run.js', import.meta.url));
/** Prints the command's own peak. `maxRSS` would include the memory of the parent at the fork. */
const PEAK_PROBE =
  "process.on('exit', () => console.error(require('fs').readFileSync('/proc/self/status', 'utf8')));";

const dir = mkdtempSync(join(tmpdir(), 'kv-bench-import-'));
const [table, probe] = [join(dir, 'products.csv'), join(dir, 'probe.cjs')];
const cluster = await startRealCluster(3);
const client = cluster.client();
const endpoints = cluster.endpoints.map(({ host, port }) => `${host}:${port}`).join();
let runs = 0;

async function compare(rows: number, rounds: number): Promise<object> {
  const products = Array.from({ length: rows }, (_, i) => ({
    sku: String(i).padStart(8, '0'),
    name: `Cast iron teapot no. ${i}`,
    price: ((i % 9000) / 100).toFixed(2),
    stock: String(i % 500),
    added: '2026-01-15',
  }));
  const lines = products.map((one) => `${Object.values(one).join()}\n`);
  writeFileSync(table, `sku,name,price,stock,added\n${lines.join('')}`);
  const results = [];
  for (let round = 0; round < rounds; round++, runs++) {
    const entries = products.map((one) => [`a${runs}:${one.sku}`, JSON.stringify(one)] as const);
    const beganMs = performance.now();
    await client.putMany(entries);
    const libraryMs = performance.now() - beganMs;
    const { stderr } = await promisify(execFile)(
      process.execPath,
      ['-r', probe, LAUNCHER, 'import', table, '--key', `b${runs}:{sku}`, '-e', endpoints],
      { timeout: 600_000 },
    );
    const importMs = performance.now() - beganMs - libraryMs;
    results.push({ libraryMs, importMs, peakKiB: Number(/VmHWM:\s*(\d+)/.exec(stderr)?.[1]) });
  }
  const medianMs = medianOf(results.map((one) => one.importMs));
  return {
    rows,
    importMs: Math.round(medianMs),
    importPerSecond: Math.round((1000 * rows) / medianMs),
    putManyPerSecond: Math.round((1000 * rows) / medianOf(results.map((one) => one.libraryMs))),
    rateOverPutMany: medianOf(results.map((one) => one.libraryMs / one.importMs)).toFixed(2),
    peakMiB: Math.round(Math.max(...results.map((one) => one.peakKiB)) / 1024),
  };
}

try {
  writeFileSync(probe, PEAK_PROBE);
  await compare(ROWS, 1);
  const report = [await compare(ROWS, ROUNDS)];
  if (flags.large) report.push(await compare(10 * ROWS, 1));
  printReport('kv import of a CSV file against putMany, 3 nodes; goal: 0.50', report, flags);
} finally {
  await client.close();
  await cluster.stop();
  rmSync(dir, { recursive: true });
}
