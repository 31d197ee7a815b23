import { KvError, type ErrorCode } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import {
  isWrite,
  payloadBytes,
  type ClientRequest,
  type ClientResult,
} from '../../core/operations.js';
import { LIMIT_PROBE_MS } from '../../core/rate-limit.js';
import { partitionOf } from '../../core/ring/token.js';
import type { Clock, Timer } from '../../env/clock.js';
import { formatAddress } from '../../stdx/address.js';
import { byteText } from '../../stdx/byte-text.js';
import { ChurnMap } from '../../stdx/churn-map.js';
import { LinkedList, type Linked } from '../../stdx/linked-list.js';
import type { ClientConnection } from '../transport.js';

/** The first and the largest number of operations that a gate has in flight. */
const FIRST_WIDTH = 8;
const MAX_WIDTH = 512;
/** Each admitted operation widens its gate by this much, and each pause halves it. */
const WIDENING = 1 / 8;
/** What a pause adds to the named time. It doubles while the node admits nothing. */
const EXTRA_MS = 20;
const EXTRA_MAX_MS = 300;
/** The range of the gap between two operations. Below half the minimum there is none. */
const GAP_MIN_MS = 2;
const GAP_MAX_MS = 300;
/** A pause doubles the gap if fewer operations were admitted since the last, and else adds a quarter. */
const ADMITTED_MIN = 4;
/** The nth operation admitted in a row shortens the gap by n times this share. */
const SHORTENING = 0.01;
/** The gap is at most this share of the time that the next operation has left. */
const LEFT_SHARE = 1 / 32;
/** After these, operations should not wait for the same node. */
const NODE_FAILURES: readonly ErrorCode[] = [
  'KV_UNREACHABLE',
  'KV_NOT_READY',
  'KV_READ_TIMEOUT',
  'KV_WRITE_TIMEOUT',
];
/** The longest delay that a timer supports. */
const TIMER_MAX_MS = 2 ** 31 - 1;

/** An operation that asks to be held. */
interface HeldOperation {
  readonly request: ClientRequest;
  /** The last monotonic time at which sending it is worthwhile. */
  readonly untilMs: number;
  /** A node has refused it before, so it goes ahead of unsent operations. */
  readonly wasRefused: boolean;
  /**
   * Called once, unless the operation is withdrawn. After `passed`, it goes to the gate's node and
   * gives the reply to `onReply`. After `dissolved`, it chooses a node again.
   */
  readonly onEnd: (end: 'passed' | 'dissolved' | KvError) => void;
}

interface Place extends Linked<Place> {
  readonly operation: HeldOperation;
  readonly timer: Timer;
  readonly list: LinkedList<Place>;
}

/** What all gates of a client share. */
interface SharedGateState {
  readonly clock: Clock;
  readonly gates: ChurnMap<string, LimitGate>;
  operations: number;
  bytes: number;
}

/**
 * Holds back the operations that a node's rate limit would refuse, because a refusal costs the node
 * almost as much as a read. A gate exists for one node and one namespace or key, and only while
 * operations wait at it or have just passed it.
 */
export class LimitGates {
  readonly #shared: SharedGateState;

  constructor(clock: Clock) {
    this.#shared = { clock, gates: new ChurnMap(), operations: 0, bytes: 0 };
  }

  /** Returns the gate that the request has to pass on its way to the node, if there is one. */
  find(connection: ClientConnection, request: ClientRequest): LimitGate | undefined {
    const { gates } = this.#shared;
    if (gates.size === 0) return undefined;
    const ofKey = isWrite(request) ? gates.get(nameOf(connection, request, true)) : undefined;
    return ofKey ?? gates.get(nameOf(connection, request, false));
  }

