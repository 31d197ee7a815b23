import { mean, median, SPACE, trendOf, type Rule, type Trend } from '../../support/trends.js';

/** What one node uses at one moment. */
interface NodeSample {
  readonly name: string;
  readonly memoryMiB: number;
  readonly descriptors: number;
  readonly diskMiB: number;
  readonly tombstones: number;
}

/** One line of the samples file. Latencies cover the time since the previous sample. */
export interface Sample {
  readonly seconds: number;
  readonly nodes: readonly NodeSample[];
  readonly backupsMiB: number;
  readonly writeP99Ms: number;
  readonly readP99Ms: number;
}

const DESCRIPTORS: Rule = { share: 0.05, amount: 4, summary: mean };
/** A median and a wide margin, because a shared machine's own speed varies. */
const LATENCY: Rule = { share: 0.5, amount: 2, summary: median };

/** Returns the trend of every series that must be level. */
export function trendsOf(samples: readonly Sample[]): readonly Trend[] {
  const trend = (series: string, rule: Rule, valueOf: (one: Sample) => number): Trend =>
    trendOf(
      series,
      rule,
      samples.map((one) => ({ seconds: one.seconds, value: valueOf(one) })),
    );
  const ofNodes = (field: Exclude<keyof NodeSample, 'name'>, rule: Rule): readonly Trend[] =>
    (samples[0]?.nodes ?? []).map(({ name }, at) =>
      trend(`${name} ${field}`, rule, ({ nodes }) => nodes[at]?.[field] ?? NaN),
    );
  return [
    ...ofNodes('memoryMiB', SPACE),
    ...ofNodes('descriptors', DESCRIPTORS),
    ...ofNodes('diskMiB', SPACE),
    ...ofNodes('tombstones', SPACE),
    trend('backupsMiB', SPACE, (one) => one.backupsMiB),
    trend('writeP99Ms', LATENCY, (one) => one.writeP99Ms),
    trend('readP99Ms', LATENCY, (one) => one.readP99Ms),
  ];
}

/** What a run has done. */
export interface Counts {
  readonly calls: number;
  readonly failedCalls: number;
  readonly wrongReads: number;
  /** The keys that the final check could not read. */
  readonly unreadKeys: number;
  /** Each period has one backup and one repair. This counts those that have passed in full. */
  readonly periods: number;
  readonly backups: number;
  readonly repairs: number;
}

/** The target is that 99.999 % of the calls succeed. */
const CALLS_PER_FAILURE = 100_000;

/** Returns why a run has failed. It has passed if the list is empty. */
export function problemsOf(trends: readonly Trend[], counts: Counts): readonly string[] {
  const { calls, failedCalls, wrongReads, unreadKeys, periods, backups, repairs } = counts;
  const checks: readonly (readonly [isRight: boolean, problem: string])[] = [
    ...trends.map(({ series, isLevel }) => [isLevel, `${series} is not level`] as const),
    [wrongReads === 0, `${wrongReads} reads were wrong`],
    [unreadKeys === 0, `${unreadKeys} keys could not be read at the end`],
    [failedCalls * CALLS_PER_FAILURE <= calls, `${failedCalls} of ${calls} calls failed`],
    [backups >= periods, `only ${backups} of ${periods} backups finished`],
    [repairs >= periods, `only ${repairs} of ${periods} repairs succeeded`],
  ];
  return checks.filter(([isRight]) => !isRight).map(([, problem]) => problem);
}
