import { KvError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import type { ClientRequest, ClientResult } from '../core/operations.js';
import { formatVersion, type Version } from '../core/version/version.js';
import type { TraceStep } from '../core/views/trace-views.js';
import type { Clock, Timer } from '../env/clock.js';
import type { Random } from '../env/random.js';
import { onAbort } from '../stdx/on-abort.js';
import { mergeErrors } from './merge-errors.js';
import { WindowPlace, type OperationWindow, type Sendable } from './operation-window.js';
import { decideRetry, type Patience } from './policies/retry-policy.js';
import { allRoutes, firstRoute, isLocal, type RouteSources } from './policies/route-policy.js';
import type { RetryBudget } from './retry-budget.js';
import { QueueFull, type ClientConnection } from './transport.js';

/** What all operations of one client share. */
export interface OperationContext {
  readonly clock: Clock;
  readonly random: Random;
  readonly budget: RetryBudget;
  readonly window: OperationWindow;
  readonly sources: RouteSources;
  /** Called after a failure that a newer copy of the ring may avoid. */
  readonly refresh: () => void;
  /** Stamps issued later are above this one. */
  readonly observe: (version: Version) => void;
  /** A stamp of this client, above all that it has issued or observed. */
  readonly issue: () => Version;
  /** No attempt begins any more. */
  readonly isClosed: () => boolean;
}

export interface OperationCall {
  readonly request: ClientRequest;
  /** Counted from when the operation is sent; it may wait in the queue of the client before. */
  readonly timeoutMs: number;
  readonly start: number;
  readonly signal: AbortSignal | undefined;
}

const DELAY_MS = 25;
/** An operation looks so often whether the client may retry again. */
const UNTIL_ALLOWED: Patience = { atOnce: 0, mostMs: 400 };
/** Attempts of one operation that may have cost a node work, whatever time is left. */
const ATTEMPTS_MAX = 16;

/**
 * Runs one operation to its end, once there is room in the window: one attempt after the other, never two at once, each elsewhere,
 * under one deadline. `done` is called exactly once.
 *
 * A write that is superseded is stamped again here, never by a node. What is not done must stay undone: a node that stood still
 * may begin an attempt long after the operation has ended, and a new stamp, given then, would bring the value back over what was
 * acknowledged since. Only the client knows whether the operation goes on. An attempt of an old stamp that comes late does no harm:
 * its stamp is below what superseded it.
 *
 * It is stamped again only when all attempts so far were answered. A superseded answer means that its node has done with the old
 * stamp and will not acknowledge it. An attempt without an answer may have been acknowledged, and its value read and overwritten on
 * purpose; a newer stamp would undo that. So a write of which one outcome is unknown keeps its stamp to the end.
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
  /** That of the next attempt: a write that was superseded goes on under another stamp. */
  #request: ClientRequest;
  /** Attempts under whatever stamp, but for those that only followed a new one, and those that no node took. */
  #attempts = 0;
  /** How often it has waited before an attempt. */
  #waits = 0;
  /** What superseded the write, each time that it was stamped again. */
  readonly #beaten: Version[] = [];
  /** An attempt of which nobody said how it ended: it may still run, or have been acknowledged. */
  #unknown: KvError | undefined;
  /** An attempt that was superseded, and has left its stamp on some replica, or may yet. */
  #leftBehind: KvError | undefined;
  /** What was said last of each node that could not be reached; undefined before the first. */
  #unreached: Map<ClientConnection, KvError> | undefined;
  /** The node that was sent the request and has not answered yet. */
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
      requestBytes: sizeOf(call.request),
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
    // An older stamp would lose against writes that others have made while this one waited.
    if (isWrite(this.#request)) this.#request = stamped(this.#request, issue());
    try {
      this.#attempt();
    } catch (cause) {
      // The error belongs to this operation, not to the one whose end made room for it.
      this.#end(new KvError('KV_INTERNAL', `the operation failed: ${String(cause)}`, { cause }));
    }
  }

  refuse(error: KvError): void {
    this.#end(error);
  }

  /** Says that the write was not applied only when that is certain. */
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
      this.#end(this.#verdict(new KvError('KV_UNREACHABLE', 'the client is closed')));
      return;
    }
    const connection = this.#pick();
    if (connection === undefined) {
      this.#end(this.#verdict(new KvError('KV_UNREACHABLE', 'no endpoint is known')));
      return;
    }
    this.#attempts += 1;
    this.#tried.push(connection);
    this.#send(connection);
  }

  #send(connection: ClientConnection): void {
    const leftMs = this.#deadlineMs - this.#context.clock.monotonicMs();
    // A silent node never takes all of the time while another one could still answer.
    const mostMs = connection.endsSilence === true ? leftMs : Math.min(leftMs, LIMITS.requestMs);
    const watch = this.#context.sources.connections.watchOf(connection);
    watch.sent(this.#context.clock.monotonicMs());
    this.#asked = connection;
    connection.operate(this.#request, Math.max(1, mostMs), (result) => {
      const nowMs = this.#context.clock.monotonicMs();
      if (isAnswer(result)) {
        watch.answered(nowMs);
        this.#context.window.heard(valueBytesOf(result));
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
      this.#end(withRestamps(result, this.#beaten));
    } else if (result.code === 'KV_SUPERSEDED') {
      this.#superseded(connection, result);
    } else {
      // A failed store refuses everything until a restart; asking it first would use up the retry budget.
      if (result.code === 'KV_NOT_READY' || result.code === 'KV_STORE_FAILED')
        this.#declined(connection);
      this.#failed(connection, result);
    }
  }

  #declined(connection: ClientConnection): void {
    const { clock, sources } = this.#context;
    sources.connections.watchOf(connection).declined(clock.monotonicMs());
  }

  /** Stamps the write again, above what superseded it, and sends it to the node that knows; or ends it, and says why. */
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
      return `that was done ${LIMITS.restamps} times already`;
    const timeLeft = this.#context.clock.monotonicMs() < this.#deadlineMs;
    return timeLeft ? undefined : 'the time is over';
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

  /** An attempt may have cost nodes work: while the client has no retries left it waits for one. */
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

  /** Goes on after a delay; gives up at once when the time is over before. */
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

  /** Every node that is known refused a connection, some of them twice, and none has ever answered: the endpoints are wrong, or no node runs. */
  #nobodyThere(error: KvError): boolean {
    if (error.code !== 'KV_UNREACHABLE' || this.#unknown !== undefined) return false;
    if (this.#context.window.hasHeard) return false;
    const routes = allRoutes(this.#call.request, this.#context.sources);
    const broken = routes.every((connection) => connection.state() === 'broken');
    return broken && this.#tried.length > routes.length + 1;
  }

  #giveIn(answer: KvError, why: string): KvError {
    const { message, replicas, hints, supersededBy } = answer;
    const unknown = this.#unknown !== undefined || this.#leftBehind !== undefined;
    return new KvError(
      unknown ? 'KV_WRITE_TIMEOUT' : 'KV_SUPERSEDED',
      `${message}; it was not stamped again: ${why}`,
      {
        outcome: unknown ? 'unknown' : 'not_applied',
        replicas,
        hints,
        supersededBy,
        cause: answer,
      },
    );
  }

  /** A write that may have applied, under whatever stamp, stays `unknown`, whatever the last attempt said. */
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

  /** Nodes elsewhere may well answer: whoever reads that none could be reached is told why these were not asked. */
  #explained(error: KvError): KvError {
    const { level } = this.#call.request;
    const { dc } = this.#context.sources;
    if (error.code !== 'KV_UNREACHABLE' || !isLocal(level) || dc === undefined) return error;
    const message = `${error.message}; ${level} asks no node outside of data centre ${dc}`;
    return new KvError(error.code, message, { hints: error.hints, cause: error });
  }
}

