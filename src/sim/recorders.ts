import type { LogFields, Logger } from '../env/log.js';
import type {
  GaugesSpec,
  Labels,
  Metrics,
  MetricSpec,
  Series,
  SeriesSpec,
} from '../env/metrics.js';

export interface LogLine {
  readonly level: 'debug' | 'info' | 'warn' | 'error';
  readonly component: string;
  readonly message: string;
  readonly fields: LogFields;
}

/** Keeps the most recent log lines of a simulated node, for timelines and tests. */
export class LogRecorder {
  readonly lines: LogLine[] = [];
  readonly #capacity: number;

  constructor(capacity = 1000) {
    this.#capacity = capacity;
  }

  /** A logger that writes here. */
  logger(component: string): Logger {
    const write =
      (level: LogLine['level']) =>
      (message: string, fields: LogFields = {}): void => {
        this.lines.push({ level, component, message, fields });
        if (this.lines.length > this.#capacity) this.lines.shift();
      };
    return {
      debug: write('debug'),
      info: write('info'),
      warn: write('warn'),
      error: write('error'),
      child: (name) => this.logger(name),
    };
  }
}

/** Stores metrics as plain numbers, readable by name and labels. */
export class MetricsRecorder implements Metrics {
  readonly #cells = new Map<string, { value: number }>();
  readonly #readers = new Map<string, () => number>();
  readonly #families = new Map<string, (labels: Labels) => number | undefined>();
  readonly #series = new Map<string, () => readonly Series[]>();

  /** The values of a metric from `seriesFrom`, by its label values joined with spaces. */
  series(name: string): Readonly<Record<string, number>> {
    const all = this.#series.get(name)?.() ?? [];
    return Object.fromEntries(all.map(({ labels, value }) => [labels.join(' '), value]));
  }

  /** The sum of a counter or histogram, or the value of a gauge. Zero if never recorded. */
  value(name: string, labels: Labels = {}): number {
    const key = keyOf(name, labels);
    const read = this.#readers.get(key)?.() ?? this.#families.get(name)?.(labels);
    return read ?? this.#cells.get(key)?.value ?? 0;
  }

  counter(spec: MetricSpec): { inc(amount?: number): void } {
    const cell = this.#cellOf(spec);
    return {
      inc: (amount = 1) => {
        cell.value += amount;
      },
    };
  }

  gauge(spec: MetricSpec): { set(value: number): void } {
    const cell = this.#cellOf(spec);
    return {
      set: (value) => {
        cell.value = value;
      },
    };
  }

  histogram(spec: MetricSpec): { observe(value: number): void } {
    const counter = this.counter(spec);
    return {
      observe: (value) => {
        counter.inc(value);
      },
    };
  }

  gaugeFrom(spec: MetricSpec, read: () => number): void {
    this.#readers.set(keyOf(spec.name, spec.labels), read);
  }

  counterFrom(spec: MetricSpec, read: () => number): void {
    this.gaugeFrom(spec, read);
  }

  gaugesFrom({ name, label }: GaugesSpec, read: () => ReadonlyMap<string, number>): void {
    this.#families.set(name, (labels) => read().get(labels[label] ?? ''));
  }

  seriesFrom({ name }: SeriesSpec, read: () => readonly Series[]): void {
    this.#series.set(name, read);
  }

  #cellOf({ name, labels }: MetricSpec): { value: number } {
    const key = keyOf(name, labels);
    return this.#cells.getOrInsertComputed(key, () => ({ value: 0 }));
  }
}

function keyOf(name: string, labels: Labels = {}): string {
  const pairs = Object.entries(labels).sort(([a], [b]) => (a < b ? -1 : 1));
  return `${name}{${pairs.map(([label, value]) => `${label}=${value}`).join(',')}}`;
}
