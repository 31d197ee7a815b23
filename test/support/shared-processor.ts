import { KvError } from '../../src/core/errors.js';
import type { Clock } from '../../src/env/clock.js';

const TICK_MS = 20;

interface Task {
  leftMs: number;
  readonly deadlineMs: number;
  readonly done: (error: KvError | undefined) => void;
}

/** A processor that its tasks share equally, as on a starved node. With too many, none ends in time. */
export class SharedProcessor {
  readonly #clock: Clock;
  readonly #costMs: number;
  readonly #tasks = new Set<Task>();

  constructor(clock: Clock, costMs: number) {
    this.#clock = clock;
    this.#costMs = costMs;
  }

  run(remainingMs: number, done: Task['done']): void {
    const deadlineMs = this.#clock.monotonicMs() + remainingMs;
    if (this.#tasks.size === 0) this.#clock.after(TICK_MS, () => this.#tick());
    this.#tasks.add({ leftMs: this.#costMs, deadlineMs, done });
  }

  #tick(): void {
    const tasks = [...this.#tasks];
    for (const task of tasks) task.leftMs -= TICK_MS / tasks.length;
    const nowMs = this.#clock.monotonicMs();
    const ended = tasks.filter(({ leftMs, deadlineMs }) => leftMs <= 0 || nowMs >= deadlineMs);
    for (const task of ended) this.#tasks.delete(task);
    if (this.#tasks.size > 0) this.#clock.after(TICK_MS, () => this.#tick());
    for (const { leftMs, done } of ended)
      done(leftMs <= 0 ? undefined : new KvError('KV_WRITE_TIMEOUT', 'too slow'));
  }
}