type WriteRequest = Extract<ClientRequest, { readonly kind: 'put' | 'delete' }>;

function isWrite(request: ClientRequest): request is WriteRequest {
  return request.kind === 'put' || request.kind === 'delete';
}

/** The write under another version; field by field, because a spread is slow in what every operation does. */
function stamped(request: WriteRequest, version: Version): WriteRequest {
  const { namespace, key, level, trace } = request;
  if (request.kind === 'delete') return { kind: 'delete', namespace, key, level, trace, version };
  const { value, ttlMs } = request;
  return { kind: 'put', namespace, key, value, ttlMs, level, trace, version };
}

function sizeOf(request: ClientRequest): number {
  return request.key.length + (request.kind === 'put' ? request.value.length : 0);
}

/** Size of the value that a read has brought; undefined for all else. */
function valueBytesOf(result: ClientResult | KvError): number | undefined {
  if (result instanceof KvError || result.kind !== 'read') return undefined;
  return result.value?.length;
}

/** A time-out may be the node's own word, but one that needs so long is not to be asked first either. */
function isAnswer(result: ClientResult | KvError): boolean {
  if (!(result instanceof KvError)) return true;
  if (result instanceof QueueFull) return false;
  const { code } = result;
  return code !== 'KV_READ_TIMEOUT' && code !== 'KV_WRITE_TIMEOUT' && code !== 'KV_UNREACHABLE';
}

/** The trace of the last attempt begins with what each new stamp had to be above: a version of the key, or the time where the stamp was too old. */
function withRestamps(result: ClientResult, beaten: readonly Version[]): ClientResult {
  const { kind, trace } = result;
  if (kind !== 'written' || trace === undefined || beaten.length === 0) return result;
  const notes = beaten.map((version): TraceStep => {
    const note = `above ${formatVersion(version)}`;
    return { node: 'client', what: 'restamp', startMs: 0, tookMs: undefined, note };
  });
  return { ...result, trace: { ...trace, steps: [...notes, ...trace.steps] } };
}
