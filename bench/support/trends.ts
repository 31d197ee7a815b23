/** How a series may rise and still count as level: by a share, or by an amount if that is more. */
export interface Rule {
  readonly share: number;
  readonly amount: number;
  readonly summary: (values: readonly number[]) => number;
}

export const mean = (values: readonly number[]): number =>
  values.reduce((sum, one) => sum + one, 0) / values.length;
export const median = (values: readonly number[]): number =>
  values.toSorted((a, b) => a - b)[Math.floor(values.length / 2)] ?? NaN;

/** Means, because collectors and retention make these rise and fall in cycles. */
export const SPACE: Rule = { share: 0.1, amount: 0, summary: mean };

export interface Trend {
  readonly series: string;
  readonly thirdQuarter: number;
  readonly lastQuarter: number;
  readonly limit: number;
  readonly isLevel: boolean;
}

/** Compares the last quarter of a series with its third. A quarter without samples is not level. */
export function trendOf(
  series: string,
  rule: Rule,
  points: readonly { readonly seconds: number; readonly value: number }[],
): Trend {
  const end = points.at(-1)?.seconds ?? 0;
  const quarter = (number: number): number =>
    rule.summary(
      points
        .filter(({ seconds }) => Math.ceil((4 * seconds) / end) === number)
        .map(({ value }) => value),
    );
  const thirdQuarter = quarter(3);
  const lastQuarter = quarter(4);
  const limit = thirdQuarter + Math.max(rule.share * thirdQuarter, rule.amount);
  return { series, thirdQuarter, lastQuarter, limit, isLevel: lastQuarter <= limit };
}

export const rounded = (value: number): number => Math.round(10 * value) / 10;

/** Returns a trend as a row of a report. */
export function trendRow({ series, thirdQuarter, lastQuarter, limit, isLevel }: Trend): object {
  return {
    series,
    thirdQuarter: rounded(thirdQuarter),
    lastQuarter: rounded(lastQuarter),
    limit: rounded(limit),
    level: isLevel ? 'yes' : 'NO',
  };
}
