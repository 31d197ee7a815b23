import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { LevelDisk } from '../src/node/io/level/level-disk.js';
import { openStore } from '../src/node/store/open-store.js';
import { Store } from '../src/node/store/store.js';
import { printReport } from './report.js';
import { Bench, benchEnv, median, type Case, type Round } from './store.js';

/**
 * Measures the overhead of the hash tree. Two stores in one process, one with a tree and one
 * without, alternate on the same writes. Keys cover the whole ring, which is the worst case because
 * every page keeps changing. Data goes under TMPDIR.
 *
 *     node --import tsx bench/grid.ts [--rounds 7] [--json]
 */

const CASES: readonly Case[] = [
  { operation: 'put', valueBytes: 100, inFlight: 1024 },
  { operation: 'put', valueBytes: 1024, inFlight: 64 },
  { operation: 'overwrite', valueBytes: 1024, inFlight: 1024 },
  { operation: 'put', valueBytes: 10_240, inFlight: 64 },
  { operation: 'put', valueBytes: 10_240, inFlight: 256 },
];
/**
 * Small writes that touch every page of the tree, because a node pays for the first access to a
 * page only once.
 */
const WARM_UP: Case = { operation: 'put', valueBytes: 100, inFlight: 1024 };
const WARM_UP_COUNT = 20_000;
const ROUND_BYTES = 32 * 1024 * 1024;
const ROUND_COUNT = 30_000;

const flags = process.argv.slice(2);
const at = flags.indexOf('--rounds');
const rounds = at < 0 ? 7 : Number(flags[at + 1]);

const readiness = {
  fail: (error: Error) => {
    throw error;
  },
};

async function measure(what: Case): Promise<object> {
  const paths = [
    await mkdtemp(join(tmpdir(), 'kv-bench-grid-')),
    await mkdtemp(join(tmpdir(), 'kv-bench-grid-')),
  ];
  const [plainEnv, treeEnv] = paths.map((path) => benchEnv(new LevelDisk(path)));
  if (plainEnv === undefined || treeEnv === undefined) throw new Error('expected two paths');
  const plain = await Store.open({ env: plainEnv, readiness });
  const { store, hashTree } = await openStore({ env: treeEnv, readiness });
  const [without, with_] = [new Bench(plain), new Bench(store)];
  const count = Math.min(ROUND_COUNT, Math.floor(ROUND_BYTES / what.valueBytes));
  const pairs: (readonly [Round, Round])[] = [];
  try {
    for (const bench of [without, with_]) await bench.run(WARM_UP, WARM_UP_COUNT);
    for (let round = 0; round < rounds; round++) {
      // Alternate the order, because the second store may find the disk busier.
      const first = round % 2 === 0 ? without : with_;
      const one = await first.run(what, count);
      const other = await (first === without ? with_ : without).run(what, count);
      pairs.push(first === without ? [one, other] : [other, one]);
    }
  } finally {
    await hashTree.stop();
    await Promise.all([plain.close(), store.close()]);
    for (const path of paths) await rm(path, { recursive: true, force: true });
  }
  const of = (pick: (pair: readonly [Round, Round]) => number): number => median(pairs.map(pick));
  return {
    ...what,
    without: Math.round(of(([a]) => a.perSecond)),
    with: Math.round(of(([, b]) => b.perSecond)),
    rate: of(([a, b]) => b.perSecond / a.perSecond).toFixed(3),
    cpuUs: of(([a]) => a.cpuUs).toFixed(1),
    cpu: of(([a, b]) => b.cpuUs / a.cpuUs).toFixed(3),
    p99: of(([a, b]) => b.p99Ms / a.p99Ms).toFixed(2),
  };
}

const rows: object[] = [];
for (const what of CASES) rows.push(await measure(what));
printReport('a store with a hash tree relative to one without (medians of pairs)', rows, {
  json: flags.includes('--json'),
});
