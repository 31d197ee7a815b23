import type { Fallback } from '../../core/direct.js';
import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import {
  attemptMsOf,
  hasTurn,
  isWrite,
  payloadBytes,
  resultValueBytes,
  type ClientResult,
} from '../../core/operations.js';
import { LONG_DOWN_MS } from '../../core/retry/retry-schedule.js';
import { RetryState, type RetryStep } from '../../core/retry/retry-state.js';
import { HandshakeError } from '../../core/security/handshake-error.js';
import { formatVersion, type Stamp } from '../../core/version/version.js';
import type { TraceStep } from '../../core/views/trace-views.js';
import type { Timer } from '../../env/clock.js';
import { WindowPlace, type Sendable } from '../../env/operation-window.js';
import { formatAddress } from '../../stdx/address.js';
import { formatDuration } from '../../stdx/duration.js';
import { onAbort } from '../../stdx/on-abort.js';
import { mergeErrors } from '../cluster/merge-errors.js';
import { DirectAttempt, type DirectOwner } from '../direct/direct-attempt.js';
import { withFallback } from '../direct/direct-part.js';
import { furtherHedgeRoute, isWorthHedging, mayHedge } from '../policies/hedge-policy.js';
import { allRoutes, firstRoute, hedgeRoute, retryRoute } from '../policies/route-policy.js';
import { QueueFull, showsStarvation, type ClientConnection } from '../transport.js';
import type { LimitGate } from './limit-gates.js';
import { clientClosed } from './open-calls.js';
import type { OperationCall, OperationContext } from './operation-context.js';
import { leave, STATES, type Hedged, type OperationState } from './operation-state.js';
import { isResponsive, type Attempt, type AttemptOwner } from './stall-detector.js';

/** What a waiting operation costs beside its payload. */
const WAITING_BYTES = 16 * 1024;
/** Beyond this, they keep their places in the window, and later operations stay in the queue. */
const WAITING_BYTES_MAX = 256 * 1024 * 1024;
/** The rate at which waiting operations are sent again: about 2,000 small ones a second. */
const WAITING_BYTES_PER_MS = 24 * 1024;
/** An operation stops waiting for a rate limit at most this long before its deadline. */
const LAST_ATTEMPT_MS = 500;
/** The most attempts of one operation that may await a reply at once. */
const IN_FLIGHT_MAX = 4;

/**
 * Runs one operation to completion once the window has room. Each attempt goes to a different node,
 * and all share one deadline. `done` is called exactly once.
 *
 * Attempts are sequential, but each can have hedges: if a node stalls, its request also goes to another
 * node, and to a further one if that stays silent too. Any success ends the operation. A failure waits
 * for the other attempts, which may still apply, but a hedge that was turned away or timed out is
 * retried meanwhile. If all fail, the operation continues as if the last hedge had been a retry.
 * `OperationState` says what holds at each step, and `RetryState` has the rules for retrying and restamping.
 */
export function runOperation(
  context: OperationContext,
  call: OperationCall,
  done: (result: ClientResult | KvError) => void,
): void {
  new Operation(context, call, done).enter();
}

const NONE_TRIED: readonly ClientConnection[] = [];

class Operation implements Sendable, AttemptOwner, DirectOwner {
  readonly #context: OperationContext;
  readonly #call: OperationCall;
  readonly #done: (result: ClientResult | KvError) => void;
  readonly #place: WindowPlace;
  readonly #retry: RetryState;
  /** Change it with `#moveTo`. The other fields are history, which outlasts the states. */
  #state: OperationState = STATES.queued;
  #tried = NONE_TRIED;
  /** The client's own steps of a traced operation. */
  #steps: TraceStep[] | undefined;
  /** Counts restamps. The reply to an earlier version no longer matters. */
  #round = 0;
  #waitingBytes = 0;
  #starvedRefusals = 0;
  /** The latest error for each unreachable node. Created on first use. */
  #unreached: Map<ClientConnection, KvError> | undefined;
  /** The latest KV_NOT_READY, until its node fails in another way. */
  #notReady: { readonly connection: ClientConnection; readonly error: KvError } | undefined;
  /** Set if the operation began with a direct attempt. */
  #direct: DirectAttempt | undefined;
  /** Why the next attempt goes to a coordinator. */
  #fallback: Fallback | undefined;
  /** Whether it has set a timer, for a retry or a hedge. */
  #hasWaited = false;
  #stopListening: (() => void) | undefined;

