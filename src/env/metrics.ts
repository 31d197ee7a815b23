/** Label names and values. The set of values must be small and bounded. */
export type Labels = Readonly<Record<string, string>>;

export interface Counter {
  inc(amount?: number): void;
}

interface Gauge {
  set(value: number): void;
}

export interface Observer {
  /** Durations are in seconds and sizes in bytes, following Prometheus conventions. */
  observe(value: number): void;
}

/** The name, help text and labels of a metric instance. */
export interface MetricSpec {
  /** Prometheus name, `kv_` first, unit last: `kv_peer_bytes_total`. */
  readonly name: string;
  readonly help: string;
  readonly labels?: Labels | undefined;
}

/** A metric whose instances differ in the value of one label. */
export interface GaugesSpec extends Pick<MetricSpec, 'name' | 'help'> {
  readonly label: string;
}

/** A metric with any number of labels. It is a counter if its name ends in `_total`. */
export interface SeriesSpec extends Pick<MetricSpec, 'name' | 'help'> {
  readonly labelNames: readonly string[];
}

/** One series of a metric. Its label values are in the order of `labelNames`. */
export interface Series {
  readonly labels: readonly string[];
  readonly value: number;
}

/**
 * Creates metrics. The same name and labels return the same instance, so callers can hold on to it.
 */
export interface Metrics {
  counter(spec: MetricSpec): Counter;
  gauge(spec: MetricSpec): Gauge;
  /** `buckets` in the unit of the name; the default suits request durations in seconds. */
  histogram(spec: MetricSpec, buckets?: readonly number[]): Observer;
  /** Registers a gauge that calls `read` on each collection, for values tracked elsewhere. */
  gaugeFrom(spec: MetricSpec, read: () => number): void;
  /** Like `gaugeFrom`, for a value that starts at 0 and only increases. */
  counterFrom(spec: Pick<MetricSpec, 'name' | 'help'>, read: () => number): void;
  /**
   * Like `gaugeFrom`, for a changing set of gauges: exactly one per label value that `read`
   * returns.
   */
  gaugesFrom(spec: GaugesSpec, read: () => ReadonlyMap<string, number>): void;
  /** Registers a metric that has exactly the series that `read` returns on each collection. */
  seriesFrom(spec: SeriesSpec, read: () => readonly Series[]): void;
}
