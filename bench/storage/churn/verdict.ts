import { SPACE, trendOf, type Trend } from '../../support/trends.js';

/** What must be level on each node. */
export const SERIES = ['tombstones', 'diskMiB', 'memoryMiB'] as const;

/** Each series has a value for each node. */
export interface Sample extends Readonly<Record<(typeof SERIES)[number], readonly number[]>> {
  readonly seconds: number;
}

/** What a load has shown. Costs are for one key on one node. They and the p99 cover the second half. */
export interface Outcome {
  readonly samples: readonly Sample[];
  readonly puts: number;
  readonly failedCalls: number;
  /** The samples in which a backlog had slowed the writers. */
  readonly slowedSamples: number;
  readonly p99Ms: number;
  readonly cpuMicros: number;
  readonly writtenBytes: number;
  readonly purgedKeys: number;
  readonly medianPurgeMs: number;
  /** The longest time for which a watched key was seen to outlast its expiry. */
  readonly longestPurgeMs: number;
}

const P99_FACTOR = 1.5;

export function trendsOf(samples: readonly Sample[]): readonly Trend[] {
  return SERIES.flatMap((series) =>
    (samples[0]?.[series] ?? []).map((_, at) =>
      trendOf(
        `n${at + 1} ${series}`,
        SPACE,
        samples.map((one) => ({ seconds: one.seconds, value: one[series][at] ?? NaN })),
      ),
    ),
  );
}

export function purgeLimitMs(hintWindowMs: number): number {
  return 2 * hintWindowMs + 60_000;
}

/** Returns why a run has failed. It has passed if the list is empty. */
export function problemsOf(
  run: Outcome,
  control: Outcome | undefined,
  hintWindowMs: number,
): readonly string[] {
  const limitMs = purgeLimitMs(hintWindowMs);
  const checks: readonly (readonly [isRight: boolean, problem: string])[] = [
    ...trendsOf(run.samples).map((one) => [one.isLevel, `${one.series} is not level`] as const),
    [run.purgedKeys > 0, 'no watched key was purged'],
    [run.longestPurgeMs <= limitMs, `a key outlasted its expiry by more than ${limitMs / 1000} s`],
    [run.failedCalls === 0, `${run.failedCalls} calls failed`],
    [run.slowedSamples === 0, `writers were slowed in ${run.slowedSamples} samples`],
    [
      run.p99Ms <= P99_FACTOR * (control?.p99Ms ?? Infinity),
      `the p99 is more than ${P99_FACTOR} times the control's`,
    ],
  ];
  return checks.filter(([isRight]) => !isRight).map(([, problem]) => problem);
}
