import { pathToFileURL } from 'node:url';
import Table from 'cli-table3';
import { Ring } from '../../src/core/ring/ring.js';
import { moveFiguresOf, ringFiguresOf } from '../../src/sim/ring/ring-figures.js';
import { growRing, type RingLayout } from '../../src/sim/ring/ring-layout.js';
import { medianOf } from '../../src/stdx/median.js';
import { jsonOption } from '../support/flags.js';

/**
 * Measures the balance of token allocation and the cost of a join. Nodes join one at a time at RF
 * 3, using the production code. Figures are medians over five fixed seeds. `kv sim ring` shows one
 * layout of any size.
 *
 * With racks, the imbalance is the worst within any rack, because nodes in racks of 34 and 33
 * cannot hold equal shares. With equal racks it is also the imbalance of the whole ring. Times are
 * CPU time, which varies less on a busy machine.
 *
 *     node --import tsx bench/ring/allocation.ts [--json]
 */
const SEEDS = ['alpha', 'beta', 'gamma', 'delta', 'epsilon'];
const BIG = 300;
/** Only the last joins, into the largest rings, are timed. */
const TIMED_JOINS = 20;

/** Results for one layout, at one size or the worst of sizes 3 to 12. */
interface Row extends RingLayout {
  readonly nodes: string;
  /** Largest replicated share divided by the mean. */
  readonly replicated: number;
  readonly primary: number;
  /**
   * Fraction of replicas moved by the last join, times the node count. 1 is the new node's fair
   * share.
   */
  readonly moved: number;
  readonly replicaSets: number;
  readonly fatalPairsPercent: number;
  readonly msPerJoin: number;
}

type Measures = Omit<Row, keyof RingLayout | 'nodes'>;

const LAYOUTS: readonly RingLayout[] = (['allocated', 'random'] as const).flatMap((tokens) =>
  [128, 16].flatMap((vnodes) =>
    [1, 3].map((racks) => ({ tokens, vnodes, racks, replicationFactor: 3 })),
  ),
);

/** Measures every layout and prints a table, or one JSON document. */
export function run({ json }: { readonly json: boolean }): void {
  const rows = LAYOUTS.flatMap(measureLayout);
  if (json) {
    console.log(JSON.stringify({ bench: 'allocation', seeds: SEEDS, rows }));
    return;
  }
  const table = new Table({
    style: { head: [], border: [] },
    head: ['tokens', 'racks', 'nodes', 'max/mean', 'primary', 'moved', 'sets', 'fatal pairs', 'ms'],
  });
  for (const row of rows) {
    table.push([
      `${row.vnodes} ${row.tokens}`,
      row.racks,
      row.nodes,
      row.replicated.toFixed(4),
      row.primary.toFixed(3),
      row.moved.toFixed(3),
      row.replicaSets,
      `${row.fatalPairsPercent.toFixed(1)} %`,
      row.msPerJoin.toFixed(1),
    ]);
  }
  console.log(table.toString());
}

function measureLayout(layout: RingLayout): readonly Row[] {
  const runs = SEEDS.map((seed) => measureGrowth(layout, seed));
  return [
    { ...layout, nodes: '3..12', ...medians(runs.map((one) => one.small)) },
    { ...layout, nodes: `${BIG}`, ...medians(runs.map((one) => one.big)) },
  ];
}

function measureGrowth(layout: RingLayout, seed: string): { small: Measures; big: Measures } {
  const costs: number[] = [];
  const rings = growRing(layout, { nodes: BIG, seed }, (choose) => timed(costs, choose));
  const small: Measures[] = [];
  let [before, after] = [Ring.of([]), Ring.of([])];
  for (const ring of rings) {
    [before, after] = [after, ring];
    const nodes = ring.members.length;
    if (nodes >= 3 && nodes <= 12) small.push(measureRing([before, after], layout, costs));
  }
  return { small: worst(small), big: measureRing([before, after], layout, costs) };
}

function timed<T>(costsMs: number[], work: () => T): T {
  const before = process.cpuUsage();
  const result = work();
  const { user, system } = process.cpuUsage(before);
  costsMs.push((user + system) / 1000);
  return result;
}

function measureRing(
  [before, after]: readonly [Ring, Ring],
  layout: RingLayout,
  costsMs: readonly number[],
): Measures {
  const { replicated, primary, replicaSets, fatalPairs } = ringFiguresOf(after, layout);
  return {
    replicated,
    primary,
    // Up to the replication factor, every new node receives all data, so placement does not matter.
    moved: after.members.length > 3 ? moveFiguresOf(before, after, layout).fairShares : 1,
    replicaSets,
    fatalPairsPercent: 100 * fatalPairs,
    msPerJoin: medianOf(costsMs.slice(-TIMED_JOINS)),
  };
}

/** The worst of each measure over several sizes. */
function worst(sizes: readonly Measures[]): Measures {
  return combine(sizes, (values) => Math.max(...values));
}

function medians(runs: readonly Measures[]): Measures {
  return combine(runs, medianOf);
}

function combine(all: readonly Measures[], how: (values: readonly number[]) => number): Measures {
  const of = (name: keyof Measures): number => how(all.map((measures) => measures[name]));
  return {
    replicated: of('replicated'),
    primary: of('primary'),
    moved: of('moved'),
    replicaSets: of('replicaSets'),
    fatalPairsPercent: of('fatalPairsPercent'),
    msPerJoin: of('msPerJoin'),
  };
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) {
  run(jsonOption());
}
