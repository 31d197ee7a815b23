import type { StallCause } from '../../core/latency/latency-views.js';
import type { Clock } from '../../env/clock.js';
import type { Observer } from '../../env/metrics.js';
import type { ThreadProbe } from '../../env/thread-probe.js';
import { AT, type LatencyMeter, type Stall } from '../../measures/latency-meter.js';
import type { Measures, SampleFollower, ThreadSampler } from '../../measures/thread-sampler.js';

/**
 * Wake-ups are costly, so samples are rare, and out of step with a quota's 100 ms. After a stall they
 * come quickly and slow down again, which measures stalls that repeat.
 */
const INTERVAL = { minMs: 4, maxMs: 113, growth: 1.4 };
/**
 * Requests pay for the quick samples. On a crowded machine every sample is late, and those of nodes that
 * serve almost nothing would keep it crowded.
 */
const QUICK_SAMPLES = { first: 32, perRequest: 4, max: 256 };
const STALL_MS = 5;
/** The quota and steal are read only after the thread has lost this share of its time. */
const LOST_SHARE = 0.05;

/**
 * Finds out what keeps the main thread from answering. After a late sample, the system's accounts tell
 * whether the thread ran or waited for a core. If it did neither, the process was paused.
 */
export class ThreadWatch implements SampleFollower {
  wantedMs = INTERVAL.maxMs;
  readonly #clock: Clock;
  readonly #probe: Pick<ThreadProbe, 'thread' | 'withheld'>;
  readonly #meter: LatencyMeter;
  readonly #stallSeconds: Observer;
  readonly #sampler: ThreadSampler;
  #isRunning = false;
  #quickSamples = QUICK_SAMPLES.first;
  #last = { atMs: 0, cpuMs: 0, waitMs: 0, blockedMs: 0 };
  #withheld: ReturnType<ThreadProbe['withheld']> | undefined;
  #withheldAgeMs = 0;
  #processMs = 0;
  #usualCpuShare = 0;
  #collection: Stall | undefined;

  constructor(
    { clock, meter, sampler }: Measures & { readonly clock: Clock },
    probe: Pick<ThreadProbe, 'thread' | 'withheld'>,
    stallSeconds: Observer,
  ) {
    this.#clock = clock;
    this.#probe = probe;
    this.#meter = meter;
    this.#sampler = sampler;
    this.#stallSeconds = stallSeconds;
  }

  get isRunning(): boolean {
    return this.#isRunning;
  }

  start(): void {
    this.#read();
    this.#processMs = this.#clock.cpuMs?.() ?? 0;
    this.#withheld = undefined;
    this.#isRunning = true;
    this.#sampler.follow(this);
  }

  stop(): void {
    this.#sampler.follow(undefined);
    this.#isRunning = false;
  }

