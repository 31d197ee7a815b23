import { KvError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import {
  isWrite,
  payloadBytes,
  resultValueBytes,
  type ClientRequest,
  type ClientResult,
} from '../core/operations.js';
import { isStoredRefusal, stamped } from '../core/retried-write.js';
import type { RetryBudget } from '../core/retry-budget.js';
import { HandshakeError } from '../core/security/handshake-error.js';
import { formatVersion, type Version } from '../core/version/version.js';
import type { TraceStep } from '../core/views/trace-views.js';
import type { Clock, Timer } from '../env/clock.js';
import type { Random } from '../env/random.js';
import { formatAddress } from '../stdx/address.js';
import { formatDuration } from '../stdx/duration.js';
import { onAbort } from '../stdx/on-abort.js';
import type { LimitGate, LimitGates } from './limit-gates.js';
import { mergeErrors } from './merge-errors.js';
import { clientClosed } from './open-calls.js';
import { WindowPlace, type Sendable, type SendWindow } from '../env/operation-window.js';
import type { Persistence } from './persistence.js';
import { mayHedge } from './policies/hedge-policy.js';
import { decideRetry, type BackoffPolicy } from './policies/retry-policy.js';
import {
  allRoutes,
  firstRoute,
  hedgeRoute,
  isLocal,
  type RouteSources,
} from './policies/route-policy.js';
import type { Attempt, AttemptOwner, StallDetector } from './stall-detector.js';
import { QueueFull, type ClientConnection } from './transport.js';

/** The counters of a client's operations. */
export interface OperationStats {
  /** Operations that were also sent to a second node, because the first had stalled. */
  hedges: number;
  /** Those of them that succeeded on the second node first. */
  hedgesWon: number;
  /** Attempts that a rate limit refused. */
  rateLimited: number;
}

/** State shared by all operations of a client. */
export interface OperationContext {
  readonly clock: Clock;
  readonly random: Random;
  readonly budget: RetryBudget;
  /** Undefined if hedging is off. */
  readonly hedgeBudget: RetryBudget | undefined;
  readonly stalls: StallDetector;
  readonly stats: OperationStats;
  readonly window: SendWindow;
  /** True in a router, whose callers retry too: it returns overload, and repeats work only once. */
  readonly relays: boolean;
  /** Undefined if a rate limit's refusal goes back to the caller at once. */
  readonly gates: LimitGates | undefined;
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
  /** Called when the operation leaves the queue and its timeout starts. */
  readonly onBegin?: (() => void) | undefined;
  /** Chooses the node of the first attempt, or returns undefined for the usual one. */
  readonly route?: (() => ClientConnection | undefined) | undefined;
}

const DELAY_MS = 25;
/** Backoff while waiting for the retry budget. */
const UNTIL_ALLOWED: BackoffPolicy = { atOnce: 0, maxMs: 400 };
/** Maximum attempts per operation that may have cost a node work, regardless of the time left. */
const ATTEMPTS_MAX = 16;
/** The same in a router, including a hedge. */
const RELAYED_ATTEMPTS_MAX = 2;
/** An operation stops waiting for a rate limit at most this long before its deadline. */
const LAST_ATTEMPT_MS = 500;

/**
 * Runs one operation to completion once the window has room. Each attempt goes to a different node,
 * and all share one deadline. `done` is called exactly once.
 *
 * Attempts are sequential, except for one hedge: if a node stalls, its request also goes to another
 * node. Either success ends the operation. A failure waits for the other attempt, which may still
 * apply. If both fail, the operation continues as if the hedge had been a retry of the first.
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
 *
 * A request that already has a version comes from a router's client, and is never restamped here.
 * That client gets KV_SUPERSEDED under the same rule: only if every attempt got a reply.
 */
export function runOperation(
  context: OperationContext,
  call: OperationCall,
  done: (result: ClientResult | KvError) => void,
): void {
  new Operation(context, call, done).enter();
}

class Operation implements Sendable, AttemptOwner {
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
  /** Failed attempts that may have cost a node work. */
  #costly = 0;
  /** Number of backoffs so far. */
  #waits = 0;
  #restamps = 0;
  /** The client's own steps of a traced operation. */
  #steps: TraceStep[] | undefined;
  /** An attempt with an unknown outcome: it may still be running, or may have been acknowledged. */
  #unknown: KvError | undefined;
  /** A superseded attempt that some replica has stored or may still store. */
  #leftBehind: KvError | undefined;
  /** The latest error for each unreachable node. Created on first use. */
  #unreached: Map<ClientConnection, KvError> | undefined;
  /** Attempts that await a reply: two while a hedge runs. */
  #inFlight = 0;
  #hedge: Attempt | undefined;
  /** The hedge's error, until the attempt beside it has ended too. */
  #hedgeError: KvError | undefined;
  #timer: Timer | undefined;
  #stopListening: (() => void) | undefined;
  /** Set while the operation waits for a rate limit. */
  #withdraw: (() => void) | undefined;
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
    this.#call.onBegin?.();
    // Assign the version now. An earlier one would lose to writes made while this operation was
    // queued.
    if (isWrite(this.#request) && this.#request.version === undefined)
      this.#request = stamped(this.#request, issue());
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

  /** Hedges the attempt if that is safe. Waits for a better node and for the budget. */
  onStall({ connection, health }: Attempt): boolean {
    const { clock, hedgeBudget, isClosed, sources, stats } = this.#context;
    const nowMs = clock.monotonicMs();
    if (this.#isOver || this.#hedge !== undefined || hedgeBudget === undefined) return false;
    if (isClosed() || nowMs >= this.#deadlineMs || !this.#mayRelay(2)) return false;
    if (!mayHedge(this.#request, sources.map)) return false;
    const other = hedgeRoute(this.#request, sources, this.#call.start);
    if (other === undefined || !hedgeBudget.take(nowMs)) return true;
    stats.hedges += 1;
    const silence = formatDuration(nowMs - health.stalledSinceMs);
    const [from, to] = [formatAddress(connection.endpoint), formatAddress(other.endpoint)];
    this.#trace('hedge', `to ${to}, because ${from} was silent for ${silence}`);
    this.#markAsRetry();
    this.#tried.push(other);
    this.#hedge = this.#watch(other);
    this.#send(this.#hedge);
    return false;
  }

  /** Reports `not_applied` only when that is certain. */
  #cancel(signal: AbortSignal): void {
    const isInFlight = this.#inFlight > 0 && isWrite(this.#request);
    const error = new KvError('KV_CANCELLED', 'the operation was cancelled', {
      cause: signal.reason,
      outcome:
        isInFlight || this.#unknown !== undefined || this.#leftBehind !== undefined
          ? 'unknown'
          : 'not_applied',
    });
    this.#end(error);
  }

  #end(result: ClientResult | KvError): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#timer?.cancel();
    this.#withdraw?.();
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
    const gate = this.#context.gates?.find(connection, this.#request);
    if (gate === undefined || !this.#hold(gate, connection, false))
      this.#send(this.#watch(connection));
  }

  /** Waits at the gate, outside the window. Returns false if that would take too long. */
  #hold(gate: LimitGate, connection: ClientConnection, wasRefused: boolean): boolean {
    this.#withdraw = gate.hold({
      request: this.#request,
      // An attempt without time would turn a certain refusal into an unknown outcome.
      untilMs: this.#deadlineMs - Math.min(this.#call.timeoutMs / 4, LAST_ATTEMPT_MS),
      wasRefused,
      onEnd: (end) => {
        this.#withdraw = undefined;
        if (end instanceof KvError) {
          this.#giveUp(end);
          return;
        }
        // As in `begin`: the old version would lose to the writes made meanwhile.
        if (isWrite(this.#request) && this.#unknown === undefined)
          this.#request = stamped(this.#request, this.#context.issue());
        if (end === 'passed') this.#send(this.#watch(connection), gate);
        else this.#attempt();
      },
    });
    if (this.#withdraw !== undefined) this.#context.window.leave(this.#place);
    return this.#withdraw !== undefined;
  }

  #watch(connection: ClientConnection): Attempt {
    return this.#context.stalls.watch(connection, this.#request, this);
  }

  #send(attempt: Attempt, gate?: LimitGate): void {
    const { connection, health, request, sentMs } = attempt;
    const { clock, stalls, window } = this.#context;
    const leftMs = this.#deadlineMs - sentMs;
    // Do not let one unresponsive node use the whole timeout when another could still reply.
    const maxMs = connection.endsSilence === true ? leftMs : Math.min(leftMs, LIMITS.requestMs);
    this.#inFlight += 1;
    connection.operate(request, Math.max(1, maxMs), (result) => {
      const nowMs = clock.monotonicMs();
      stalls.ended(attempt);
      if (isResponsive(result)) {
        health.recordReply(nowMs);
        window.recordReply(result instanceof KvError ? undefined : resultValueBytes(result));
      } else {
        health.stalled(sentMs);
      }
      if (!this.#isOver) {
        this.#inFlight -= 1;
        if (result instanceof KvError) this.#onError(attempt, result);
        else this.#onSuccess(attempt, result, nowMs);
      }
      gate?.onReply(result);
    });
  }

  #onSuccess(attempt: Attempt, result: ClientResult, nowMs: number): void {
    const { budget, hedgeBudget, stats } = this.#context;
    budget.refill();
    hedgeBudget?.refill();
    attempt.replyTime.add(nowMs - attempt.sentMs);
    if (attempt === this.#hedge) stats.hedgesWon += 1;
    const isOwnId = !hasVersion(this.#call.request) || this.#tried.length > 1;
    this.#end(withSteps(isOwnId ? withoutOwnRepeat(result) : result, this.#steps));
  }

  #onError(attempt: Attempt, error: KvError): void {
    this.#record(attempt, error);
    if (isStoredRefusal(attempt.request, error) && this.#leftBehind === undefined) {
      this.#end(error);
      return;
    }
    const hedge = this.#hedge;
    if (attempt === hedge) this.#hedgeError = error;
    if (this.#inFlight > 0) return;
    // The hedge's error decides. A refusal of the first attempt does not rule out the hedge.
    const hedgeError = this.#hedgeError;
    this.#hedgeError = undefined;
    if (hedge === undefined || hedgeError === undefined) this.#continueAfter(attempt, error);
    else this.#continueAfter(hedge, hedgeError);
  }

  /** Records what an error says about the node, and about the outcome of the operation. */
  #record({ connection, health }: Attempt, error: KvError): void {
    const { clock, observe, refresh, window } = this.#context;
    const { code, outcome } = error;
    const newer = this.#newerVersionIn(error);
    if (newer === undefined && decideRetry(error, 0).kind !== 'wait') this.#costly += 1;
    if (newer !== undefined) {
      observe(newer);
      if (outcome !== 'not_applied') this.#leftBehind = error;
    } else if (outcome === 'unknown') {
      this.#unknown = error;
      this.#markAsRetry();
    }
    // A failed store rejects everything until a restart, so trying it first would drain the retry
    // budget.
    if (code === 'KV_NOT_READY' || code === 'KV_STORE_FAILED') health.declined(clock.monotonicMs());
    if (code === 'KV_UNREACHABLE') (this.#unreached ??= new Map()).set(connection, error);
    if (code === 'KV_UNREACHABLE' || code === 'KV_EPOCH_CHANGED') refresh();
    if (code === 'KV_RATE_LIMITED') this.#context.stats.rateLimited += 1;
    if (code === 'KV_OVERLOADED') window.overloaded(this.#place);
  }

  /** Returns the version that superseded a write, if the error is such a reply. */
  #newerVersionIn({ code, supersededBy }: KvError): Version | undefined {
    return code === 'KV_SUPERSEDED' && isWrite(this.#request) ? supersededBy : undefined;
  }

  /** Makes nodes store even a refusal, so that no other attempt can apply after it. */
  #markAsRetry(): void {
    if (this.#request.kind === 'transact') this.#request = { ...this.#request, isRetry: true };
  }

  #trace(what: string, note: string): void {
    if (this.#request.trace)
      (this.#steps ??= []).push({ node: 'client', what, startMs: 0, tookMs: undefined, note });
  }

  /**
   * Restamps a superseded write above the newer version and resends it to the same node, or fails
   * with the reason it cannot. Holds back an operation that a rate limit refused. Leaves other errors
   * to the retry policy.
   */
  #continueAfter({ connection, request }: Attempt, error: KvError): void {
    const { gates, isClosed } = this.#context;
    if (error.code === 'KV_RATE_LIMITED' && gates !== undefined && !isClosed()) {
      if (!this.#hold(gates.pause(connection, request, error), connection, true))
        this.#giveUp(error);
      return;
    }
    const newer = this.#newerVersionIn(error);
    if (newer === undefined || !isWrite(request)) {
      this.#failed(error);
      return;
    }
    if (hasVersion(this.#call.request) && this.#unknown === undefined) {
      this.#end(this.#leftBehind ?? error);
      return;
    }
    const why = this.#whyNotAgain();
    if (why !== undefined) {
      this.#end(this.#giveIn(error, why));
      return;
    }
    this.#restamps += 1;
    // The bound is a version of the key, or a time if the timestamp was too old.
    this.#trace('restamp', `above ${formatVersion(newer)}`);
    this.#request = stamped(request, this.#context.issue());
    this.#send(this.#watch(connection));
  }

  #whyNotAgain(): string | undefined {
    if (this.#unknown !== undefined) return 'an earlier attempt may have been acknowledged';
    if (this.#restamps === LIMITS.restamps)
      return `the limit of ${LIMITS.restamps} restamps was reached`;
    const timeLeft = this.#context.clock.monotonicMs() < this.#deadlineMs;
    return timeLeft ? undefined : 'the operation timed out';
  }

  #pick(): ClientConnection | undefined {
    const place = this.#call.request;
    const sources = this.#context.sources;
    if (this.#tried.length === 0)
      return this.#call.route?.() ?? firstRoute(place, sources, this.#call.start);
    const routes = allRoutes(place, sources);
    return (
      routes.find((connection) => !this.#tried.includes(connection)) ??
      routes[this.#tried.length % Math.max(1, routes.length)]
    );
  }

  #failed(error: KvError): void {
    const decision = decideRetry(error, this.#attempts);
    if (decision.kind === 'give-up' || this.#context.isClosed() || this.#isForCaller(error)) {
      this.#giveUp(error);
    } else if (decision.kind === 'wait') {
      this.#attempts -= 1;
      this.#after(decision.backoff, error, () => {
        this.#attempt();
      });
    } else {
      this.#tryElsewhere(error);
    }
  }

  /** Whether an error that another attempt might cure goes to the caller instead. */
  #isForCaller(error: KvError): boolean {
    if (!this.#context.relays) return this.#isNoNodeRunning(error);
    // A router's queue to a node is shared, so it may be full of other callers' requests.
    return (error.code === 'KV_OVERLOADED' && !(error instanceof QueueFull)) || !this.#mayRelay(1);
  }

  /** Whether a router's limit leaves room for this many attempts besides those that have failed. */
  #mayRelay(attempts: number): boolean {
    return !this.#context.relays || this.#costly + attempts <= RELAYED_ATTEMPTS_MAX;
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
  #after({ atOnce, maxMs }: BackoffPolicy, error: KvError, goOn: () => void): void {
    const { clock, random } = this.#context;
    this.#waits += 1;
    const boundMs = Math.min(maxMs, DELAY_MS * 2 ** Math.min(this.#waits, 6));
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
  #isNoNodeRunning(error: KvError): boolean {
    if (error.code !== 'KV_UNREACHABLE' || this.#unknown !== undefined) return false;
    const { window, persistence } = this.#context;
    if (window.hasReply) return false;
    const routes = allRoutes(this.#call.request, this.#context.sources);
    if (routes.every((route) => this.#unreached?.get(route) instanceof HandshakeError)) return true;
    const broken = routes.every((connection) => connection.state() === 'broken');
    if (!broken || this.#tried.length <= routes.length + 1) return false;
    return ![...(this.#unreached?.values() ?? [])].some((one) => persistence.mayPass(one));
  }

  #giveIn(response: KvError, why: string): KvError {
    const { message, replicas, hints, supersededBy } = response;
    const unknown = this.#unknown !== undefined || this.#leftBehind !== undefined;
    return new KvError(
      unknown ? 'KV_WRITE_TIMEOUT' : 'KV_SUPERSEDED',
      `${message}; not retried with a newer version: ${why}`,
      {
        outcome: unknown ? 'unknown' : 'not_applied',
        replicas,
        hints,
        supersededBy,
        cause: response,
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
    if (earlier === undefined || last.outcome === 'unknown') return last;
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

function hasVersion(request: ClientRequest): boolean {
  return isWrite(request) && request.version !== undefined;
}

/**
 * Whether the result shows a responsive node. Even a timeout reported by the node does not count: a
 * node that slow should not be tried first.
 */
function isResponsive(result: ClientResult | KvError): boolean {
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

/** Prepends the client's own steps to the coordinator's trace. */
function withSteps(result: ClientResult, steps: readonly TraceStep[] | undefined): ClientResult {
  const { trace } = result;
  if (trace === undefined || steps === undefined) return result;
  return { ...result, trace: { ...trace, steps: [...steps, ...trace.steps] } };
}
