import type { Clock, Timer } from '../env/clock.js';
import { MachineClock } from './machine-clock.js';
import type { Scheduler } from './scheduler.js';

/** The processor time that a timer or a message takes. */
export interface CpuCost {
  readonly eventMs: number;
  readonly bytesPerMs: number;
  /** As in a container, the process stands still once it has used this much of a period of 100 ms. */
  readonly quotaMs?: number;
}

const QUOTA_PERIOD_MS = 100;

/**
 * A simulated process that uses its machine's clock. Its timers wait while it is paused and never
 * fire after it is killed. A restart creates a new `SimProcess`.
 */
export class SimProcess implements Clock {
  readonly name: string;
  readonly clock: MachineClock;
  readonly #scheduler: Scheduler;
  #deferred: (() => void)[] = [];
  /** With a cost, events wait for the one thread in order of arrival. */
  cpu: CpuCost | undefined;
  readonly #ready: { work: () => void; costMs: number }[] = [];
  #isWorking = false;
  #busyMs = 0;
  #period = { endMs: 0, usedMs: 0 };
  #alive = true;
  #paused = false;

  constructor(name: string, scheduler: Scheduler, clock?: MachineClock) {
    this.name = name;
    this.clock = clock ?? new MachineClock(() => scheduler.nowMs());
    this.#scheduler = scheduler;
  }

  alive(): boolean {
    return this.#alive;
  }

  paused(): boolean {
    return this.#paused;
  }

  wallMs(): number {
    return this.clock.wallMs();
  }

  monotonicMs(): number {
    return this.clock.monotonicMs();
  }

  after(delayMs: number, run: () => void): Timer {
    let cancelled = false;
    const timer = this.#scheduler.after(this.clock.trueDurationMs(delayMs), () => {
      this.run(() => {
        if (!cancelled) run();
      });
    });
    return {
      cancel: () => {
        // The timer may already be due and queued for the resume.
        cancelled = true;
        timer.cancel();
      },
    };
  }

  /** Runs `work` once the thread is free, or on resume if the process is paused. A dead process drops it. */
  run(work: () => void, bytes = 0): void {
    if (!this.#alive) return;
    if (this.cpu !== undefined) {
      const costMs = this.cpu.eventMs + bytes / this.cpu.bytesPerMs;
      this.#ready.push({ work, costMs });
      this.#workOn();
    } else if (this.#paused) this.#deferred.push(work);
    else work();
  }

  /** Without a cost the process counts as always busy, so that only the request rate shows its load. */
  loopBusyMs(): number {
    return this.cpu === undefined ? this.monotonicMs() : this.#busyMs;
  }

  cpuMs(): number {
    return this.#busyMs;
  }

  #workOn(): void {
    const [next] = this.#ready;
    if (next === undefined || this.#isWorking || this.#paused || !this.#alive) return;
    this.#isWorking = true;
    this.#scheduler.after(this.#throttledMs(next.costMs) + next.costMs, () => {
      this.#isWorking = false;
      if (this.#paused || !this.#alive) return;
      this.#busyMs += next.costMs;
      this.#ready.shift();
      this.#workOn();
      next.work();
    });
  }

  /** Charges an event to the quota, and returns how long it must wait for the next period. */
  #throttledMs(costMs: number): number {
    const quotaMs = this.cpu?.quotaMs;
    if (quotaMs === undefined) return 0;
    const nowMs = this.#scheduler.nowMs();
    const { endMs, usedMs } = this.#period;
    const startMs = usedMs >= quotaMs ? Math.max(nowMs, endMs) : nowMs;
    if (startMs >= endMs) this.#period = { endMs: startMs + QUOTA_PERIOD_MS, usedMs: 0 };
    this.#period.usedMs += costMs;
    return startMs - nowMs;
  }

  /** Steps the machine's wall clock without affecting the monotonic clock. */
  jumpClock(byMs: number): void {
    this.clock.jump(byMs);
  }

  /** Like SIGSTOP: nothing runs until `resume`. */
  pause(): void {
    this.#paused = true;
  }

  /** Like SIGCONT: deferred work runs in order, each item as a separate event. */
  resume(): void {
    this.#paused = false;
    const due = this.#deferred;
    this.#deferred = [];
    for (const work of due) this.after(0, work);
    this.#workOn();
  }

  /** Like SIGKILL: nothing in this process runs again. */
  kill(): void {
    this.#alive = false;
    this.#deferred.length = 0;
  }
}
