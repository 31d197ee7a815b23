import type { Clock, Timer } from '../../env/clock.js';
import { realTime } from '../../rpc/real-time.js';

const BEAT_MS = 50;
/** A longer gap between beats means that the process was busy or frozen. */
const STALL_MS = 250;
/**
 * A stall this soon after another counts as `STALL_MS`, so that a process that is always busy
 * still reaches its timeouts.
 */
const REPEAT_MS = 1_000;
/** `setTimeout` fires at once if its delay is longer. */
const DELAY_MAX_MS = 2 ** 31 - 1;

/**
 * Returns a clock whose monotonic time and timers stand still while the event loop cannot run.
 * During synchronous work, SIGSTOP or a serverless freeze a client can neither send nor receive, so
 * that time says nothing about a node. The clock notices stalls only while it is in use.
 */
export function awakeClock(): Clock {
  const time = new AwakeTime();
  return {
    wallMs: () => realTime.wallMs(),
    monotonicMs: () => time.nowMs(),
    after: (delayMs, run) => time.after(delayMs, run),
    afterReads: (run) => realTime.setImmediate(run),
  };
}

class AwakeTime {
  /** The real and the awake time of the last beat. */
  #beatRealMs = realTime.monotonicMs();
  #beatMs = this.#beatRealMs;
  #nowMs = this.#beatMs;
  #stalledMs = Number.NEGATIVE_INFINITY;
  #beat: NodeJS.Timeout | undefined;
  #wasRead = false;
  #timers = 0;

  nowMs(): number {
    const realMs = realTime.monotonicMs();
    if (this.#beat === undefined) {
      this.#beatMs += realMs - this.#beatRealMs;
      this.#beatRealMs = realMs;
      this.#beat = realTime.setInterval(() => this.#onBeat(), BEAT_MS).unref();
    }
    this.#wasRead = true;
    const gapMs = realMs - this.#beatRealMs;
    if (gapMs <= STALL_MS) this.#nowMs = this.#beatMs + gapMs;
    return this.#nowMs;
  }

  after(delayMs: number, run: () => void): Timer {
    const dueMs = this.nowMs() + delayMs;
    let timeout: NodeJS.Timeout | undefined;
    const cancel = (): void => {
      if (timeout === undefined) return;
      realTime.clearTimeout(timeout);
      timeout = undefined;
      this.#timers -= 1;
    };
    const check = (): void => {
      const leftMs = dueMs - this.nowMs();
      if (leftMs >= 1) {
        timeout = realTime.setTimeout(check, Math.min(leftMs, DELAY_MAX_MS));
        return;
      }
      cancel();
      run();
    };
    this.#timers += 1;
    timeout = realTime.setTimeout(check, Math.max(0, Math.min(delayMs, DELAY_MAX_MS)));
    return { cancel };
  }

  #onBeat(): void {
    const realMs = realTime.monotonicMs();
    const gapMs = realMs - this.#beatRealMs;
    if (gapMs <= STALL_MS) {
      this.#nowMs = this.#beatMs + gapMs;
    } else {
      if (this.#beatMs - this.#stalledMs < REPEAT_MS) this.#nowMs = this.#beatMs + STALL_MS;
      this.#stalledMs = this.#nowMs;
    }
    this.#beatRealMs = realMs;
    this.#beatMs = this.#nowMs;
    if (this.#timers === 0 && !this.#wasRead) {
      realTime.clearInterval(this.#beat);
      this.#beat = undefined;
    }
    this.#wasRead = false;
  }
}
