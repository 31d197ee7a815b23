import { HandshakeError } from '../core/access/handshake-error.js';
import { KvError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import {
  isWrite,
  payloadBytes,
  resultValueBytes,
  type ClientRequest,
  type ClientResult,
  type WriteRequest,
} from '../core/operations.js';
import type { RetryBudget } from '../core/retry-budget.js';
import { formatVersion, type Version } from '../core/version/version.js';
import type { TraceStep } from '../core/views/trace-views.js';
import type { Clock, Timer } from '../env/clock.js';
import type { Random } from '../env/random.js';
import { onAbort } from '../stdx/on-abort.js';
import { mergeErrors } from './merge-errors.js';
import { clientClosed } from './open-calls.js';
import { WindowPlace, type OperationWindow, type Sendable } from './operation-window.js';
import type { Persistence } from './persistence.js';
import { decideRetry, type Patience } from './policies/retry-policy.js';
import { allRoutes, firstRoute, isLocal, type RouteSources } from './policies/route-policy.js';
import { QueueFull, type ClientConnection } from './transport.js';

/** State shared by all operations of a client. */
export interface OperationContext {
  readonly clock: Clock;
  readonly random: Random;
  readonly budget: RetryBudget;
  readonly window: OperationWindow;
  readonly persistence: Persistence;
  readonly sources: RouteSources;
  /** Called after a failure that refreshing the ring might avoid. */
  readonly refresh: () => void;
  /** Ensures that versions issued later are higher than this one. */
  readonly observe: (version: Version) => void;
  /** Returns a version higher than any this client has issued or observed. */
  readonly issue: () => Version;
  /** Once true, no new attempt starts. */
  readonly isClosed: () => boolean;
}

export interface OperationCall {
  readonly request: ClientRequest;
  /** Starts when the operation is sent, so it excludes time in the client's queue. */
  readonly timeoutMs: number;
  readonly start: number;
  readonly signal: AbortSignal | undefined;
}

/** Refusals that a retry stores under its id, which rules out all earlier attempts. */
const FINAL: ReadonlySet<string> = new Set([
  'KV_CONDITION_FAILED',
  'KV_NOT_A_COUNTER',
  'KV_COUNTER_OVERFLOW',
]);

const DELAY_MS = 25;
/** Backoff while waiting for the retry budget. */
const UNTIL_ALLOWED: Patience = { atOnce: 0, mostMs: 400 };
/** Maximum attempts per operation that may have cost a node work, regardless of the time left. */
const ATTEMPTS_MAX = 16;

/**
 * Runs one operation to completion once the window has room. Attempts are sequential, each goes to
 * a different node, and all share one deadline. `done` is called exactly once.
 *
 * Only the client restamps a superseded write, because only the client knows whether the operation
 * is still active. A paused node may start an attempt long after the operation has finished. If it
 * assigned a new version then, the old value would overwrite writes acknowledged in the meantime. A
 * late attempt with its original version is harmless: it loses to the write that superseded it.
 *
 * The client restamps only if every earlier attempt got a reply. A superseded reply guarantees that
 * its node has abandoned the old version and will not acknowledge it. An unanswered attempt may
 * have been acknowledged, then read and deliberately overwritten, and a newer version would undo
 * that overwrite. So once any outcome is unknown, the write keeps its version.
 */
export function runOperation(
  context: OperationContext,
  call: OperationCall,
  done: (result: ClientResult | KvError) => void,
): void {
  new Operation(context, call, done).enter();
}

class Operation implements Sendable {
  readonly #context: OperationContext;
  readonly #call: OperationCall;
  readonly #done: (result: ClientResult | KvError) => void;
  readonly #place: WindowPlace;
  #deadlineMs = 0;
  #tried: ClientConnection[] = [];
  /** The request for the next attempt. Restamping replaces it. */
  #request: ClientRequest;
  /**
   * Attempts across all versions, excluding resends after a restamp and attempts that no node
   * accepted.
   */
  #attempts = 0;
  /** Number of backoffs so far. */
  #waits = 0;
  /** The superseding version for each restamp. */
  readonly #beaten: Version[] = [];
  /** An attempt with an unknown outcome: it may still be running, or may have been acknowledged. */
  #unknown: KvError | undefined;
  /** A superseded attempt that some replica has stored or may still store. */
  #leftBehind: KvError | undefined;
  /** The latest error for each unreachable node. Created on first use. */
  #unreached: Map<ClientConnection, KvError> | undefined;
  /** The connection with the in-flight attempt. */
  #asked: ClientConnection | undefined;
  #timer: Timer | undefined;
  #stopListening: (() => void) | undefined;
  #isOver = false;

  constructor(
    context: OperationContext,
    call: OperationCall,
    done: (result: ClientResult | KvError) => void,
  ) {
    this.#context = context;
    this.#call = call;
    this.#request = call.request;
    this.#done = done;
    this.#place = new WindowPlace(this, {
      requestBytes: payloadBytes(call.request),
      timeoutMs: call.timeoutMs,
      awaitsValue: call.request.kind === 'get',
    });
  }

  enter(): void {
    const { signal } = this.#call;
    if (signal?.aborted === true) {
      this.#cancel(signal);
      return;
    }
    if (signal !== undefined)
      this.#stopListening = onAbort(signal, () => {
        this.#cancel(signal);
      });
    this.#context.window.enter(this.#place);
  }

  begin(): void {
    const { clock, issue } = this.#context;
    this.#deadlineMs = clock.monotonicMs() + this.#call.timeoutMs;
    // Assign the version now. An earlier one would lose to writes made while this operation was
    // queued.
    if (isWrite(this.#request)) this.#request = stamped(this.#request, issue());
    try {
      this.#attempt();
    } catch (cause) {
      // Fail this operation, not the one whose completion triggered the call.
      this.#end(new KvError('KV_INTERNAL', `the operation failed: ${String(cause)}`, { cause }));
    }
  }

  refuse(error: KvError): void {
    this.#end(error);
  }

  /** Reports `not_applied` only when that is certain. */
  #cancel(signal: AbortSignal): void {
    const isUnderWay = this.#asked !== undefined && isWrite(this.#request);
    const error = new KvError('KV_CANCELLED', 'the operation was cancelled', {
      cause: signal.reason,
      outcome:
        isUnderWay || this.#unknown !== undefined || this.#leftBehind !== undefined
          ? 'unknown'
          : 'not_applied',
    });
    this.#end(error);
  }

  #end(result: ClientResult | KvError): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#timer?.cancel();
    this.#stopListening?.();
    this.#done(result);
    this.#context.window.leave(this.#place);
  }

  #attempt(): void {
    if (this.#context.isClosed()) {
      this.#end(this.#verdict(clientClosed()));
      return;
    }
    const connection = this.#pick();
    if (connection === undefined) {
      this.#end(this.#verdict(new KvError('KV_UNREACHABLE', 'no known endpoints')));
      return;
    }
    this.#attempts += 1;
    this.#tried.push(connection);
    this.#send(connection);
  }

  #send(connection: ClientConnection): void {
    const leftMs = this.#deadlineMs - this.#context.clock.monotonicMs();
    // Do not let one unresponsive node use the whole timeout when another could still reply.
    const mostMs = connection.endsSilence === true ? leftMs : Math.min(leftMs, LIMITS.requestMs);
    const watch = this.#context.sources.connections.watchOf(connection);
    watch.sent(this.#context.clock.monotonicMs());
    this.#asked = connection;
    connection.operate(this.#request, Math.max(1, mostMs), (result) => {
      const nowMs = this.#context.clock.monotonicMs();
      if (isAnswer(result)) {
        watch.answered(nowMs);
        this.#context.window.heard(
          result instanceof KvError ? undefined : resultValueBytes(result),
        );
      } else {
        watch.expired();
      }
      if (this.#isOver) return;
      this.#asked = undefined;
      this.#answered(connection, result);
    });
  }

  #answered(connection: ClientConnection, result: ClientResult | KvError): void {
    if (!(result instanceof KvError)) {
      this.#context.budget.refill();
      this.#end(withRestamps(withoutOwnRepeat(result), this.#beaten));
    } else if (result.code === 'KV_SUPERSEDED') {
      this.#superseded(connection, result);
    } else {
      // A failed store rejects everything until a restart, so trying it first would drain the retry
      // budget.
      if (result.code === 'KV_NOT_READY' || result.code === 'KV_STORE_FAILED')
        this.#declined(connection);
      this.#failed(connection, result);
    }
  }

  #declined(connection: ClientConnection): void {
    const { clock, sources } = this.#context;
    sources.connections.watchOf(connection).declined(clock.monotonicMs());
  }

  /**
   * Restamps the write above the superseding version and resends it to the same node, or fails with
   * the reason it cannot.
   */
  #superseded(connection: ClientConnection, answer: KvError): void {
    const { supersededBy } = answer;
    const request = this.#request;
    if (supersededBy === undefined || !isWrite(request)) {
      this.#failed(connection, answer);
      return;
    }
    if (answer.outcome !== 'not_applied') this.#leftBehind = answer;
    this.#context.observe(supersededBy);
    const why = this.#whyNotAgain();
    if (why !== undefined) {
      this.#end(this.#giveIn(answer, why));
      return;
    }
    this.#beaten.push(supersededBy);
    this.#request = stamped(request, this.#context.issue());
    this.#send(connection);
  }

  #whyNotAgain(): string | undefined {
    if (this.#unknown !== undefined) return 'an earlier attempt may have been acknowledged';
    if (this.#beaten.length === LIMITS.restamps)
      return `the limit of ${LIMITS.restamps} restamps was reached`;
    const timeLeft = this.#context.clock.monotonicMs() < this.#deadlineMs;
    return timeLeft ? undefined : 'the operation timed out';
  }

  #pick(): ClientConnection | undefined {
    const place = this.#call.request;
    const sources = this.#context.sources;
    if (this.#tried.length === 0) return firstRoute(place, sources, this.#call.start);
    const routes = allRoutes(place, sources);
    return (
      routes.find((connection) => !this.#tried.includes(connection)) ??
      routes[this.#tried.length % Math.max(1, routes.length)]
    );
  }

  #failed(connection: ClientConnection, error: KvError): void {
    if (error.outcome === 'unknown') this.#unknown = error;
    if (error.outcome === 'unknown' && this.#request.kind === 'transact')
      this.#request = { ...this.#request, isRetry: true };
    if (error.code === 'KV_UNREACHABLE') (this.#unreached ??= new Map()).set(connection, error);
    const { refresh, window } = this.#context;
    if (error.code === 'KV_UNREACHABLE' || error.code === 'KV_EPOCH_CHANGED') refresh();
    if (error.code === 'KV_OVERLOADED') window.overloaded(this.#place);
    const decision = decideRetry(error, this.#attempts);
    if (decision.kind === 'give-up' || this.#context.isClosed() || this.#nobodyThere(error)) {
      this.#giveUp(error);
    } else if (decision.kind === 'wait') {
      this.#attempts -= 1;
      this.#after(decision.patience, error, () => {
        this.#attempt();
      });
    } else {
      this.#tryElsewhere(error);
    }
  }

  /** Retries an attempt that may have cost nodes work. Waits if the retry budget is empty. */
  #tryElsewhere(error: KvError): void {
    const { budget, clock } = this.#context;
    const nowMs = clock.monotonicMs();
    if (this.#attempts >= ATTEMPTS_MAX || nowMs >= this.#deadlineMs) this.#giveUp(error);
    else if (budget.take(nowMs)) this.#attempt();
    else
      this.#after(UNTIL_ALLOWED, error, () => {
        this.#tryElsewhere(error);
      });
  }

  /** Continues after a backoff, or gives up immediately if the backoff would pass the deadline. */
  #after({ atOnce, mostMs }: Patience, error: KvError, goOn: () => void): void {
    const { clock, random } = this.#context;
    this.#waits += 1;
    const boundMs = Math.min(mostMs, DELAY_MS * 2 ** Math.min(this.#waits, 6));
    const delayMs = this.#waits > atOnce ? boundMs / 2 + (boundMs / 2) * random.nextFloat() : 0;
    if (clock.monotonicMs() + delayMs >= this.#deadlineMs) this.#giveUp(error);
    else if (delayMs === 0) goOn();
    else this.#timer = clock.after(delayMs, goOn);
  }

  #giveUp(error: KvError): void {
    const unreached = [...(this.#unreached?.values() ?? [])];
    this.#end(this.#verdict(error.code === 'KV_UNREACHABLE' ? mergeErrors(unreached) : error));
  }

  /**
   * Whether the endpoints are wrong or no node is running. That is assumed if no node has ever
   * replied and every known node failed its handshake or, with `failFast`, refused a connection,
   * some twice.
   */
  #nobodyThere(error: KvError): boolean {
    if (error.code !== 'KV_UNREACHABLE' || this.#unknown !== undefined) return false;
    const { window, persistence } = this.#context;
    if (window.hasHeard) return false;
    const routes = allRoutes(this.#call.request, this.#context.sources);
    if (routes.every((route) => this.#unreached?.get(route) instanceof HandshakeError)) return true;
    const broken = routes.every((connection) => connection.state() === 'broken');
    if (!broken || this.#tried.length <= routes.length + 1) return false;
    return ![...(this.#unreached?.values() ?? [])].some((one) => persistence.mayPass(one));
  }

  #giveIn(answer: KvError, why: string): KvError {
    const { message, replicas, hints, supersededBy } = answer;
    const unknown = this.#unknown !== undefined || this.#leftBehind !== undefined;
    return new KvError(
      unknown ? 'KV_WRITE_TIMEOUT' : 'KV_SUPERSEDED',
      `${message}; not retried with a newer version: ${why}`,
      {
        outcome: unknown ? 'unknown' : 'not_applied',
        replicas,
        hints,
        supersededBy,
        cause: answer,
      },
    );
  }

  /**
   * Keeps the outcome `unknown` if any attempt may have been applied, whatever its version and the
   * last error.
   */
  #verdict(error: KvError): KvError {
    const last = this.#explained(error);
    const earlier = this.#unknown ?? this.#leftBehind;
    if (earlier === undefined || last.outcome === 'unknown' || FINAL.has(last.code)) return last;
    return new KvError('KV_WRITE_TIMEOUT', `${earlier.message}; then ${last.message}`, {
      outcome: 'unknown',
      replicas: earlier.replicas,
      hints: earlier.hints,
      cause: last,
    });
  }

  /**
   * Explains why a `local-` operation did not try other data centres, whose nodes may be reachable.
   */
  #explained(error: KvError): KvError {
    const { level } = this.#call.request;
    const { dc } = this.#context.sources;
    if (error.code !== 'KV_UNREACHABLE' || !isLocal(level) || dc === undefined) return error;
    const message = `${error.message}; ${level} only uses nodes in data centre ${dc}`;
    return new KvError(error.code, message, { hints: error.hints, cause: error });
  }
}

/**
 * Copies the write with a new version. Lists each field, because object spread is slow on this hot
 * path.
 */
function stamped(request: WriteRequest, version: Version): WriteRequest {
  if (request.kind === 'transact' || request.context !== undefined) return { ...request, version };
  const { namespace, key, level, trace } = request;
  if (request.kind === 'delete') return { kind: 'delete', namespace, key, level, trace, version };
  const { value, ttlMs } = request;
  return { kind: 'put', namespace, key, value, ttlMs, level, trace, version };
}

/**
 * Whether the result shows a responsive node. Even a timeout reported by the node does not count: a
 * node that slow should not be tried first.
 */
function isAnswer(result: ClientResult | KvError): boolean {
  if (!(result instanceof KvError)) return true;
  if (result instanceof QueueFull) return false;
  const { code } = result;
  return code !== 'KV_READ_TIMEOUT' && code !== 'KV_WRITE_TIMEOUT' && code !== 'KV_UNREACHABLE';
}

/** Without a user's id, only this operation's own retry can have found a stored result. */
function withoutOwnRepeat(result: ClientResult): ClientResult {
  const isOwn =
    result.kind === 'written' && result.repeated === true && result.idExpiresAtMs === undefined;
  return isOwn ? { ...result, repeated: false } : result;
}

/**
 * Prepends one trace step per restamp. Each shows the bound that the new version had to exceed: a
 * version of the key, or a time if the timestamp was too old.
 */
function withRestamps(result: ClientResult, beaten: readonly Version[]): ClientResult {
  const { kind, trace } = result;
  if (kind !== 'written' || trace === undefined || beaten.length === 0) return result;
  const notes = beaten.map((version): TraceStep => {
    const note = `above ${formatVersion(version)}`;
    return { node: 'client', what: 'restamp', startMs: 0, tookMs: undefined, note };
  });
  return { ...result, trace: { ...trace, steps: [...notes, ...trace.steps] } };
}
