import type { Clock, Timer } from '../env/clock.js';
import type { NodeEnv } from '../env/env.js';
import { RingBuffer } from '../stdx/ring-buffer.js';
import { LatencyMeter } from './latency-meter.js';
import { PauseWatch } from './pause-watch.js';

/** The time between two samples of a thread that has work. Each is a wake-up, as costly as a request's. */
const BUSY_PERIOD_MS = 37;
/** A process has work while it uses more than this share of a core, judged over `WINDOW_MS`. */
const IDLE_SHARE = 0.06;
const WINDOW_MS = 800;
/** A starved process uses little CPU too, so a delay this long also counts as work. */
const STALL_MS = 50;
const TIMER_RESOLUTION_MS = 1;
const RECENT_DELAYS = 64;

/** What a process measures about itself. All its parts share one of each. */
export interface Measures {
  readonly meter: LatencyMeter;
  readonly sampler: ThreadSampler;
}

/** A node can be constructed from this alone. */
export type MeasuredEnv = NodeEnv & Measures;

export function createMeasures(clock: Clock): Measures {
  const meter = new LatencyMeter(clock);
  return { meter, sampler: new ThreadSampler(clock, meter) };
}

/** Gets every sample, and may ask for more of them. */
export interface SampleFollower {
  /** The longest time until the next sample. */
  readonly wantedMs: number;
  /** The timer was set for `intervalMs`, and was `lateMs` later than its resolution explains. */
  sampled(intervalMs: number, lateMs: number): void;
}

/**
 * Owns the one timer that watches the main thread. A timer is late by as much as a request that
 * arrived at its time. Pauses, starvation, delays and the causes of stalls all come from its samples.
 *
 * An idle thread is sampled only at the beats of `pauses`, when it wakes anyway.
 */
export class ThreadSampler {
  readonly pauses: PauseWatch;
  readonly #clock: Clock;
  readonly #listeners: ((delayMs: number) => void)[] = [];
  #follower: SampleFollower | undefined;
  #holders = 0;
  #timer: Timer | undefined;
  #intervalMs = 0;
  #dueMs = Infinity;
  #window = { fromMs: 0, cpuMs: 0, hasWork: false };
  #recent = new RingBuffer<number>(RECENT_DELAYS);
  #recordedMs = -Infinity;

  constructor(clock: Clock, meter: Pick<LatencyMeter, 'endedStallMs'>) {
    this.#clock = clock;
    this.pauses = new PauseWatch(clock, (nowMs) =>
      Math.max(meter.endedStallMs(nowMs), nowMs - this.stalledFromMs),
    );
  }

  /** With a follower, the time from which the next sample is late. Input may be handled before it. */
  get stalledFromMs(): number {
    return this.#follower === undefined ? Infinity : this.#dueMs + TIMER_RESOLUTION_MS;
  }

  /** Samples until every holder has called the returned function. */
  hold(): () => void {
    if (++this.#holders === 1) this.#start();
    let isHeld = true;
    return () => {
      if (isHeld && --this.#holders === 0) this.#stop();
      isHeld = false;
    };
  }

  /** Reports how late the timer is, at intervals that are even enough for percentiles. */
  onDelay(listener: (delayMs: number) => void): void {
    this.#listeners.push(listener);
  }

  /** The p90 of the delays since the last call, or 0. */
  recentDelayMs(): number {
    const delaysMs = this.#recent.toArray().sort((a, b) => a - b);
    this.#recent = new RingBuffer(RECENT_DELAYS);
    return delaysMs[Math.ceil(0.9 * delaysMs.length) - 1] ?? 0;
  }

  /** Sets or removes the follower. Its first sample covers only the time from now on. */
  follow(follower: SampleFollower | undefined): void {
    this.catchUp();
    this.#follower = follower;
    if (follower !== undefined && this.#holders > 0) this.#schedule(this.#clock.monotonicMs());
  }

  /** Takes a sample that is overdue. Input is handled before the timer that would notice a stall. */
  catchUp(): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs >= this.#dueMs + TIMER_RESOLUTION_MS) this.#sample(nowMs);
  }

  #start(): void {
    const nowMs = this.#clock.monotonicMs();
    this.#window = { fromMs: nowMs, cpuMs: this.#clock.cpuMs?.() ?? 0, hasWork: false };
    this.pauses.begin(nowMs);
    this.#schedule(nowMs);
  }

  #stop(): void {
    this.#timer?.cancel();
    this.#dueMs = Infinity;
    this.pauses.end();
  }

  readonly #onTimer = (): void => {
    const nowMs = this.#clock.monotonicMs();
    this.#timer = undefined;
    // Only a timer may end a pause, because it counts the turns in which the old input is read.
    this.pauses.sampled(nowMs);
    this.#sample(nowMs);
  };

  #sample(nowMs: number): void {
    const delayMs = Math.max(0, nowMs - this.#dueMs);
    this.#follower?.sampled(this.#intervalMs, Math.max(0, delayMs - TIMER_RESOLUTION_MS));
    // A follower's quick samples would outweigh the others.
    if (nowMs - this.#recordedMs >= BUSY_PERIOD_MS / 2) {
      this.#recordedMs = nowMs;
      this.#recent.push(delayMs);
      for (const listener of this.#listeners) listener(delayMs);
    }
    const window = this.#window;
    if (nowMs - window.fromMs >= WINDOW_MS) {
      // The loop's own busy time would include the waits for a core, which sampling adds to.
      const cpuMs = this.#clock.cpuMs?.() ?? 0;
      const hasWork = cpuMs - window.cpuMs > IDLE_SHARE * (nowMs - window.fromMs);
      this.#window = { fromMs: nowMs, cpuMs, hasWork };
    }
    if (delayMs > STALL_MS) this.#window.hasWork = true;
    this.#schedule(nowMs);
  }

  #schedule(nowMs: number): void {
    this.#intervalMs = Math.min(
      Math.max(0, Math.round(this.pauses.dueMs - nowMs)),
      this.#window.hasWork ? BUSY_PERIOD_MS : Infinity,
      this.#follower?.wantedMs ?? Infinity,
    );
    this.#dueMs = nowMs + this.#intervalMs;
    this.#timer?.cancel();
    this.#timer = this.#clock.after(this.#intervalMs, this.#onTimer);
  }
}
