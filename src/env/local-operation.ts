import { expected, KvError } from '../core/errors.js';
import type { ClientRequest, ClientResult } from '../core/operations.js';
import { RetrySchedule } from '../core/retry/retry-schedule.js';
import { RetryState, type RestampRules } from '../core/retry/retry-state.js';
import { partitionOf } from '../core/ring/token.js';
import type { Stamp, Version } from '../core/version/version.js';
import { equalBytes } from '../stdx/bytes.js';
import type { MayWait, RunningOperation } from './caller-access.js';
import type { Clock } from './clock.js';
import { pause } from './pause.js';

type Done = (result: ClientResult | KvError) => void;

/** What the operations of a node's or router's own clients share. */
export interface LocalContext extends RestampRules {
  readonly clock: Clock;
  /** Makes one attempt. */
  readonly execute: (request: ClientRequest, remainingMs: number, done: Done) => void;
  /** True while this process refuses clients, which should then go elsewhere at once. */
  readonly isClosed: () => boolean;
  /** Returns a version above all that were issued or observed. */
  readonly issue: () => Version;
  readonly observe: (version: Stamp) => void;
}

/** Runs an operation in this process for a client that neither retries nor has versions. */
export class LocalOperation implements RunningOperation {
  readonly #context: LocalContext;
  readonly #state: RetryState;
  #mayWait: MayWait | undefined;
  #isCancelled = false;

  constructor(context: LocalContext, request: ClientRequest, timeoutMs: number) {
    this.#context = context;
    this.#state = new RetryState(context, request, timeoutMs);
  }

  /** Calls `done` exactly once, possibly before it returns. */
  start(done: Done): this {
    const state = this.#state;
    const nowMs = this.#context.clock.monotonicMs();
    state.deadlineMs = nowMs + state.timeoutMs;
    if (state.ownsVersion) state.stamp(this.#context.issue());
    this.#attempt(done, nowMs);
    return this;
  }

  waitWhile(mayWait: MayWait): void {
    this.#mayWait = mayWait;
  }

  cancel(): void {
    if (this.#isCancelled) return;
    this.#isCancelled = true;
    const { request, timeoutMs } = this.#state;
    const refusal = cancellationOf(request);
    if (refusal !== undefined)
      new LocalOperation(this.#context, refusal, timeoutMs).start(() => undefined);
  }

  #attempt(done: Done, sentMs = this.#context.clock.monotonicMs()): void {
    const { execute, budget, observe } = this.#context;
    const { request, deadlineMs } = this.#state;
    execute(request, deadlineMs - sentMs, (result) => {
      if (result instanceof KvError) {
        this.#state.record(result);
        if (this.#state.isFinal(request, result)) done(result);
        else this.#continueAfter(result, sentMs, done);
        return;
      }
      budget.refill();
      if (result.version !== undefined) observe(result.version);
      done(result);
    });
  }

  #continueAfter(error: KvError, sentMs: number, done: Done): void {
    const { clock, isClosed, issue, observe } = this.#context;
    const state = this.#state;
    const nowMs = clock.monotonicMs();
    const step = state.next(error, { nowMs, wallMs: clock.wallMs(), tookMs: nowMs - sentMs });
    if (step.kind === 'give-up') done(state.finalError(step.error));
    else if (step.kind === 'restamp') {
      observe(step.above);
      state.stamp(issue());
      this.#attempt(done);
    } else if (isClosed() || !this.#wantsRetry(error, nowMs + step.delayMs))
      done(state.finalError(error));
    else if (step.kind === 'retry') clock.after(step.delayMs, () => this.#attempt(done));
    else clock.after(step.delayMs, () => this.#continueAfter(error, sentMs, done));
  }

  #wantsRetry({ code }: KvError, retryMs: number): boolean {
    const { mayHaveApplied } = this.#state;
    if (this.#isCancelled && !mayHaveApplied) return false;
    return code !== 'KV_UNAVAILABLE' || this.#mayWait?.(retryMs, mayHaveApplied) !== false;
  }
}

/**
 * Returns the request that cancels a transaction across partitions, which may take seconds. It has the
 * same request id, and conditions that contradict each other. So it stores a refusal under that id,
 * unless the transaction is decided first. Its turn makes it the oldest, so it does not wait for the transaction's locks.
 */
function cancellationOf(request: ClientRequest): ClientRequest | undefined {
  if (request.kind !== 'transact' || request.version === undefined) return undefined;
  const { key, conditions, writes, version } = request;
  const home = partitionOf(key);
  const other = [...writes, ...conditions].find((one) => !equalBytes(partitionOf(one.key), home));
  if (other === undefined) return undefined;
  return {
    ...request,
    conditions: [
      { kind: 'present', key },
      { kind: 'absent', key },
    ],
    // Only a retry with a write stores its refusal, and only a transaction across partitions aborts another.
    writes: [{ kind: 'delete', key: other.key }],
    isRetry: true,
    isOptimistic: false,
    turn: { ...version, ms: 0 },
  };
}

/** Repeats a call that changes nothing, on the same schedule. @throws KvError */
export async function retryRead<T>(
  context: LocalContext,
  timeoutMs: number,
  read: (remainingMs: number) => Promise<T>,
): Promise<T> {
  const { clock, isClosed } = context;
  const deadlineMs = clock.monotonicMs() + timeoutMs;
  const schedule = new RetrySchedule(context, { timeoutMs, deadlineMs });
  for (;;) {
    try {
      return await read(deadlineMs - clock.monotonicMs());
    } catch (thrown) {
      const error = expected(thrown);
      schedule.record(error);
      for (let mayRetry = false; !mayRetry;) {
        const delay = isClosed() ? undefined : schedule.delayAfter(error, clock.monotonicMs());
        if (delay === undefined) throw error;
        await pause(clock, delay.delayMs);
        mayRetry = delay.kind === 'retry';
      }
    }
  }
}