  /** Pauses the gate of the limit that refused the request. Call its `hold` next. */
  pause(connection: ClientConnection, request: ClientRequest, refusal: KvError): LimitGate {
    const { gates } = this.#shared;
    const name = nameOf(connection, request, refusal.limitScope === 'key');
    const gate = gates.get(name) ?? new LimitGate(this.#shared, name, refusal);
    gates.set(name, gate);
    gate.pause(refusal);
    return gate;
  }

  close(): void {
    for (const [, gate] of this.#shared.gates.entries()) gate.dissolve();
  }
}

/**
 * A queue in front of one limit. It is shut for the time that the last refusal named. Otherwise it
 * lets `width` operations through at once, so each pause costs at most that many refusals.
 *
 * While it is shut, its first operation probes once a second whether the limit has changed.
 *
 * Where many clients share a low limit, even one operation at a time is too many. So the gate also
 * leaves a gap between operations, which settles near this client's share of the limit.
 */
export class LimitGate {
  readonly #shared: SharedGateState;
  readonly #name: string;
  /** A refused probe keeps its turn here. */
  readonly #probed = new LinkedList<Place>();
  readonly #refused = new LinkedList<Place>();
  readonly #unsent = new LinkedList<Place>();
  #refusal: KvError;
  #opensMs = -Infinity;
  #probeDueMs = -Infinity;
  #probe: 'sent' | 'refused' | undefined;
  #width = 2 * FIRST_WIDTH;
  /** Pauses since the node last admitted an operation. */
  #pauses = 0;
  /** Operations that the node has admitted since the last pause. */
  #admitted = 0;
  #gapMs = 0;
  #passedMs = -Infinity;
  #inFlight = 0;
  #timer: Timer | undefined;
  #isAdvancing = false;

  constructor(shared: SharedGateState, name: string, refusal: KvError) {
    this.#shared = shared;
    this.#name = name;
    this.#refusal = refusal;
  }

  pause(refusal: KvError): void {
    const nowMs = this.#shared.clock.monotonicMs();
    if (this.#opensMs <= nowMs) {
      this.#width = Math.max(1, this.#width / 2);
      this.#pauses += 1;
      const gapMs = this.#gapMs * (this.#admitted < ADMITTED_MIN ? 2 : 1.25);
      this.#gapMs = Math.min(GAP_MAX_MS, Math.max(GAP_MIN_MS, gapMs));
      this.#admitted = 0;
    }
    // Other clients took the tokens that the last pause waited for, so the gate asks less often.
    const extraMs = Math.min(EXTRA_MAX_MS, EXTRA_MS * (2 ** (this.#pauses - 1) - 1));
    this.#opensMs = nowMs + Math.max(1, refusal.retryAfterMs ?? 0) + extraMs;
    this.#probeDueMs = nowMs + LIMIT_PROBE_MS;
    if (this.#probe === 'sent') this.#probe = 'refused';
    this.#refusal = refusal;
    this.#stopTimer();
  }

  /**
   * Queues the operation, and returns the function that withdraws it. Returns undefined if the gate
   * opens too late for it, or the client holds too many.
   */
  hold(operation: HeldOperation): (() => void) | undefined {
    const shared = this.#shared;
    const nowMs = shared.clock.monotonicMs();
    const bytes = payloadBytes(operation.request);
    const hasRoom =
      shared.operations < LIMITS.clientQueuedOperations &&
      shared.bytes + bytes <= LIMITS.clientQueuedBytes;
    const behind = operation.wasRefused ? this.#refused : this.#unsent;
    const list = this.#probe === 'refused' ? this.#probed : behind;
    if (this.#probe === 'refused') this.#probe = undefined;
    let place: Place | undefined;
    if (hasRoom && Math.max(nowMs, this.#opensMs) < operation.untilMs) {
      const timer = shared.clock.after(Math.min(operation.untilMs - nowMs, TIMER_MAX_MS), () => {
        withdraw();
        operation.onEnd(this.#expired());
      });
      place = { operation, timer, list, previous: undefined, next: undefined };
      list.add(place);
      shared.operations += 1;
      shared.bytes += bytes;
    }
    const withdraw = (): void => {
      if (place !== undefined) this.#remove(place);
      this.#schedule();
    };
    this.#schedule();
    return place && withdraw;
  }

  /** Frees the place of an operation that was let through. Call it after `pause` for a refusal. */
  onReply(reply: ClientResult | KvError): void {
    const code = reply instanceof KvError ? reply.code : undefined;
    this.#inFlight -= 1;
    if (code !== 'KV_RATE_LIMITED') {
      if (this.#probe === 'sent') {
        this.#probe = undefined;
        this.#opensMs = -Infinity;
        this.#stopTimer();
      }
      this.#width = Math.min(MAX_WIDTH, this.#width + WIDENING);
      this.#pauses = 0;
      this.#admitted += 1;
      this.#gapMs *= 1 - this.#admitted * SHORTENING;
      if (this.#gapMs < GAP_MIN_MS / 2) this.#gapMs = 0;
    }
    if (code !== undefined && NODE_FAILURES.includes(code)) this.dissolve();
    else this.#advance();
  }

  /** Lets every operation choose its node again, or end if the client is closed. */
  dissolve(): void {
    const places = [this.#probed, this.#refused, this.#unsent].flatMap((list) => list.toArray());
    for (const place of places) this.#remove(place);
    this.#forget();
    for (const { operation } of places) operation.onEnd('dissolved');
  }

  #advance(): void {
    // An operation may get its reply inside `send`.
    if (this.#isAdvancing) return;
    this.#isAdvancing = true;
    for (let next = this.#next(); next !== undefined; next = this.#next()) {
      const nowMs = this.#shared.clock.monotonicMs();
      if (this.#inFlight >= this.#width || nowMs < this.#dueMs(next)) break;
      this.#remove(next);
      this.#passedMs = nowMs;
      this.#probeDueMs = nowMs + LIMIT_PROBE_MS;
      if (nowMs < this.#opensMs) this.#probe = 'sent';
      this.#inFlight += 1;
      next.operation.onEnd('passed');
    }
    this.#isAdvancing = false;
    this.#schedule();
  }

  /** Sets the timer if no reply will advance the queue, and forgets an unused gate. */
  #schedule(): void {
    const { clock } = this.#shared;
    const next = this.#next();
    if (next === undefined) {
      if (this.#inFlight === 0) this.#forget();
    } else if (this.#inFlight < this.#width) {
      const delayMs = Math.min(Math.max(0, this.#dueMs(next) - clock.monotonicMs()), TIMER_MAX_MS);
      this.#timer ??= clock.after(delayMs, () => {
        this.#timer = undefined;
        this.#advance();
      });
    }
  }

  /** A gate whose operations have waited long shortens its gap, so that no client starves. */
  #dueMs({ operation }: Place): number {
    const gapMs = Math.min(this.#gapMs, (operation.untilMs - this.#passedMs) * LEFT_SHARE);
    return Math.max(Math.min(this.#opensMs, this.#probeDueMs), this.#passedMs + gapMs);
  }

  #next(): Place | undefined {
    return this.#probed.first ?? this.#refused.first ?? this.#unsent.first;
  }

  #remove(place: Place): void {
    place.timer.cancel();
    place.list.delete(place);
    this.#shared.operations -= 1;
    this.#shared.bytes -= payloadBytes(place.operation.request);
  }

  #forget(): void {
    const { gates } = this.#shared;
    this.#stopTimer();
    if (gates.get(this.#name) === this) gates.delete(this.#name);
  }

  #stopTimer(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  /** Each operation gets its own error, because the caller's stack is written into it. */
  #expired(): KvError {
    const { code, message, hints, limitScope, retryAfterMs = 1 } = this.#refusal;
    const leftMs = Math.ceil(this.#opensMs - this.#shared.clock.monotonicMs());
    const options = { hints, limitScope, retryAfterMs: leftMs > 0 ? leftMs : retryAfterMs };
    return new KvError(code, message, options);
  }
}

function nameOf({ endpoint }: ClientConnection, request: ClientRequest, isOfKey: boolean): string {
  const { namespace, key } = request;
  const partition = isOfKey ? byteText(partitionOf(key)) : '';
  return `${formatAddress(endpoint)} ${namespace.length} ${namespace}${partition}`;
}
