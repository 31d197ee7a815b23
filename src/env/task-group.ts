import { KvError } from '../core/errors.js';
import { onAbort } from '../stdx/on-abort.js';
import type { Clock, Timer } from './clock.js';
import { pause } from './pause.js';

/** Background work that alternates between a turn and a pause, so that two turns never overlap. */
export interface Loop<T> {
  readonly turn: () => Promise<T>;
  /** The pause before the first turn. Without it, the first turn starts at once. */
  readonly firstMs?: number;
  /** The pause after a turn, which may depend on how the turn ended. */
  readonly restMs: number | ((outcome: T | KvError) => number);
  /** Returns a signal that ends the pause after a turn early. */
  readonly wake?: () => AbortSignal;
  /** Reports a failed turn, unless the group is stopping. Without it, a failure is a bug. */
  readonly onError?: (error: KvError) => void;
}

/**
 * Owns background work: it starts named tasks and timers, tells them to stop, and waits for them.
 * Once `stop` has resolved, none of them can use a store or a link that its owner then closes.
 *
 * A task that rejects has a bug. Its rejection stays unhandled, which ends the process.
 */
export class TaskGroup {
  readonly #clock: Pick<Clock, 'after' | 'sharedDelayMs'>;
  readonly #parent: TaskGroup | undefined;
  readonly #stopping = new AbortController();
  readonly #running = new Map<Promise<unknown>, string>();
  /** Aborts when the group begins to stop. A task must pass it to every long wait. */
  readonly signal: AbortSignal = this.#stopping.signal;

  /** @param parent a group that stops this one too, and waits for its tasks */
  constructor(clock: Pick<Clock, 'after' | 'sharedDelayMs'>, parent?: TaskGroup) {
    this.#clock = clock;
    this.#parent = parent;
    // Keeps the signal's listener, which a lone timer would add and remove for each period.
    onAbort(this.signal, () => undefined);
    parent?.onStop(() => this.abort());
  }

  isStopping(): boolean {
    return this.signal.aborted;
  }

  /** The names of the tasks that have not ended. */
  running(): readonly string[] {
    return [...this.#running.values()];
  }

  /** Runs `work` in the background. It also runs in a stopping group, so that it can clean up. */
  spawn(name: string, work: () => Promise<unknown>): void {
    void this.track(name, work());
  }

  /** Makes the group wait for work whose caller handles the result. */
  track<T>(name: string, work: Promise<T>): Promise<T> {
    const ended = work.finally(() => this.#running.delete(work));
    this.#running.set(work, name);
    return this.#parent?.track(name, ended) ?? ended;
  }

  /** Runs a loop until the group stops. */
  repeat<T>(name: string, { turn, firstMs, restMs, wake, onError }: Loop<T>): void {
    this.spawn(name, async () => {
      if (firstMs !== undefined) await this.pause(firstMs);
      while (!this.isStopping()) {
        let outcome: T | KvError;
        try {
          outcome = await turn();
        } catch (error) {
          if (!(error instanceof KvError) || onError === undefined) throw error;
          if (!this.isStopping()) onError(error);
          outcome = error;
        }
        const delayMs = this.#shared(typeof restMs === 'number' ? restMs : restMs(outcome));
        await pause(this.#clock, delayMs, this.signal, wake?.());
      }
    });
  }

  /** Calls `tick` after each period until the group stops, without waiting for what it starts. */
  every(periodMs: number | (() => number), tick: () => void): void {
    this.after(this.#shared(typeof periodMs === 'number' ? periodMs : periodMs()), () => {
      this.every(periodMs, tick);
      tick();
    });
  }

  /** A short period stays exact, because it would lose too large a part. */
  #shared(periodMs: number): number {
    return periodMs < 1000 ? periodMs : (this.#clock.sharedDelayMs?.(periodMs) ?? periodMs);
  }

  /** Calls `run` after the delay, unless the group stops first. */
  after(delayMs: number, run: () => void): Timer {
    if (this.isStopping()) return { cancel: () => undefined };
    const timer = this.#clock.after(delayMs, () => {
      forget();
      run();
    });
    const cancel = (): void => {
      forget();
      timer.cancel();
    };
    const forget = onAbort(this.signal, cancel);
    return { cancel };
  }

  /** Resolves after the delay, or as soon as the group stops. */
  pause(delayMs: number): Promise<void> {
    return pause(this.#clock, delayMs, this.signal);
  }

  /** Calls `callback` when the group begins to stop, or now if it has. */
  onStop(callback: () => void): void {
    if (this.isStopping()) callback();
    else onAbort(this.signal, callback);
  }

  /** Cancels the timers and tells the tasks to end, without waiting for them. Idempotent. */
  abort(): void {
    this.#stopping.abort();
  }

  /** Resolves when no task is left, including those that start during the wait. */
  async idle(): Promise<void> {
    while (this.#running.size > 0) await Promise.allSettled(this.#running.keys());
  }

  /** Tells the tasks to end, and waits for them. Idempotent. */
  async stop(): Promise<void> {
    this.abort();
    await this.idle();
  }
}