  readonly collected = (startMs: number, lengthMs: number, isFull: boolean): void => {
    if (!this.isRunning) return;
    const meter = this.#meter;
    meter.add('gcMs', lengthMs);
    if (lengthMs < STALL_MS) return;
    const cause = isFull ? 'full collection' : 'collection';
    this.#collection = { endMs: startMs + lengthMs, lengthMs, cause };
    meter.longestStall &&= this.#explained(meter.longestStall);
    meter.stalled(this.#collection);
  };

  /** Completes the meter's totals before they are drained. */
  settle(spanMs: number): void {
    if (!this.isRunning) return;
    this.#sampler.catchUp();
    const meter = this.#meter;
    const { totals } = meter;
    const cpuMs = totals[AT.cpuMs]!;
    const waitMs = totals[AT.waitMs]!;
    const pausedMs = totals[AT.pausedMs]!;
    const processMs = this.#clock.cpuMs?.() ?? 0;
    meter.add('helperMs', Math.max(0, processMs - this.#processMs - cpuMs));
    this.#processMs = processMs;
    this.#usualCpuShare = Math.min(1, cpuMs / Math.max(1, spanMs));
    const before = this.#withheld;
    const isLosing = waitMs + pausedMs >= LOST_SHARE * spanMs;
    this.#withheldAgeMs += spanMs;
    if (before !== undefined && !isLosing) return;
    // The totals have also risen in the healthy time since they were last read.
    const part = spanMs / Math.max(1, this.#withheldAgeMs);
    this.#withheldAgeMs = 0;
    const now = (this.#withheld = this.#probe.withheld());
    if (before === undefined) return;
    // Kernels differ in whether a throttled thread counts as waiting. Stolen time looks like a pause.
    const throttledMs = Math.min(part * (now.throttledMs - before.throttledMs), waitMs + pausedMs);
    const unpausedMs = Math.min(throttledMs, pausedMs);
    const stolenMs = Math.min(part * (now.stolenMs - before.stolenMs), pausedMs - unpausedMs);
    meter.add('throttledMs', throttledMs);
    meter.add('waitMs', unpausedMs - throttledMs);
    meter.add('stolenMs', stolenMs);
    meter.add('pausedMs', -unpausedMs - stolenMs);
  }

  #read(): void {
    const { cpuMs, waitMs } = this.#probe.thread();
    const { blockedMs } = this.#meter.lifetime;
    this.#last = { atMs: this.#clock.monotonicMs(), cpuMs, waitMs, blockedMs };
  }

  sampled(intervalMs: number, lateMs: number): void {
    const meter = this.#meter;
    const before = this.#last;
    this.#read();
    const cpuMs = this.#last.cpuMs - before.cpuMs;
    const waitMs = this.#last.waitMs - before.waitMs;
    meter.add('cpuMs', cpuMs);
    meter.add('waitMs', waitMs);
    const blockedMs = this.#last.blockedMs - before.blockedMs;
    const ranMs = Math.max(0, cpuMs - (this.#usualCpuShare * intervalMs) / 2);
    const cause = causeOf(lateMs, { ranMs, waitMs, blockedMs });
    const isStall = lateMs >= STALL_MS;
    // The lag excuses slow reads, so it must not include them.
    if (cause !== 'disk read') meter.add('lagArea', lateMs * (intervalMs + lateMs / 2));
    // The stall began at some time before the sample was due.
    if (isStall) this.#count(lateMs + Math.min(lateMs, intervalMs / 2), cause);
    const wantedMs = isStall ? INTERVAL.minMs : Math.ceil(this.wantedMs * INTERVAL.growth);
    this.wantedMs = this.#affordable(wantedMs);
  }

  #affordable(intervalMs: number): number {
    const { perRequest, max } = QUICK_SAMPLES;
    this.#quickSamples = Math.min(max, this.#quickSamples + perRequest * this.#meter.requests);
    this.#meter.requests = 0;
    if (intervalMs >= INTERVAL.maxMs || this.#quickSamples === 0) return INTERVAL.maxMs;
    this.#quickSamples -= 1;
    return intervalMs;
  }

  #count(lengthMs: number, cause: StallCause): void {
    const meter = this.#meter;
    if (cause !== 'disk read') meter.add('stalledMs', lengthMs);
    if (cause === 'paused') meter.add('pausedMs', lengthMs);
    if (cause === 'long turn') meter.add('longTurnMs', lengthMs);
    meter.stalled(this.#explained({ endMs: this.#last.atMs, lengthMs, cause }));
    this.#stallSeconds.observe(lengthMs / 1000);
  }

  /** Returns the latest collection in place of a long turn that was largely that collection. */
  #explained(stall: Stall): Stall {
    const collection = this.#collection;
    if (collection === undefined || stall.cause !== 'long turn') return stall;
    const isInside = Math.abs(stall.endMs - collection.endMs) < stall.lengthMs;
    return isInside && collection.lengthMs > stall.lengthMs / 3 ? collection : stall;
  }
}

function causeOf(
  lateMs: number,
  { ranMs, waitMs, blockedMs }: Readonly<Record<'ranMs' | 'waitMs' | 'blockedMs', number>>,
): StallCause {
  if (blockedMs - waitMs > lateMs / 2) return 'disk read';
  if (ranMs + waitMs < lateMs / 2) return 'paused';
  return waitMs > ranMs ? 'no CPU' : 'long turn';
}
