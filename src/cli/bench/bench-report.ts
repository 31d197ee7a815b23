import { formatDuration } from '../../stdx/duration.js';
import { formatLatency, formatRate, formatShare } from '../../stdx/figures.js';
import type { Histogram } from '../../stdx/histogram.js';
import { countOf } from '../../stdx/wording.js';
import type { CommandResult } from '../base-command.js';
import { EXIT } from '../errors/exit-codes.js';
import type { Warning } from '../output/envelope.js';
import { document, flow } from '../output/lines.js';
import type { RenderOptions } from '../output/render-options.js';
import { cleanText } from '../output/show-key.js';
import { renderTable, type Column } from '../output/table.js';
import type { PhaseResults } from './bench-jobs.js';
import type { BenchResult, Schedule } from './phases.js';
import { Tally } from './tally.js';
import { WRONG_READS } from './verifier.js';
import type { WorkloadSpec } from './workload.js';

interface Run extends BenchResult {
  readonly schedule: Schedule;
  readonly spec: WorkloadSpec;
  readonly isComplete: boolean;
}

type View = ReturnType<typeof viewOf>;
type Row = View['total'] & { readonly kind: string };

const BOUNDS_MS = [0.1, 1, 10, 100, 1e3, 1e4, 1e5, 1e6].flatMap((ms) => [ms, 2 * ms, 5 * ms]);
const MAX_BUSY = 0.85;
/** Late starts matter if they exceed the timers' resolution and this share of the p99. */
const MAX_DELAY = { ms: 2, share: 1 / 3 };
const LATENCIES = [['MEAN', 'meanMs'], ['P50', 'p50Ms'], ['P95', 'p95Ms'], ['P99', 'p99Ms'], ['P99.9', 'p999Ms'], ['MAX', 'maxMs']] as const; // oxfmt-ignore
const COLUMNS: readonly Column<Row>[] = [
  { title: 'OPERATION', cell: (row) => row.kind },
  { title: 'COUNT', align: 'right', cell: (row) => String(row.count) },
  ...LATENCIES.map(([title, field]): Column<Row> => {
    const drop = title === 'P99' ? undefined : 1;
    return { title, drop, align: 'right', cell: (row) => formatLatency(row[field]) };
  }),
];

/** Summarises a phase so far: `1200/s  p99 4.1ms  2 failed`. */
export function progressText(measured: PhaseResults): string {
  const { tally } = measured;
  const p99 = tally.kinds.size === 0 ? '' : `  p99 ${formatLatency(tally.all().percentile(99))}`;
  return `${formatRate(rateOf(measured))}/s${p99}${tally.failed > 0 ? `  ${tally.failed} failed` : ''}`;
}

export function benchReport(run: Run): CommandResult & { readonly warnings: readonly Warning[] } {
  const result = viewOf(run);
  const text = (options: RenderOptions): string => render(result, options);
  return { result, text, exit: exitOf(result), warnings: warningsOf(result) };
}

function viewOf({ steps, total, schedule, spec, isComplete }: Run) {
  const last = steps.at(-1);
  const measured = last ?? { tally: new Tally(), elapsedMs: 0, busy: 0 };
  const { tally, elapsedMs, busy } = measured;
  const { workers: jobs, isFresh: checksFreshness, ...workload } = spec;
  const { p99: p99Ms, rate, concurrency } = schedule;
  const isSearch = p99Ms !== undefined && (rate ?? concurrency) === undefined;
  const trials = steps.map(({ load, passed, tally: one }) => ({
    ...load,
    p99Ms: one.all().percentile(99),
    passed,
  }));
  return {
    complete: isComplete,
    workload,
    load: last?.load,
    elapsedMs,
    perSecond: rateOf(measured),
    succeeded: tally.succeeded,
    failed: tally.failed,
    missed: tally.missed,
    total: tally.all().snapshot(),
    operations: Object.fromEntries(
      [...tally.kinds.keys()].sort().map((kind) => [kind, tally.of(kind).snapshot()]),
    ),
    histogram: bucketsOf(tally.all()),
    failures: [...tally.failures.values()].filter(({ code }) => !(code in WRONG_READS)),
    wrongReads: [...total.failures.values()].filter(({ code }) => code in WRONG_READS),
    checksFreshness,
    goal: p99Ms === undefined || !isComplete ? undefined : { p99Ms, met: last?.passed === true },
    search: isSearch ? trials : undefined,
    generator: { jobs, busy, startDelayP99Ms: tally.startDelay.percentile(99) },
  };
}

