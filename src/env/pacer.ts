import { PACE, slowdown, type Pace } from '../core/pace-limits.js';
import type { NodeEnv } from './env.js';
import { meterOf } from './latency-meter.js';
import { pause } from './pause.js';

export type PacerEnv = Pick<NodeEnv, 'clock' | 'clients'>;

interface Step {
  readonly sizeBytes: number;
  readonly startMs: number;
  /** Multiplies the pause beside clients. */
  readonly weight?: number | undefined;
}

/** A waiter reads the rate again after this long, because an operator may have changed it. */
const RECHECK_MS = 1_000;
const ROUNDING_MS = 1e-6;
const NEVER = new AbortController().signal;

/**
 * A token bucket for background work, which serves its callers in order of arrival. While clients
 * are active, steps are small, spread evenly and followed by a pause, and the rate falls as the
 * pressure rises. Every factor is bounded, so work never stops.
 */
export class Pacer {
  readonly #env: PacerEnv;
  readonly #pace: () => Pace;
  #requested = 0;
  #allowed = 0;
  #atMs: number | undefined;

  /** A pace that is given as a function may change at any time. */
  constructor(env: PacerEnv, pace: Pace | (() => Pace)) {
    this.#env = env;
    this.#pace = typeof pace === 'function' ? pace : (): Pace => pace;
  }

  get isYielding(): boolean {
    return this.#pressure(this.#pace()) > 0;
  }

  /** How far the pauses beside clients apply, from 0 to 1. */
  busyShare(pace = this.#pace()): number {
    return Math.min(1, this.#pressure(pace) / PACE.clients.busyPressure);
  }

  /** The current limit in bytes per second. */
  rate(pace = this.#pace()): number {
    return (pace.bytesPerSecond ?? Infinity) / this.#slowdown(pace);
  }

  /** Returns the size of the next step, given its size on an idle node. */
  step(size: number): number {
    return this.isYielding ? Math.ceil(size / (this.#pace().smaller ?? 1)) : size;
  }

  /** How long `bytes` more would wait. */
  delayMs(bytes: number): number {
    return this.#untilMs(this.#requested + bytes);
  }

  /** Counts bytes that later callers wait for. They were moved in the last `workMs`. */
  charge(bytes: number, workMs = 0): void {
    this.#untilMs(0, workMs);
    this.#requested += bytes;
  }

  /** Waits until the rate allows `bytes` more, or the signal aborts. */
  async pass(bytes: number, signal: AbortSignal = NEVER): Promise<void> {
    this.charge(bytes);
    await this.#wait(this.#requested, 0, signal);
    // An aborted stream must not delay the next plan.
    if (signal.aborted) this.#allowed += bytes;
  }

  /** Runs one step, then rests. */
  async work<T extends { readonly sizeBytes: number }>(
    signal: AbortSignal,
    step: () => Promise<T>,
  ): Promise<T> {
    const startMs = this.#env.clock.monotonicMs();
    const result = await step();
    await this.rest({ sizeBytes: result.sizeBytes, startMs }, signal);
    return result;
  }

  /** Pauses after a step, according to its bytes and its duration. */
  async rest({ sizeBytes, startMs, weight = 1 }: Step, signal: AbortSignal): Promise<void> {
    const workMs = this.#env.clock.monotonicMs() - startMs;
    const pace = this.#pace();
    meterOf(this.#env.clock).worked(pace.kind ?? 'upkeep', startMs);
    // The rate cannot slow down a step without bytes.
    const busy = this.busyShare(pace) * Math.max(weight, sizeBytes > 0 ? 1 : this.#slowdown(pace));
    const { idleRatio = 0, busyIdleRatio = 0 } = pace;
    // At least a millisecond, so that cheap work cannot starve the event loop.
    const idleMs = idleRatio > 0 ? Math.max(1, workMs * idleRatio) * this.#slowdown(pace) : 0;
    const restMs = Math.max(idleMs, workMs * busyIdleRatio * busy);
    this.charge(sizeBytes, workMs);
    await this.#wait(sizeBytes > 0 ? this.#requested : 0, restMs, signal);
  }

  async #wait(turn: number, minMs: number, signal: AbortSignal): Promise<void> {
    const nextMs = (): number => Math.min(RECHECK_MS, this.#untilMs(turn));
    for (let ms = Math.max(minMs, nextMs()); ms > ROUNDING_MS && !signal.aborted; ms = nextMs())
      await pause(this.#env.clock, Math.max(1, ms), signal);
  }

  /** Refills the bucket, and returns the time until it has allowed `turn` bytes in total. */
  #untilMs(turn: number, workMs = 0): number {
    const pace = this.#pace();
    const { burstMs = 0, catchUpMs = 0 } = pace;
    const [nowMs, pressure] = [this.#env.clock.monotonicMs(), this.#pressure(pace)];
    const perMs = this.rate(pace) / 1000;
    const savedMs = pressure > 0 ? Math.min(burstMs, PACE.clients.burstMs) : burstMs;
    const full = this.#requested + (workMs + savedMs + catchUpMs * (1 - pressure)) * perMs;
    const earned = this.#allowed + (nowMs - (this.#atMs ?? nowMs - workMs - burstMs)) * perMs;
    this.#allowed = perMs === Infinity ? this.#requested : Math.min(earned, full);
    this.#atMs = nowMs;
    return (turn - this.#allowed) / perMs;
  }

  #pressure({ ignoresClients }: Pace): number {
    return ignoresClients === true ? 0 : (this.#env.clients?.()?.pressure ?? 0);
  }

  #slowdown(pace: Pace): number {
    const max = pace.slower?.[this.#env.clients?.()?.state ?? 'none'];
    return slowdown(this.#pressure(pace), max ?? 1);
  }
}
