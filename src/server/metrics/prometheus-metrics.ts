import { Counter, Gauge, Registry } from 'prom-client';
import type {
  GaugesSpec,
  Labels,
  Metrics,
  MetricSpec,
  Series,
  SeriesSpec,
} from '../../env/metrics.js';
import { BucketCounts, CountedHistogram } from './bucket-counts.js';

/**
 * Request duration buckets in seconds: fine at local-store latencies, coarse up to the request
 * deadline.
 */
const DURATION_BUCKETS = [
  0.0005, 0.001, 0.002, 0.003, 0.005, 0.0075, 0.01, 0.02, 0.05, 0.1, 0.25, 0.5, 1, 2, 5,
];

/** One series of a counter. It is exported even at 0, so that rate queries have no gaps. */
class Tally {
  readonly labels: Labels;
  total = 0;

  constructor(labels: Labels) {
    this.labels = labels;
  }

  inc(amount = 1): void {
    this.total += amount;
  }
}

interface GaugeFamily {
  readonly metric: Gauge;
  readonly readers: (() => void)[];
}

/** A node's metrics, exported in Prometheus text format. */
export class PrometheusMetrics implements Metrics {
  readonly registry = new Registry();
  readonly #counters = new Map<string, Counter>();
  readonly #tallies = new Map<string, Map<string, Tally>>();
  readonly #gauges = new Map<string, GaugeFamily>();
  readonly #totals = new Map<string, () => number>();
  readonly #histograms = new Map<string, CountedHistogram>();

  /** Increments reach the library only at a scrape, because it hashes the labels on every call. */
  counter(spec: MetricSpec): Tally {
    const family = this.#tallies.getOrInsertComputed(spec.name, () => {
      const tallies = new Map<string, Tally>();
      const collect = (): void => {
        metric.reset();
        for (const { labels, total } of tallies.values()) metric.inc(labels, total);
      };
      const metric = new Counter({ ...this.#base(spec), collect });
      return tallies;
    });
    const { labels = {} } = spec;
    return family.getOrInsertComputed(JSON.stringify(labels), () => new Tally(labels));
  }

  gauge(spec: MetricSpec): { set(value: number): void } {
    return this.#gaugeFamily(spec).metric.labels(spec.labels ?? {});
  }

  histogram(
    spec: MetricSpec,
    buckets: readonly number[] = DURATION_BUCKETS,
  ): { observe(value: number): void } {
    const { series } = this.#histograms.getOrInsertComputed(
      spec.name,
      () => new CountedHistogram(this.#base(spec)),
    );
    const { labels = {} } = spec;
    return series.getOrInsertComputed(
      JSON.stringify(labels),
      () => new BucketCounts(labels, buckets),
    );
  }

  gaugeFrom(spec: MetricSpec, read: () => number): void {
    const family = this.#gaugeFamily(spec);
    const child = family.metric.labels(spec.labels ?? {});
    family.readers.push(() => {
      child.set(read());
    });
  }

  counterFrom(spec: Pick<MetricSpec, 'name' | 'help'>, read: () => number): void {
    this.#totals.set(spec.name, read);
    this.#counters.getOrInsertComputed(spec.name, () => {
      const collect = (): void => {
        metric.reset();
        metric.inc(this.#totals.get(spec.name)?.() ?? 0);
      };
      const metric = new Counter({ ...this.#base(spec), collect });
      return metric;
    });
  }

  gaugesFrom({ label, ...spec }: GaugesSpec, read: () => ReadonlyMap<string, number>): void {
    const { metric, readers } = this.#gaugeFamily({ ...spec, labels: { [label]: '' } });
    readers.push(() => {
      metric.reset();
      for (const [value, reading] of read()) metric.labels(value).set(reading);
    });
  }

  seriesFrom({ name, help, labelNames }: SeriesSpec, read: () => readonly Series[]): void {
    const collect = (): void => {
      metric.reset();
      // A reset leaves a metric without labels at 0.
      if (labelNames.length === 0) metric.remove();
      for (const { labels, value } of read()) metric.labels(...labels).inc(value);
    };
    const options = { name, help, labelNames, registers: [this.registry], collect };
    const metric = name.endsWith('_total') ? new Counter(options) : new Gauge(options);
  }

  #gaugeFamily(spec: MetricSpec): GaugeFamily {
    return this.#gauges.getOrInsertComputed(spec.name, () => {
      const readers: (() => void)[] = [];
      const collect = (): void => {
        for (const read of readers) read();
      };
      return { metric: new Gauge({ ...this.#base(spec), collect }), readers };
    });
  }

  #base(spec: MetricSpec): {
    name: string;
    help: string;
    labelNames: string[];
    registers: Registry[];
  } {
    const labelNames = Object.keys(spec.labels ?? {});
    return { name: spec.name, help: spec.help, labelNames, registers: [this.registry] };
  }
}