  constructor(
    context: OperationContext,
    call: OperationCall,
    done: (result: ClientResult | KvError) => void,
  ) {
    this.#context = context;
    this.#call = call;
    this.#retry = new RetryState(context, call.request, call.timeoutMs);
    this.#done = done;
    this.#place = new WindowPlace(this, {
      requestBytes: payloadBytes(call.request),
      timeoutMs: call.timeoutMs,
      awaitsValue: call.request.kind === 'get',
      isBulk: call.isBulk,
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
    if (hasTurn(this.#call.request) && this.#context.patience !== 'relay') this.begin();
    else this.#context.window.enter(this.#place);
  }

  begin(): void {
    const { clock, issue } = this.#context;
    this.#retry.deadlineMs = clock.monotonicMs() + this.#call.timeoutMs;
    this.#call.onBegin?.();
    // Assign the version now. An earlier one would lose to writes made while this operation was
    // queued.
    if (this.#retry.ownsVersion) this.#retry.stamp(issue());
    try {
      if (!this.#startDirect()) this.#attempt();
    } catch (cause) {
      // Fail this operation, not the one whose completion triggered the call.
      this.#end(new KvError('KV_INTERNAL', `the operation failed: ${String(cause)}`, { cause }));
    }
  }

  #startDirect(): boolean {
    const { clock, direct, isClosed } = this.#context;
    if (direct === undefined || isClosed()) return false;
    const { request } = this.#retry;
    const { route, start, timeoutMs } = this.#call;
    const plan = direct.plan(request, clock.monotonicMs(), route !== undefined);
    if (plan === undefined || 'reason' in plan) {
      this.#fallback = plan;
      return false;
    }
    this.#direct = new DirectAttempt(this.#context, direct, { request, plan, start, timeoutMs });
    this.#retry.followDirect(this.#direct);
    this.#moveTo(STATES.direct);
    this.#direct.start(this);
    return true;
  }

  onAgreement(result: ClientResult): void {
    this.#context.budget.refill();
    this.#context.hedgeBudget?.refill();
    this.#end(result);
  }

  onFallback(fallback: Fallback): void {
    this.#fallback = fallback;
    this.#attempt();
  }

  refuse(error: KvError): void {
    this.#end(error);
  }

  /** Hedges the attempt if that is safe. Waits for a better node and for the budget. */
  onStall(stalled: Attempt): boolean {
    const { connection, health, request } = stalled;
    const { clock, hedgeBudget, isClosed, sources, stats } = this.#context;
    const nowMs = clock.monotonicMs();
    if (this.#state.kind !== 'sent' || hedgeBudget === undefined) return false;
    if (isClosed() || nowMs >= this.#retry.deadlineMs || !this.#retry.hasRoomForHedge) return false;
    // A restamp has abandoned the attempts of earlier requests.
    if (request !== this.#retry.request || !mayHedge(request, sources.map)) return false;
    const other = hedgeRoute(this.#retry.request, sources, this.#call.start);
    if (other === undefined || !hedgeBudget.take(nowMs)) return true;
    stats.hedges += 1;
    const silence = formatDuration(nowMs - health.stalledSinceMs);
    const from = formatAddress(connection.endpoint);
    const to = formatAddress(other.endpoint);
    this.#trace('hedge', `to ${to}, because ${from} was silent for ${silence}`);
    this.#retry.markAsRetry();
    const hedged: Hedged = {
      kind: 'hedged',
      awaited: new Set([connection]),
      inFlight: 1,
      hedge: stalled,
      hedgeError: undefined,
      timer: undefined,
    };
    this.#moveTo(hedged);
    this.#sendHedge(hedged, other);
    return false;
  }

  #sendHedge(state: Hedged, connection: ClientConnection): void {
    this.#tried = this.#tried.concat(connection);
    state.awaited.add(connection);
    state.inFlight += 1;
    state.hedgeError = undefined;
    state.hedge = this.#watch(connection);
    this.#hedgeAgainLater(state);
    this.#send(state.hedge);
  }

  /** The hedge's node may be paused or cut off too. A router leaves that case to its caller. */
  #hedgeAgainLater(state: Hedged, sinceMs = state.hedge.sentMs): void {
    const { clock, hedgeBudget, isClosed, patience, sources } = this.#context;
    if (patience === 'relay') return;
    const { hedge, awaited } = state;
    const atMs = sinceMs + Math.max(LIMITS.stallFailoverMs, hedge.replyTime.lateMs);
    state.timer = this.#after(Math.max(0, atMs - clock.monotonicMs()), () => {
      const nowMs = clock.monotonicMs();
      if (isClosed() || nowMs >= this.#retry.deadlineMs || state.inFlight >= IN_FLIGHT_MAX) return;
      const other = furtherHedgeRoute(hedge.request, sources, { tried: this.#tried, awaited });
      if (other === undefined || hedgeBudget?.take(nowMs) !== true) {
        this.#hedgeAgainLater(state, nowMs);
        return;
      }
      this.#trace('hedge', `to ${formatAddress(other.endpoint)}, because no node has replied`);
      this.#sendHedge(state, other);
    });
  }

  /** Retries beside the stalled attempt, which may take the rest of the operation's time. */
  #retryHedge(state: Hedged, error: KvError): void {
    const { clock, isClosed, sources } = this.#context;
    if (!isWorthHedging(error) || !this.#retry.hasRoomForHedge) return;
    const { hedge, awaited } = state;
    const step = this.#stepAfter(hedge, error);
    if (step.kind !== 'retry') return;
    state.timer = this.#after(step.delayMs, () => {
      if (isClosed() || clock.monotonicMs() >= this.#retry.deadlineMs) return;
      const tried = [...this.#tried, ...awaited];
      const other = retryRoute(hedge.request, sources, { tried, isWaiting: true });
      this.#sendHedge(state, other === undefined || awaited.has(other) ? hedge.connection : other);
    });
  }

  #moveTo(next: OperationState): void {
    if (this.#state.kind === 'over') return;
    leave(this.#state);
    this.#state = next;
  }

  #after(delayMs: number, run: () => void): Timer {
    this.#hasWaited = true;
    return this.#context.clock.after(delayMs, run);
  }

  #backOff(delayMs: number, run: () => void): void {
    this.#moveTo({ kind: 'backoff', timer: this.#after(delayMs, run) });
  }

  /** Reports `not_applied` only when that is certain. */
  #cancel(signal: AbortSignal): void {
    const { kind } = this.#state;
    const isInFlight = (kind === 'sent' || kind === 'hedged') && isWrite(this.#retry.request);
    const error = new KvError('KV_CANCELLED', 'the operation was cancelled', {
      cause: signal.reason,
      outcome: isInFlight || this.#retry.mayHaveApplied ? 'unknown' : 'not_applied',
    });
    this.#end(error);
  }

  #end(result: ClientResult | KvError): void {
    if (this.#state.kind === 'over') return;
    this.#moveTo(STATES.over);
    this.#direct?.release();
    this.#stopListening?.();
    this.#context.waiting.bytes -= this.#waitingBytes;
    this.#done(result);
    this.#context.window.leave(this.#place);
  }

  #attempt(): void {
    if (this.#context.isClosed()) {
      this.#end(this.#verdict(clientClosed()));
      return;
    }
    // A router that wakes from a pause must not send what its caller has repeated elsewhere.
    if (this.#context.clock.monotonicMs() > this.#retry.deadlineMs + LAST_ATTEMPT_MS) {
      this.#end(this.#verdict(new KvError('KV_UNREACHABLE', 'the operation timed out')));
      return;
    }
    const connection = this.#pick();
    if (connection === undefined) {
      this.#end(this.#verdict(new KvError('KV_UNREACHABLE', 'no known endpoints')));
      return;
    }
    this.#tried = this.#tried.concat(connection);
    const gate = this.#context.gates?.find(connection, this.#retry.request);
    if (gate === undefined || !this.#hold(gate, connection, false)) this.#sendAlone(connection);
  }

  /** Waits at the gate, outside the window. Returns false if that would take too long. */
  #hold(gate: LimitGate, connection: ClientConnection, wasRefused: boolean): boolean {
    const withdraw = gate.hold({
      request: this.#retry.request,
      // An attempt without time would turn a certain refusal into an unknown outcome.
      untilMs: this.#retry.deadlineMs - Math.min(this.#call.timeoutMs / 4, LAST_ATTEMPT_MS),
      wasRefused,
      onEnd: (end) => {
        // The gate has already withdrawn it.
        this.#state = STATES.deciding;
        this.#direct?.release();
        if (end instanceof KvError) {
          this.#giveUp(end);
          return;
        }
        // As in `begin`: the old version would lose to the writes made meanwhile.
        if (this.#retry.ownsVersion && this.#retry.isAnswered)
          this.#retry.stamp(this.#context.issue());
        if (end === 'passed') this.#sendAlone(connection, gate);
        else this.#attempt();
      },
    });
    if (withdraw === undefined) return false;
    this.#moveTo({ kind: 'gated', withdraw });
    this.#context.window.leave(this.#place);
    return true;
  }

  #sendAlone(connection: ClientConnection, gate?: LimitGate): void {
    this.#moveTo(STATES.sent);
    this.#send(this.#watch(connection), gate);
  }

  #watch(connection: ClientConnection): Attempt {
    return this.#context.stalls.watch(connection, this.#retry.request, this);
  }

  #send(attempt: Attempt, gate?: LimitGate): void {
    const { connection, health, request, sentMs } = attempt;
    const { clock, rack, stalls, window } = this.#context;
    const leftMs = this.#retry.deadlineMs - sentMs;
    // Do not let one unresponsive node use the whole timeout when another could still reply.
    const maxMs = connection.endsSilence === true ? leftMs : Math.min(leftMs, attemptMsOf(request));
    const round = this.#round;
    const fallback = connection.servesDirect?.() === true ? this.#fallback : undefined;
    if (fallback !== undefined && fallback.lostMs > 0) this.#fallback = { ...fallback, lostMs: 0 };
    const sent = fallback === undefined ? request : withFallback(request, fallback);
    connection.operate(sent, Math.max(1, maxMs), (result) => {
      const nowMs = clock.monotonicMs();
      // No node has recorded the time of this operation.
      if (fallback?.isCounted === true && !(result instanceof KvError))
        this.#context.direct?.unreportedTimesOf(request).add(result.tookMs, nowMs);
      stalls.ended(attempt);
      let tookMs = nowMs - sentMs;
      if (rack !== undefined && !(result instanceof KvError))
        tookMs = rack.record(attempt, result, stalls.pending);
      if (isResponsive(result)) {
        health.recordReply(nowMs);
        window.recordReply(result instanceof KvError ? undefined : resultValueBytes(result));
      } else {
        health.stalled(sentMs);
      }
      if (this.#state.kind !== 'over' && round === this.#round) {
        if (result instanceof KvError) this.#onError(attempt, result);
        else this.#onSuccess(attempt, result, tookMs);
      }
      gate?.onReply(result);
    });
  }

  #onSuccess(attempt: Attempt, result: ClientResult, tookMs: number): void {
    const { budget, hedgeBudget, stats } = this.#context;
    budget.refill();
    hedgeBudget?.refill();
    attempt.replyTime.add(tookMs);
    if (this.#state.kind === 'hedged' && attempt === this.#state.hedge) stats.hedgesWon += 1;
    const isOwnId = this.#retry.ownsVersion || this.#tried.length > 1;
    this.#end(withSteps(isOwnId ? withoutOwnRepeat(result) : result, this.#steps));
  }

  #onError(attempt: Attempt, reported: KvError): void {
    const error = this.#retry.crossCheck(reported, (node) => this.#hasReplied(node));
    this.#record(attempt, error);
    if (this.#retry.isFinal(attempt.request, error)) {
      this.#end(error);
      return;
    }
    const state = this.#state;
    if (state.kind === 'hedged') this.#onErrorWhileHedged(state, attempt, error);
    else this.#continueAfter(attempt, error);
  }

  #onErrorWhileHedged(state: Hedged, attempt: Attempt, error: KvError): void {
    state.timer?.cancel();
    state.inFlight -= 1;
    state.awaited.delete(attempt.connection);
    if (attempt === state.hedge) state.hedgeError = error;
    const { hedge, hedgeError, inFlight } = state;
    if (this.#retry.restampsFreely(error)) {
      if (inFlight > 0) this.#retry.record(unanswered());
      this.#continueAfter(attempt, error);
    } else if (inFlight === 0) {
      // The hedge's error decides. A refusal of the first attempt does not rule out the hedge.
      if (hedgeError === undefined) this.#continueAfter(attempt, error);
      else this.#continueAfter(hedge, hedgeError);
    } else if (error.supersededBy !== undefined && !this.#retry.ownsVersion)
      this.#returnInTime(state, attempt, error);
    else if (hedgeError !== undefined) this.#retryHedge(state, hedgeError);
    else if (isWorthHedging(error)) this.#hedgeAgainLater(state);
  }

  /** Whether a replica has replied to this client too recently to be long down. */
  #hasReplied(name: string): boolean {
    const { clock, isClosed, sources } = this.#context;
    if (isClosed() || sources.routers !== undefined) return false;
    const { key, namespace } = this.#call.request;
    const node = sources.map?.replicasOf(key, namespace).find((one) => one.name === name);
    if (node === undefined) return false;
    const { lastReplyMs } = sources.connections.healthOf(sources.connections.to(node.endpoint));
    return clock.monotonicMs() - lastReplyMs < LONG_DOWN_MS;
  }

