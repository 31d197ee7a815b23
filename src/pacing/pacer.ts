import type { Pace } from '../core/pace-limits.js';
import type { StepStart } from '../env/background.js';
import type { NodeEnv } from '../env/env.js';
import { pause } from '../env/pause.js';

export type PacerEnv = Pick<NodeEnv, 'clock' | 'background'>;

interface Step {
  readonly sizeBytes: number;
  readonly start: StepStart;
  /** Clients' syncs wait for the step's writes, so its whole duration counts. */
  readonly usesDisk?: boolean | undefined;
  /** The shortest pause. */
  readonly minMs?: number;
}

/** A waiter reads the rate again after this long, because an operator may have changed it. */
const RECHECK_MS = 1_000;
const ROUNDING_MS = 1e-6;

/**
 * Takes the scheduler's turns for one piece of background work, and keeps it below its rate limit.
 * The limit is a token bucket, which serves its callers in order of arrival.
 */
export class Pacer {
  protected readonly env: PacerEnv;
  readonly #pace: () => Pace;
  #requested = 0;
  #allowed = 0;
  #atMs: number | undefined;

  /** A pace that is given as a function may change at any time. */
  constructor(env: PacerEnv, pace: Pace | (() => Pace)) {
    this.env = env;
    this.#pace = typeof pace === 'function' ? pace : (): Pace => pace;
  }

  get bytesPerSecond(): number {
    return this.#pace().bytesPerSecond ?? Infinity;
  }

  get isYielding(): boolean {
    return this.env.background?.isYielding === true && this.#pace().ignoresClients !== true;
  }

  /** How many turns `steps` steps may last now. Infinite if the work waits for no turns. */
  turnsIn(steps = 1): number {
    const { background } = this.env;
    const { work } = this.#pace();
    if (!this.isYielding || !background || !work) return Infinity;
    return background.turnsIn(background.shareOf(work), steps);
  }

  /**
   * Returns the size of a step that may last as long as `steps` steps, given its `size` on an idle node.
   *
   *     step = size × min(1, turns / stepDivisor)
   */
  step(size: number, steps = 1): number {
    return Math.ceil(size * Math.min(1, this.turnsIn(steps) / (this.#pace().stepDivisor ?? 1)));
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
  async pass(bytes: number, signal?: AbortSignal): Promise<void> {
    this.charge(bytes);
    await this.#wait(this.#requested, 0, signal);
    // An aborted stream must not delay the next plan.
    if (signal?.aborted) this.#allowed += bytes;
  }

  begin(awaitsOthers?: boolean): StepStart {
    const { background, clock } = this.env;
    return background?.begin(awaitsOthers) ?? { atMs: clock.monotonicMs(), unpaidMs: 0 };
  }

  /** Runs one step, then rests. It always gives up the event loop, even if the step had no I/O. */
  async work<T extends { readonly sizeBytes: number }>(
    signal: AbortSignal,
    step: () => Promise<T>,
  ): Promise<T> {
    const start = this.begin();
    const result = await step();
    const minMs = this.turnsIn() === Infinity ? 1 : 0;
    await this.rest({ sizeBytes: result.sizeBytes, start, minMs }, signal);
    return result;
  }

  /** Pays for a step, and waits until the rate and the scheduler allow the next. */
  async rest({ sizeBytes, start, usesDisk, minMs = 0 }: Step, signal: AbortSignal): Promise<void> {
    const { clock, background } = this.env;
    const { work, urgency } = this.#pace();
    if (work !== undefined) background?.charge(work, start, usesDisk);
    this.charge(sizeBytes, clock.monotonicMs() - start.atMs);
    await this.#wait(sizeBytes > 0 ? this.#requested : 0, minMs, signal);
    if (work !== undefined && this.isYielding) await background?.turn({ work, urgency, signal });
  }

  async #wait(turn: number, minMs: number, signal?: AbortSignal): Promise<void> {
    const nextMs = (): number => Math.min(RECHECK_MS, this.#untilMs(turn));
    for (let ms = Math.max(minMs, nextMs()); ms > ROUNDING_MS && !signal?.aborted; ms = nextMs())
      await pause(this.env.clock, Math.max(1, ms), signal);
  }

  /** Refills the bucket, and returns the time until it has allowed `turn` bytes in total. */
  #untilMs(turn: number, workMs = 0): number {
    const { bytesPerSecond = Infinity, burstMs = 0, catchUpMs = 0 } = this.#pace();
    const nowMs = this.env.clock.monotonicMs();
    const perMs = bytesPerSecond / 1000;
    const full = this.#requested + (workMs + burstMs + catchUpMs) * perMs;
    const earned = this.#allowed + (nowMs - (this.#atMs ?? nowMs - workMs - burstMs)) * perMs;
    this.#allowed = perMs === Infinity ? this.#requested : Math.min(earned, full);
    this.#atMs = nowMs;
    return (turn - this.#allowed) / perMs;
  }
}
