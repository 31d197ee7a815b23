import { GOAL_P99_MS } from '../../../src/cli/bench/rate-search.js';
import { Tally } from '../../../src/cli/bench/tally.js';
import { printReport } from '../../support/report.js';
import { counts, hasResult } from './counting.js';
import type { Options } from './options.js';
import { p99sOf, type Measured, type Round } from './rounds.js';

export interface Result {
  readonly rounds: readonly Round[];
  /** If it is not that of the options. */
  readonly load?: Options['load'];
  readonly facts?: Readonly<Record<string, number>>;
  /** Why the rounds do not show what the case is about. */
  readonly flaw?: string | undefined;
}

export function meanOf(
  rounds: readonly Measured[],
  name: Exclude<keyof Measured, 'tally'>,
): number {
  return rounds.reduce((sum, round) => sum + round[name], 0) / rounds.length;
}

/** Prints one case. With `steady`, it adds the ratios to that case's p99. */
export function printResult(
  name: string,
  { rounds, flaw, ...own }: Result,
  {
    json,
    rate,
    steady,
  }: { readonly json: boolean; readonly rate: number; readonly steady: Result | undefined },
): void {
  const floors = [...new Set(rounds.flatMap((round) => round.floors))];
  const usOf = (all: readonly Measured[]): number => (1e6 * meanOf(all, 'nodeCores')) / rate;
  const [nodeUs, floorUs] = [usOf(rounds), usOf(floors)];
  const facts = {
    ...own.facts,
    ...repeating(hasResult(rounds) ? rounds.filter(counts) : rounds),
    nodeUs,
    ...(floors.length > 0 && { floorUs, overFloor: nodeUs / floorUs }),
  };
  const counted = rounds.filter(counts).length;
  const noResult = flaw ?? (hasResult(rounds) ? undefined : 'too few rounds counted');
  const usable = (all: readonly Round[] = []) => (hasResult(all) ? all.filter(counts) : []);
  const rows = [
    ...rowsOf('counted', flaw === undefined ? usable(rounds) : [], usable(steady?.rounds)),
    ...rowsOf('all', rounds, steady?.rounds),
    ...rowsOf('floor', floors),
  ];
  if (json) {
    const head = { case: name, rounds: rounds.length, counted, noResult };
    process.stdout.write(`${JSON.stringify({ ...head, ...rounded(facts), rows })}\n`);
    return;
  }
  const verdict = noResult === undefined ? '' : `; no result: ${noResult}`;
  printReport(`${name}: ${counted} of ${rounds.length} rounds counted${verdict}`, rows, { json });
  printReport('', [rounded(facts)], { json });
  process.stdout.write('\n');
}

/** Figures that one stall cannot decide: the median round, and how many rounds met the target. */
export function repeating(rounds: readonly Measured[]) {
  const medianOf = (all: readonly number[]): number =>
    all.toSorted((a, b) => a - b)[Math.floor(all.length / 2)] ?? NaN;
  const p99s = rounds.map(p99sOf);
  const pings = rounds.map(({ tally }) => tally.of('ping')).filter(({ count }) => count > 0);
  return {
    medianWriteP99Ms: medianOf(p99s.map(([write = NaN]) => write)),
    medianReadP99Ms: medianOf(p99s.map(([, read = NaN]) => read)),
    roundsBelowGoal: p99s.filter((both) => Math.max(...both) < GOAL_P99_MS).length,
    ...(pings.length > 0 && { ownCoreP99Ms: medianOf(pings.map((one) => one.percentile(99))) }),
  };
}

function rowsOf(label: string, rounds: readonly Measured[], steady: readonly Measured[] = []) {
  const sumOf = (all: readonly Measured[]): Tally =>
    all.reduce((sum, { tally }) => sum.merge(tally.toData()), new Tally());
  const [sum, base] = [sumOf(rounds), sumOf(steady)];
  const shared = {
    failed: sum.failed + sum.missed,
    nodeCores: meanOf(rounds, 'nodeCores'),
    clientCores: meanOf(rounds, 'clientCores'),
    clientFullCollections: Math.round(rounds.length * meanOf(rounds, 'fullCollections')),
    nodesWaitMs: Math.round(1_000 * meanOf(rounds, 'nodeWait')),
    stealPercent: 100 * meanOf(rounds, 'steal'),
  };
  const operations = ['write', 'read'].filter((kind) => sum.of(kind).count > 0);
  return operations.map((operation, i) => {
    const { count, p50Ms, p99Ms, p999Ms, maxMs } = sum.of(operation).snapshot();
    const ratio = steady.length > 0 && { overSteady: p99Ms / base.of(operation).percentile(99) };
    const figures = { count, p50Ms, p99Ms, p999Ms, maxMs, ...ratio, ...(i === 0 && shared) };
    return { rounds: label, operation, ...rounded(figures) };
  });
}

export function rounded(figures: Readonly<Record<string, number>>): Record<string, number> {
  return Object.fromEntries(Object.entries(figures).map(([k, v]) => [k, Number(v.toFixed(2))]));
}
