import { Histogram, type MetricValueWithName } from 'prom-client';
import type { Labels } from '../../env/metrics.js';

/** One series of a histogram. */
export class BucketCounts {
  readonly #labels: Labels;
  readonly #bounds: Float64Array;
  /** One count per bound, then one for larger values. */
  readonly #counts: Float64Array;
  #sum = 0;

  constructor(labels: Labels, bounds: readonly number[]) {
    this.#labels = labels;
    this.#bounds = Float64Array.from(bounds);
    this.#counts = new Float64Array(bounds.length + 1);
  }

  observe(value: number): void {
    let at = 0;
    while (at < this.#bounds.length && value > this.#bounds[at]!) at += 1;
    this.#counts[at]! += 1;
    this.#sum += value;
  }

  /** A series with labels has no samples before its first observation. */
  samples(name: string): MetricValueWithName<string>[] {
    const labels = this.#labels;
    let count = 0;
    const buckets = [...this.#bounds, '+Inf'].map((le, at) => {
      count += this.#counts[at]!;
      return { metricName: `${name}_bucket`, labels: { le, ...labels }, value: count };
    });
    if (count === 0 && Object.keys(labels).length > 0) return [];
    return [
      ...buckets,
      { metricName: `${name}_sum`, labels, value: this.#sum },
      { metricName: `${name}_count`, labels, value: count },
    ];
  }
}

/** A histogram that exports `BucketCounts`. The library's own hashes the labels on every call. */
export class CountedHistogram extends Histogram {
  readonly series = new Map<string, BucketCounts>();
  declare readonly name: string;
  declare readonly help: string;

  /** A router's workers send this to their primary. */
  override get(): ReturnType<Histogram['get']> {
    return Promise.resolve(this.getForPromString() as Awaited<ReturnType<Histogram['get']>>);
  }

  /** The registry calls this at a scrape. */
  getForPromString(): object {
    const { name, help } = this;
    const values = [...this.series.values()].flatMap((counts) => counts.samples(name));
    return { name, help, type: 'histogram', aggregator: 'sum', values };
  }
}