function rateOf({ tally, elapsedMs }: PhaseResults): number {
  return elapsedMs === 0 ? 0 : (1000 * tally.succeeded) / elapsedMs;
}

function bucketsOf(all: Histogram): readonly { belowMs: number; count: number }[] {
  return BOUNDS_MS.flatMap((belowMs, i) => {
    const before = all.countBelow(BOUNDS_MS[i - 1] ?? 0);
    const upTo = all.countBelow(belowMs);
    return upTo === 0 || before === all.count ? [] : { belowMs, count: upTo - before };
  });
}

function exitOf({ wrongReads, complete, goal, failed, missed }: View): number | undefined {
  if (wrongReads.length > 0) return EXIT.ruleBroken;
  if (!complete) return undefined;
  if (goal?.met === false) return EXIT.belowHealth;
  return failed + missed > 0 ? EXIT.unverified : undefined;
}

function warningsOf({ generator: { busy, startDelayP99Ms: delayMs }, total }: View): Warning[] {
  const isLate = delayMs > Math.max(MAX_DELAY.ms, MAX_DELAY.share * total.p99Ms);
  if (busy <= MAX_BUSY && !isLate) return [];
  const why =
    busy > MAX_BUSY
      ? `a process was busy ${formatShare(busy)} of the time; raise --jobs, or`
      : `it started 1% of the operations at least ${formatLatency(delayMs)} late;`;
  const message = `the benchmark itself limits this result: ${why} use a machine with idle cores`;
  return [{ code: 'KV_BENCH_LIMITED', message }];
}

function render(view: View, options: RenderOptions): string {
  const { total, histogram } = view;
  const rows = Object.entries({ ...view.operations, all: total }).map(([kind, row]) => ({
    kind,
    ...row,
  }));
  const scale = Math.min(40, options.width - 30) / Math.max(...histogram.map(({ count }) => count));
  const bars = histogram.map(({ belowMs, count }) => {
    const bar = (options.unicode ? '█' : '#').repeat(Math.ceil(count * scale));
    const figures = String(count).padStart(10) + formatShare(count / total.count).padStart(8);
    return `< ${formatLatency(belowMs).padStart(5)}${figures}  ${bar}`.trimEnd();
  });
  const figures =
    total.count === 0 ? [] : [...renderTable(COLUMNS, rows, options), '', ...bars, ''];
  const wrap = (line: string) => flow(cleanText(line).split(' '), options.width, ' ');
  return document([...figures, ...[...verdicts(view)].flatMap(wrap)]);
}

function* verdicts(view: View): Generator<string> {
  const { load, goal, missed, wrongReads, operations } = view;
  const pace =
    load && ('rate' in load ? `a rate of ${load.rate}/s` : `a concurrency of ${load.concurrency}`);
  if (pace !== undefined)
    yield `${Math.round(view.perSecond)} operations/s for ${formatDuration(view.elapsedMs)} at ${pace}; ${view.failed} failed`;
  if (missed > 0)
    yield `${countOf(missed, 'operation')} never started, because too many were in flight: lower the rate`;
  for (const { code, count, message } of [...view.failures, ...wrongReads])
    yield `${code}: ${count}, such as: ${message}`;
  const hasReads =
    view.succeeded > 0 && ['read', 'scan', 'modify'].some((kind) => kind in operations);
  if (wrongReads.length > 0) yield 'verification FAILED';
  else if (hasReads)
    yield `no read returned a wrong value${view.checksFreshness ? '' : '; this level allows stale and missing ones'}`;
  if (!view.complete) yield 'stopped early: this result is partial';
  if (goal === undefined) return;
  const wanted = `a p99 below ${formatLatency(goal.p99Ms)} without failures`;
  if (view.search === undefined) yield `${goal.met ? 'met' : 'MISSED'} the goal of ${wanted}`;
  else
    yield goal.met ? `${pace ?? ''} is the highest that held ${wanted}` : `no rate held ${wanted}`;
}
