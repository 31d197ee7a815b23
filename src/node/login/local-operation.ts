import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { isWrite, type ClientRequest, type ClientResult } from '../../core/operations.js';
import { isStoredRefusal, stamped } from '../../core/retried-write.js';
import type { RetryBudget } from '../../core/retry-budget.js';
import type { Version } from '../../core/version/version.js';
import type { Clock } from '../../env/clock.js';
import type { Random } from '../../env/random.js';
import type { Readiness } from '../services.js';
import { loginBackoffMs, type RetryProgress } from './login-backoff.js';

type Done = (result: ClientResult | KvError) => void;

/** What the operations of a node's own clients share. */
export interface LocalContext {
  readonly clock: Clock;
  readonly random: Random;
  readonly budget: RetryBudget;
  readonly node: {
    execute(request: ClientRequest, remainingMs: number, done: Done): void;
    readonly readiness: Pick<Readiness, 'refusesClients'>;
  };
  /** Returns a version above all that were issued or observed. */
  readonly issue: () => Version;
  readonly observe: (version: Version) => void;
}

/** Returns the pause before another attempt, or undefined if none should follow. */
export function retryDelayMs(
  context: LocalContext,
  error: KvError,
  progress: RetryProgress,
): number | undefined {
  const { clock, budget, node } = context;
  const { code, row } = error;
  if (!row.retryable || code === 'KV_DISK_FULL') return undefined;
  if (node.readiness.refusesClients() !== undefined) return undefined;
  const delayMs = loginBackoffMs(context, error, progress);
  if (delayMs === undefined) return undefined;
  const costsReplicas = code === 'KV_READ_TIMEOUT' || code === 'KV_WRITE_TIMEOUT';
  return costsReplicas && !budget.take(clock.monotonicMs()) ? undefined : delayMs;
}

/**
 * Runs an operation on this node for a client that has no versions of its own. It follows the rules
 * of the client library, which `src/client/operation.ts` explains: a retry keeps its version, a
 * write is restamped only if every earlier attempt got a reply, and an unknown outcome stays unknown.
 */
export class LocalOperation {
  readonly #context: LocalContext;
  readonly #done: Done;
  /** A version that the caller chose is never replaced. */
  readonly #ownsVersion: boolean;
  #request: ClientRequest;
  #deadlineMs = 0;
  #retries = 0;
  #restamps = 0;
  /** An attempt that may still be running, or may have been acknowledged. */
  #unknown: KvError | undefined;
  /** A superseded attempt that some replica has stored or may still store. */
  #leftBehind: KvError | undefined;

  constructor(context: LocalContext, request: ClientRequest, done: Done) {
    const needsVersion = isWrite(request) && request.version === undefined;
    this.#context = context;
    this.#done = done;
    this.#ownsVersion = needsVersion;
    this.#request = needsVersion ? stamped(request, context.issue()) : request;
  }

  /** Calls `done` exactly once, possibly before it returns. */
  start(remainingMs: number): void {
    this.#deadlineMs = this.#context.clock.monotonicMs() + remainingMs;
    this.#attempt(remainingMs);
  }

  #attempt(leftMs = this.#deadlineMs - this.#context.clock.monotonicMs()): void {
    this.#context.node.execute(this.#request, Math.min(leftMs, LIMITS.requestMs), (result) => {
      if (result instanceof KvError) {
        this.#failed(result);
        return;
      }
      this.#context.budget.refill();
      if (result.version !== undefined) this.#context.observe(result.version);
      this.#done(result);
    });
  }

  #failed(error: KvError): void {
    const request = this.#request;
    if (isStoredRefusal(request, error) && this.#leftBehind === undefined) {
      this.#done(error);
      return;
    }
    if (error.code === 'KV_SUPERSEDED' && error.supersededBy !== undefined && isWrite(request)) {
      this.#context.observe(error.supersededBy);
      if (error.outcome !== 'not_applied') this.#leftBehind = error;
      if (!this.#mayRestamp()) {
        this.#giveUp(error);
        return;
      }
      this.#restamps += 1;
      this.#request = stamped(request, this.#context.issue());
      this.#attempt();
      return;
    }
    if (error.outcome === 'unknown') {
      this.#unknown = error;
      // Nodes then store even a refusal, so that the earlier attempt cannot apply after it.
      if (request.kind === 'transact') this.#request = { ...request, isRetry: true };
    }
    const progress = { retries: this.#retries++, deadlineMs: this.#deadlineMs };
    const delayMs = retryDelayMs(this.#context, error, progress);
    if (delayMs === undefined) this.#giveUp(error);
    else this.#context.clock.after(delayMs, () => this.#attempt());
  }

  #mayRestamp(): boolean {
    if (!this.#ownsVersion || this.#unknown !== undefined) return false;
    return this.#restamps < LIMITS.restamps && this.#context.clock.monotonicMs() < this.#deadlineMs;
  }

  #giveUp(last: KvError): void {
    const earlier = this.#unknown ?? this.#leftBehind;
    if (earlier === undefined || last.outcome === 'unknown') {
      this.#done(last);
      return;
    }
    const message = `${earlier.message}; then ${last.message}`;
    this.#done(new KvError('KV_WRITE_TIMEOUT', message, { outcome: 'unknown', cause: last }));
  }
}
