import { KvError } from '../../core/errors.js';
import { hasTurn, type ClientRequest, type ClientResult } from '../../core/operations.js';
import type { Clock, Timer } from '../../env/clock.js';
import type { LatencyMeter } from '../../measures/latency-meter.js';
import { assert } from '../../stdx/assert.js';
import { FifoQueue } from '../../stdx/fifo-queue.js';

type Done = (result: ClientResult | KvError) => void;

export interface StarvationGateParts {
  readonly clock: Pick<Clock, 'monotonicMs' | 'after'>;
  readonly meter: Pick<LatencyMeter, 'failed'>;
  readonly isStarved: () => boolean;
  readonly execute: (request: ClientRequest, remainingMs: number, done: Done) => void;
}

interface Waiter {
  readonly request: ClientRequest;
  readonly arrivedMs: number;
  readonly remainingMs: number;
  readonly done: Done;
}

/**
 * The gate keeps limiting operations for this long after the last sign of starvation, because the
 * limiting itself may hide the sign.
 */
const LINGER_MS = 3_000;
/** The operations that run at once. */
const RUNNING = { min: 2, first: 4, max: 4_096 };
/** The limit doubles with each round of quick operations, and halves after a slow one. */
const QUICK_MS = 350;
const SLOW_MS = 700;
const TOOK_WEIGHT = 1 / 4;
/** The queue needs no limit for bytes, because each session has its own. */
const WAITING_MAX = 4_096;
/** The part of its time for which an operation may wait. Its request and reply wait unseen too. */
const WAIT_SHARE = 1 / 3;
const SWEEP_MS = 200;
/** A refusal costs processor time too, so it asks the client to stay away for up to this long. */
const RETRY_AFTER_MS = 1_000;

/**
 * Runs few operations at a time while the process lacks processor time, for example under a quota.
 * Started together, they would share that time and all time out, and their retries would too.
 *
 * An operation that cannot start soon is refused at once. If it waited here, its client would take
 * the silence for a stall, and spend this node's time on hedges, probes and new connections.
 */
export class StarvationGate {
  readonly #parts: StarvationGateParts;
  readonly #waiting = new FifoQueue<Waiter>();
  #untilMs = -Infinity;
  /** Includes the operations that started before the starvation was noticed. */
  #running = 0;
  #limit = RUNNING.first;
  #shrunkMs = -Infinity;
  /** The recent mean time of an operation, without its wait. */
  #tookMs = 0;
  #sweep: Timer | undefined;
  #isAdvancing = false;

  constructor(parts: StarvationGateParts) {
    this.#parts = parts;
  }

  /** Calls `done` exactly once. */
  execute(request: ClientRequest, remainingMs: number, done: Done): void {
    if (hasTurn(request)) {
      this.#parts.execute(request, remainingMs, done);
      return;
    }
    const arrivedMs = this.#parts.clock.monotonicMs();
    if (this.#parts.isStarved()) {
      if (arrivedMs >= this.#untilMs) [this.#limit, this.#tookMs] = [RUNNING.first, 0];
      this.#untilMs = arrivedMs + LINGER_MS;
    }
    if (arrivedMs >= this.#untilMs) {
      this.#run(request, remainingMs, done);
      return;
    }
    this.#enqueue({ request, arrivedMs, remainingMs, done }, arrivedMs);
    this.#advance();
  }

  #run(request: ClientRequest, remainingMs: number, done: Done): void {
    this.#running += 1;
    this.#parts.execute(request, remainingMs, (result) => {
      this.#running -= 1;
      done(result);
      if (this.#waiting.size > 0) this.#advance();
    });
  }

  #enqueue(waiter: Waiter, nowMs: number): void {
    const { size } = this.#waiting;
    // While operations are this quick, the limit still doubles, so it says nothing about the wait.
    const aheadMs = this.#tookMs < QUICK_MS / 2 ? 0 : (size * this.#tookMs) / this.#limit;
    if (size >= WAITING_MAX || this.#isTooLate(waiter, nowMs + aheadMs))
      refuse(waiter, this.#parts);
    else this.#waiting.push(waiter);
  }

  #isTooLate({ arrivedMs, remainingMs }: Waiter, startMs: number): boolean {
    // The last attempt of a call has little time. An idle node tries it, which renews its estimate.
    const neededMs = this.#running === 0 ? 0 : 2 * Math.min(this.#tookMs, SLOW_MS);
    return startMs - arrivedMs > Math.min(remainingMs * WAIT_SHARE, remainingMs - neededMs);
  }

  #advance(): void {
    // Avoid recursion: thousands of operations in a row may finish synchronously.
    if (this.#isAdvancing) return;
    this.#isAdvancing = true;
    const { clock } = this.#parts;
    while (this.#waiting.size > 0) {
      const nowMs = clock.monotonicMs();
      if (this.#running >= this.#limit && nowMs < this.#untilMs) break;
      const waiter = this.#next();
      if (this.#isTooLate(waiter, nowMs)) refuse(waiter, this.#parts);
      else this.#start(waiter, nowMs);
    }
    this.#isAdvancing = false;
    if (this.#waiting.size > 0) this.#sweep ??= clock.after(SWEEP_MS, () => this.#refuseLate());
  }

  #next(): Waiter {
    const waiter = this.#waiting.shift();
    assert(waiter !== undefined, 'the caller has checked that an operation waits');
    return waiter;
  }

  #start({ request, arrivedMs, remainingMs, done }: Waiter, startMs: number): void {
    this.#run(request, arrivedMs + remainingMs - startMs, (result) => {
      this.#adapt(startMs, !(result instanceof KvError));
      done(result);
    });
  }

  #adapt(startMs: number, isSuccess: boolean): void {
    const nowMs = this.#parts.clock.monotonicMs();
    const tookMs = nowMs - startMs;
    // A quick failure, such as a timeout of a short deadline, shows no spare capacity.
    if (!isSuccess && tookMs < this.#tookMs) return;
    this.#tookMs += (tookMs - this.#tookMs) * TOOK_WEIGHT;
    if (tookMs > SLOW_MS && startMs >= this.#shrunkMs) {
      this.#shrunkMs = nowMs;
      this.#limit = Math.max(RUNNING.min, Math.floor(this.#limit / 2));
    } else if (tookMs < QUICK_MS && this.#waiting.size > 0)
      this.#limit = Math.min(RUNNING.max, this.#limit + 1);
  }

  /** Judges the waiting operations again, so that each gets its refusal before its client's timeout. */
  #refuseLate(): void {
    const nowMs = this.#parts.clock.monotonicMs();
    this.#sweep = undefined;
    const waiters = Array.from({ length: this.#waiting.size }, () => this.#next());
    for (const waiter of waiters) this.#enqueue(waiter, nowMs);
    this.#advance();
  }
}

function refuse({ request, remainingMs, done }: Waiter, { meter }: StarvationGateParts): void {
  const error = new KvError(
    'KV_OVERLOADED',
    'overloaded: this node is short of processor time; slow down and retry, or give it more',
    // The client gives up if the wait leaves it no time, although another node may have room.
    { retryAfterMs: Math.ceil(Math.min(RETRY_AFTER_MS, remainingMs / 2)) },
  );
  if (request.direct === undefined) meter.failed(error);
  done(error);
}
