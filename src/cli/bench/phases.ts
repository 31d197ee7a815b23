import type { Load } from './bench-job.js';
import type { PhaseResults } from './bench-jobs.js';
import { LEAST_RATE, RateSearch } from './rate-search.js';
import { Tally } from './tally.js';

/** With `p99` but neither `rate` nor `concurrency`, the rate is searched for. Times are in ms. */
export interface Schedule {
  readonly rate?: number | undefined;
  readonly concurrency?: number | undefined;
  readonly p99?: number | undefined;
  readonly duration: number;
  readonly warmup: number;
  readonly jobs: number;
}

interface Step extends PhaseResults {
  readonly load: Load;
  /** Whether every operation succeeded, with a p99 below the goal. */
  readonly passed: boolean;
}

export interface BenchResult {
  /** The phases after the warm-up. The last one is the result. */
  readonly steps: readonly Step[];
  /** Includes the warm-up, so that no wrong read goes unreported. */
  readonly total: Tally;
}

export const CONCURRENCY_PER_JOB = 32;
const TRIAL_MS = 3_000;
const MAX_TRIALS = 30;
/** A short trial can miss rare pauses. These shares of its rate are tried for the whole duration. */
const CONFIRM_AT = [1, 0.85, 0.7, 0.5];

/** Runs the warm-up, then the load or the search. */
export async function runPhases(
  { rate, concurrency, p99, duration, warmup, jobs }: Schedule,
  run: (name: string, load: Load) => Promise<PhaseResults>,
  signal: AbortSignal,
): Promise<BenchResult> {
  const pace =
    rate === undefined ? { concurrency: concurrency ?? CONCURRENCY_PER_JOB * jobs } : { rate };
  const warm = warmup === 0 ? undefined : await run('warming up', { ...pace, durationMs: warmup });
  const outcome = { steps: [] as Step[], total: warm?.tally ?? new Tally() };
  const step = async (name: string, load: Load): Promise<boolean> => {
    if (signal.aborted) return false;
    const { tally, ...times } = await run(name, load);
    const passed =
      tally.failed + tally.missed === 0 && tally.all().percentile(99) < (p99 ?? Infinity);
    outcome.steps.push({ load, passed, tally, ...times });
    outcome.total.merge(tally.toData());
    return passed;
  };
  if (p99 === undefined || (rate ?? concurrency) !== undefined) {
    await step('measuring', { ...pace, durationMs: duration });
    return outcome;
  }
  // The search begins at half of the warm-up's throughput.
  const search = new RateSearch(
    warm && Math.max(LEAST_RATE, (500 * warm.tally.succeeded) / warmup),
  );
  const at = (name: string, perSecond: number, durationMs: number): Promise<boolean> =>
    step(`${name} ${Math.round(perSecond)}/s`, { rate: Math.round(perSecond), durationMs });
  for (let trial = 0; trial < MAX_TRIALS && !search.holding; trial++) {
    const passed = await at('trying', search.rate, Math.min(TRIAL_MS, duration));
    if (!passed && search.rate === LEAST_RATE) break;
    search.evaluate({ p99Ms: 0, behind: !passed });
  }
  for (const share of CONFIRM_AT)
    if (search.found === undefined || (await at('measuring', share * search.found, duration)))
      break;
  return outcome;
}
