// Below 64 us a bucket is one microsecond wide; above, each power of two is divided into 64 buckets, so that a bucket is
// at most 1/64 = 1.6 % wide, and its middle is off by 0.8 % at most.
const SUB_BITS = 6;
const SUB_BUCKETS = 1 << SUB_BITS;
const MAX_MICROS = 0xffff_ffff;
const BUCKETS = (32 - SUB_BITS + 1) * SUB_BUCKETS;
/** Many histograms never get a sample, and share these zeros. */
const NO_COUNTS = new Float64Array(BUCKETS);

/** A summary of the recorded durations, in milliseconds. All zero if there are none. */
export interface HistogramSnapshot {
  readonly count: number;
  readonly minMs: number;
  readonly meanMs: number;
  readonly p50Ms: number;
  readonly p95Ms: number;
  readonly p99Ms: number;
  readonly p999Ms: number;
  readonly maxMs: number;
}

/** A histogram as plain data, which can pass between processes. */
export type HistogramData = readonly [counts: Float64Array, sum: number, min: number, max: number];

/**
 * A fixed-memory histogram of latencies from 1 us to 71 minutes. Percentiles are accurate to 1%,
 * minimum and maximum to 1 us.
 */
export class Histogram {
  #counts = NO_COUNTS;
  #count = 0;
  #sumMicros = 0;
  #minMicros = MAX_MICROS;
  #maxMicros = 0;

  static from([counts, ...micros]: HistogramData): Histogram {
    const histogram = new Histogram();
    histogram.#ownCounts().set(counts);
    histogram.#count = counts.reduce((sum, n) => sum + n, 0);
    [histogram.#sumMicros, histogram.#minMicros, histogram.#maxMicros] = micros;
    return histogram;
  }

  toData(): HistogramData {
    return [this.#counts.slice(), this.#sumMicros, this.#minMicros, this.#maxMicros];
  }

  /** Counts the samples in the buckets below that of `valueMs`. */
  countBelow(valueMs: number): number {
    return this.#counts.subarray(0, bucketOf(toMicros(valueMs))).reduce((sum, n) => sum + n, 0);
  }

  get count(): number {
    return this.#count;
  }

  /** Records a duration, clamped to the supported range. */
  record(valueMs: number): void {
    const micros = toMicros(valueMs);
    this.#ownCounts()[bucketOf(micros)]! += 1;
    this.#count += 1;
    this.#sumMicros += micros;
    this.#minMicros = Math.min(this.#minMicros, micros);
    this.#maxMicros = Math.max(this.#maxMicros, micros);
  }

  /** Returns the nearest-rank percentile (0 to 100) in ms, or 0 if the histogram is empty. */
  percentile(percent: number): number {
    if (this.#count === 0) return 0;
    const rank = Math.ceil((percent / 100) * this.#count);
    if (rank <= 1) return this.#minMicros / 1000;
    if (rank >= this.#count) return this.#maxMicros / 1000;
    const middle = middleOf(this.#bucketOfRank(rank));
    return Math.min(this.#maxMicros, Math.max(this.#minMicros, middle)) / 1000;
  }

  /** Adds all samples from `other`. */
  merge(other: Histogram): void {
    if (other.#count === 0) return;
    const last = bucketOf(other.#maxMicros);
    const counts = this.#ownCounts();
    for (let i = bucketOf(other.#minMicros); i <= last; i++) counts[i]! += other.#counts[i]!;
    this.#count += other.#count;
    this.#sumMicros += other.#sumMicros;
    this.#minMicros = Math.min(this.#minMicros, other.#minMicros);
    this.#maxMicros = Math.max(this.#maxMicros, other.#maxMicros);
  }

  snapshot(): HistogramSnapshot {
    const empty = this.#count === 0;
    return {
      count: this.#count,
      minMs: empty ? 0 : this.#minMicros / 1000,
      meanMs: empty ? 0 : this.#sumMicros / this.#count / 1000,
      p50Ms: this.percentile(50),
      p95Ms: this.percentile(95),
      p99Ms: this.percentile(99),
      p999Ms: this.percentile(99.9),
      maxMs: this.#maxMicros / 1000,
    };
  }

  /** Discards all samples. */
  reset(): void {
    if (this.#count > 0) this.#counts.fill(0);
    this.#count = 0;
    this.#sumMicros = 0;
    this.#minMicros = MAX_MICROS;
    this.#maxMicros = 0;
  }

  #ownCounts(): Float64Array {
    if (this.#counts === NO_COUNTS) this.#counts = new Float64Array(BUCKETS);
    return this.#counts;
  }

  #bucketOfRank(rank: number): number {
    let seen = 0;
    for (let i = bucketOf(this.#minMicros); i < BUCKETS; i++) {
      seen += this.#counts[i]!;
      if (seen >= rank) return i;
    }
    return BUCKETS - 1;
  }
}

function toMicros(valueMs: number): number {
  const micros = Math.round(valueMs * 1000);
  // Written so that NaN becomes 0 too.
  return micros > 0 ? Math.min(micros, MAX_MICROS) : 0;
}

function bucketOf(micros: number): number {
  if (micros < SUB_BUCKETS) return micros;
  const shift = 31 - Math.clz32(micros) - SUB_BITS;
  return shift * SUB_BUCKETS + (micros >>> shift);
}

function middleOf(bucket: number): number {
  if (bucket < SUB_BUCKETS) return bucket;
  const shift = (bucket >>> SUB_BITS) - 1;
  const low = (bucket - shift * SUB_BUCKETS) * 2 ** shift;
  return low + (2 ** shift - 1) / 2;
}
