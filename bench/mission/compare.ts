import { printReport } from '../report.js';
import type { LoadOptions } from './options.js';
import { GOAL_P99_MS, RateSearch } from '../../src/cli/bench/rate-search.js';
import type { Load, Rounds, Summary } from './rounds.js';

const SEARCH_MAX_ROUNDS = 30;

/** Measures the stores in alternating rounds, searches for their highest rates, and prints both. */
export async function compare(
  title: string,
  stores: ReadonlyMap<string, Rounds>,
  options: LoadOptions,
): Promise<void> {
  process.stderr.write('warming up\n');
  for (const rounds of stores.values()) await rounds.trial(options.warmUp);
  const rows: object[] = [];
  for (let round = 1; round <= options.rounds; round++)
    for (const [store, rounds] of stores) {
      const summary = await rounds.measure(options.round);
      process.stderr.write(progressLine(`round ${round} of ${options.rounds}, ${store}`, summary));
      rows.push(...latencyRows(summary, { round, store }));
    }
  const totals = new Map<string, Summary>();
  for (const [store, rounds] of stores) totals.set(store, await rounds.total());
  for (const [store, total] of totals) rows.push(...latencyRows(total, { round: 'all', store }));
  printReport(title, rows, options);
  printReport(
    'cores used, and ms per second that main threads waited for a core',
    [...totals].map(([store, total]) => ({ store, ...usageRow(total) })),
    options,
  );
  const [kv, floor] = [totals.get('kv'), totals.get('floor')];
  if (kv !== undefined && floor !== undefined)
    printReport('kv divided by the floor', [ratioRow(kv, floor)], options);
  if (options.search === undefined) return;
  const highest = await highestRows(stores, options.search);
  printReport(`the highest rate that keeps p99 below ${GOAL_P99_MS} ms`, highest, options);
}

async function highestRows(stores: ReadonlyMap<string, Rounds>, first: Load): Promise<object[]> {
  const rows: object[] = [];
  for (const [store, rounds] of stores) {
    process.stderr.write(`searching for the highest rate of ${store}\n`);
    const load = await highestLoad(rounds, first);
    rows.push({ store, writes: load?.writes ?? 'none', reads: load?.reads ?? 'none' });
  }
  return rows;
}

/**
 * Scales `load` to find the highest rate at which writes and reads both meet the latency goal.
 * Returns undefined if no rate does.
 */
async function highestLoad(rounds: Rounds, load: Load): Promise<Load | undefined> {
  const given = load.writes + load.reads;
  const scaled = (rate: number): Load => ({
    writes: Math.round((load.writes * rate) / given),
    reads: Math.round((load.reads * rate) / given),
    durationMs: load.durationMs,
  });
  const search = new RateSearch(given);
  for (let i = 0; i < SEARCH_MAX_ROUNDS && !search.holding; i++) {
    const tried = scaled(search.rate);
    const { write, read, behind } = await rounds.trial(tried);
    const p99Ms = Math.max(write.p99Ms, read.p99Ms);
    process.stderr.write(
      `  ${tried.writes} writes, ${tried.reads} reads: p99 ${p99Ms.toFixed(1)} ms\n`,
    );
    search.evaluate({ p99Ms, behind: behind || write.failed + read.failed > 0 });
  }
  return search.found === undefined ? undefined : scaled(search.found);
}

function latencyRows({ write, read }: Summary, labels: object): readonly object[] {
  return Object.entries({ write, read }).map(([operation, one]) => ({
    ...labels,
    ...{ operation, answered: one.count - one.failed, failed: one.failed },
    ...{ p50Ms: one.p50Ms.toFixed(1), p99Ms: one.p99Ms.toFixed(1), p999Ms: one.p999Ms.toFixed(1) },
    ...{ maxMs: one.maxMs.toFixed(0), stalls: one.stalls },
    longestMs: one.longestStallMs.toFixed(0),
  }));
}

function usageRow(usage: Summary): object {
  return {
    nodeCores: usage.nodeCores.toFixed(2),
    clientCores: usage.clientCores.toFixed(2),
    nodesWaitMs: (1_000 * usage.nodeWait).toFixed(0),
    clientWaitMs: (1_000 * usage.clientWait).toFixed(0),
    stealPercent: (100 * usage.steal).toFixed(1),
  };
}

function progressLine(label: string, { write, read, nodeCores, steal }: Summary): string {
  const p99 = `p99 ${write.p99Ms.toFixed(1)} ms for writes, ${read.p99Ms.toFixed(1)} ms for reads`;
  return `${label}: ${p99}; ${nodeCores.toFixed(2)} cores; steal ${(100 * steal).toFixed(1)} %\n`;
}

function ratioRow(kv: Summary, floor: Summary): object {
  const ratio = (of: (summary: Summary) => number): string =>
    of(floor) === 0 ? '' : (of(kv) / of(floor)).toFixed(2);
  return {
    writeP99: ratio(({ write }) => write.p99Ms),
    readP99: ratio(({ read }) => read.p99Ms),
    nodeCores: ratio(({ nodeCores }) => nodeCores),
    nodesWait: ratio(({ nodeWait }) => nodeWait),
  };
}