  /** A router waits for a stalled attempt, but leaves its caller half of the time for a restamp. */
  #returnInTime(state: Hedged, superseded: Attempt, error: KvError): void {
    const { clock } = this.#context;
    const waitMs = this.#retry.deadlineMs - this.#call.timeoutMs / 2 - clock.monotonicMs();
    state.timer = this.#after(Math.max(0, waitMs), () => {
      this.#retry.record(unanswered());
      this.#continueAfter(superseded, error);
    });
  }

  /** Records what an error says about the node, and about the outcome of the operation. */
  #record({ connection, health }: Attempt, error: KvError): void {
    const { clock, observe, refresh, window } = this.#context;
    const { code, supersededBy } = error;
    this.#retry.record(error);
    if (supersededBy !== undefined) observe(supersededBy);
    // A failed store rejects everything until a restart, so trying it first would drain the retry
    // budget.
    if (code === 'KV_NOT_READY' || code === 'KV_STORE_FAILED') health.declined(clock.monotonicMs());
    if (code === 'KV_NOT_READY') this.#notReady = { connection, error };
    else if (this.#notReady?.connection === connection) this.#notReady = undefined;
    if (code === 'KV_UNREACHABLE') (this.#unreached ??= new Map()).set(connection, error);
    if (code === 'KV_UNREACHABLE' || code === 'KV_EPOCH_CHANGED') refresh();
    if (code === 'KV_RATE_LIMITED') this.#context.stats.rateLimited += 1;
    const isStarved = showsStarvation(error);
    if (isStarved) this.#starvedRefusals += 1;
    if (code === 'KV_OVERLOADED')
      window.overloaded(this.#place, isStarved ? this.#starvedRefusals : 0);
    // A router only passes the refusal on.
    if (isStarved && connection.routerDc?.() === undefined) health.starved(clock.monotonicMs());
  }

  #trace(what: string, note: string): void {
    if (this.#retry.request.trace)
      (this.#steps ??= []).push({ node: 'client', what, startMs: 0, tookMs: undefined, note });
  }

  /** Holds back an operation that a rate limit refused, and otherwise follows the retry rules. */
  #continueAfter(attempt: Attempt, error: KvError): void {
    const { gates, isClosed } = this.#context;
    const { connection, request } = attempt;
    this.#moveTo(STATES.deciding);
    if (isClosed() || this.#isForCaller(error)) {
      this.#giveUp(error);
      return;
    }
    if (error.code === 'KV_RATE_LIMITED' && gates !== undefined) {
      if (!this.#hold(gates.pause(connection, request, error), connection, true))
        this.#giveUp(error);
      return;
    }
    const step = this.#stepAfter(attempt, error);
    if (step.kind === 'give-up') this.#giveUp(step.error);
    else if (step.kind === 'restamp') this.#restamp(connection, error, step.above);
    else if (step.kind === 'retry') this.#retryAfter(step.delayMs);
    else this.#backOff(step.delayMs, () => this.#continueAfter(attempt, error));
  }

  #stepAfter({ sentMs }: Attempt, error: KvError): RetryStep {
    const { clock, waiting } = this.#context;
    const nowMs = clock.monotonicMs();
    return this.#retry.next(error, {
      nowMs,
      wallMs: clock.wallMs(),
      tookMs: nowMs - sentMs,
      spacingMs: waiting.bytes / WAITING_BYTES_PER_MS,
    });
  }

  /** Abandons any attempt in flight: its success would acknowledge less than the highest version. */
  #restamp(connection: ClientConnection, { supersededBy }: KvError, above: Stamp): void {
    // The bound is a version of the key, or a time if the timestamp was too old.
    if (supersededBy !== undefined) this.#trace('restamp', `above ${formatVersion(supersededBy)}`);
    this.#round += 1;
    this.#direct?.release();
    this.#context.observe(above);
    this.#retry.stamp(this.#context.issue());
    this.#sendAlone(connection);
  }

  #retryAfter(delayMs: number): void {
    const { waiting, window } = this.#context;
    if (delayMs === 0) {
      this.#attempt();
      return;
    }
    this.#backOff(delayMs, () => this.#attempt());
    if (!this.#retry.lacksReplicas || this.#waitingBytes > 0) return;
    if (waiting.bytes >= WAITING_BYTES_MAX) return;
    // Keys that have their replicas need the window.
    this.#waitingBytes = WAITING_BYTES + this.#place.requestBytes;
    waiting.bytes += this.#waitingBytes;
    window.leave(this.#place);
  }

  #pick(): ClientConnection | undefined {
    const { request, route, start } = this.#call;
    const { sources } = this.#context;
    const tried = this.#tried;
    if (tried.length === 0) return route?.() ?? firstRoute(request, sources, start);
    return retryRoute(request, sources, {
      tried,
      isWaiting: this.#retry.lacksReplicas && this.#hasWaited,
    });
  }

  /** Whether an error that another attempt might cure goes to the caller instead. */
  #isForCaller(error: KvError): boolean {
    if (this.#context.patience !== 'relay') return this.#isNoNodeRunning(error);
    // A router's queue to a node is shared, so it may be full of other callers' requests.
    return error.code === 'KV_OVERLOADED' && !(error instanceof QueueFull);
  }

  #giveUp(error: KvError): void {
    const unreached = [...(this.#unreached?.values() ?? [])];
    // Why a running node refuses tells the caller more than that another one is down.
    const last =
      error.code === 'KV_UNREACHABLE' ? (this.#notReady?.error ?? mergeErrors(unreached)) : error;
    this.#end(this.#verdict(last));
  }

  /**
   * Whether the endpoints are wrong or no node is running. That is assumed if no node has ever
   * replied and every known node failed its handshake or, with `failFast`, refused a connection,
   * some twice.
   */
  #isNoNodeRunning(error: KvError): boolean {
    if (error.code !== 'KV_UNREACHABLE' || !this.#retry.isAnswered) return false;
    const { window, retryLoop } = this.#context;
    if (window.hasReply) return false;
    const routes = allRoutes(this.#call.request, this.#context.sources);
    if (routes.every((route) => this.#unreached?.get(route) instanceof HandshakeError)) return true;
    const broken = routes.every((connection) => connection.state() === 'broken');
    if (!broken || this.#tried.length <= routes.length + 1) return false;
    return ![...(this.#unreached?.values() ?? [])].some((one) => retryLoop.mayPass(one));
  }

  #verdict(error: KvError): KvError {
    return this.#retry.finalError(this.#explained(error));
  }

  /**
   * Explains why a `local-` operation did not try other data centres, whose nodes may be reachable.
   */
  #explained(error: KvError): KvError {
    const { request } = this.#call;
    const { dc, staysLocal } = this.#context.sources;
    if (error.code !== 'KV_UNREACHABLE' || !staysLocal(request) || dc === undefined) return error;
    const level = request.level || "the namespace's default level";
    const message = `${error.message}; ${level} only uses nodes in data centre ${dc}`;
    return new KvError(error.code, message, { hints: error.hints, cause: error });
  }
}

function unanswered(): KvError {
  return new KvError('KV_WRITE_TIMEOUT', 'a stalled node did not respond', { outcome: 'unknown' });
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
