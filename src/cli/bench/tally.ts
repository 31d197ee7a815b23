import { asError } from '../../stdx/as-error.js';
import { Histogram, type HistogramData } from '../../stdx/histogram.js';

interface Failures {
  readonly code: string;
  readonly count: number;
  /** The message of the first one. */
  readonly message: string;
}

/** A tally as plain data, which can pass between processes. */
export interface TallyData {
  readonly kinds: readonly (readonly [string, HistogramData])[];
  readonly startDelay: HistogramData;
  readonly failures: readonly Failures[];
  readonly succeeded: number;
  readonly missed: number;
}

/** The results of a load, in fixed memory. Failed and missed operations count as latencies too. */
export class Tally {
  readonly kinds = new Map<string, Histogram>();
  /** How late the generator started operations, except those that waited for the in-flight limit. */
  readonly startDelay = new Histogram();
  readonly failures = new Map<string, Failures>();
  succeeded = 0;
  failed = 0;
  /** Operations that were due but never started. Their latency is the time that they waited. */
  missed = 0;

  /** The latencies of one kind of operation. */
  of(kind: string): Histogram {
    return this.kinds.getOrInsertComputed(kind, () => new Histogram());
  }

  /** The latencies of all kinds together. */
  all(): Histogram {
    const all = new Histogram();
    for (const latencies of this.kinds.values()) all.merge(latencies);
    return all;
  }

  /** Counts a failure under the error's code, or its name if it has none. */
  fail(thrown: unknown): void {
    const error = asError(thrown);
    const code = 'code' in error ? String(error.code) : error.name;
    this.#addFailures({ code, count: 1, message: error.message });
  }

  toData(): TallyData {
    return {
      kinds: [...this.kinds].map(([kind, latencies]) => [kind, latencies.toData()]),
      startDelay: this.startDelay.toData(),
      failures: [...this.failures.values()],
      succeeded: this.succeeded,
      missed: this.missed,
    };
  }

  merge(other: TallyData): this {
    for (const [kind, latencies] of other.kinds) this.of(kind).merge(Histogram.from(latencies));
    this.startDelay.merge(Histogram.from(other.startDelay));
    for (const failures of other.failures) this.#addFailures(failures);
    this.succeeded += other.succeeded;
    this.missed += other.missed;
    return this;
  }

  #addFailures({ code, count, message }: Failures): void {
    const known = this.failures.get(code) ?? { count: 0, message };
    this.failures.set(code, { code, count: known.count + count, message: known.message });
    this.failed += count;
  }
}
