import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { spansPartitions, type ClientRequest, type ClientResult } from '../../core/operations.js';
import type { Clock, Timer } from '../../env/clock.js';
import { LinkedList, type Linked } from '../../stdx/linked-list.js';
import type { Connections } from '../cluster/connections.js';
import type { NodeHealth } from '../cluster/node-health.js';
import { QueueFull, type ClientConnection } from '../transport.js';
import { UsualReplyTimes, type ReplyTime } from './usual-reply-times.js';

/** The shortest timer, which also lets the event loop read the sockets once. */
const TURN_MS = 1;
/** An attempt that could not be hedged yet is offered again after this share of the stall. */
const AGAIN_SHARE = 1 / 8;
/**
 * A check makes no more offers after this many attempts could not be hedged. They lack a token or a better
 * node, and so would the rest. The search for a node is slow in a large cluster.
 */
const DECLINED_MAX = 32;

/** The operation that an attempt belongs to. */
export interface AttemptOwner {
  /** Called while the attempt's node is stalled. Returns true to be called again. */
  onStall(attempt: Attempt): boolean;
}

/** One request to one node, until its reply or timeout. */
export interface Attempt extends Linked<Attempt> {
  readonly connection: ClientConnection;
  readonly health: NodeHealth;
  readonly request: ClientRequest;
  readonly replyTime: ReplyTime;
  readonly sentMs: number;
  /** Undefined once the owner needs no more calls. */
  owner: AttemptOwner | undefined;
  /** When to check again, once the attempt has appeared late. */
  confirmMs: number;
}

/**
 * Finds stalled nodes. A node is stalled if an attempt is late and the node has sent nothing for
 * that long, so a busy node that keeps replying is not. All attempts of a client share one timer.
 */
export class StallDetector {
  readonly #clock: Clock;
  readonly #connections: Connections;
  readonly #times = new UsualReplyTimes();
  readonly #attempts = new LinkedList<Attempt>();
  #timer: Timer | undefined;
  #timerAtMs = Infinity;
  #pending = 0;

  constructor(clock: Clock, connections: Connections) {
    this.#clock = clock;
    this.#connections = connections;
  }

  /** The attempts that await a reply. */
  get pending(): number {
    return this.#pending;
  }

  /** Starts to watch a request that is about to be sent. Follow it with `ended`. */
  watch(connection: ClientConnection, request: ClientRequest, owner: AttemptOwner): Attempt {
    const attempt: Attempt = {
      connection,
      health: this.#connections.healthOf(connection),
      request,
      replyTime: this.#times.of(request),
      sentMs: this.#clock.monotonicMs(),
      owner,
      confirmMs: Number.NEGATIVE_INFINITY,
      previous: undefined,
      next: undefined,
    };
    this.#attempts.add(attempt);
    this.#pending += 1;
    this.#checkBy(attempt.sentMs + attempt.replyTime.lateMs);
    return attempt;
  }

  ended(attempt: Attempt): void {
    attempt.owner = undefined;
    this.#attempts.delete(attempt);
    this.#pending -= 1;
  }

  /** Cancels the timer for good. */
  close(): void {
    this.#timer?.cancel();
    this.#timerAtMs = Number.NEGATIVE_INFINITY;
  }

  #checkBy(atMs: number): void {
    if (atMs >= this.#timerAtMs) return;
    const nowMs = this.#clock.monotonicMs();
    this.#timer?.cancel();
    this.#timerAtMs = atMs;
    this.#timer = this.#clock.after(Math.max(TURN_MS, atMs - nowMs), () => {
      this.#check();
    });
  }

  #check(): void {
    const nowMs = this.#clock.monotonicMs();
    const pausedMs = nowMs - this.#timerAtMs;
    this.#timerAtMs = Infinity;
    // A copy, because a hedge adds attempts and may end some.
    const attempts = this.#attempts.toArray();
    let nextMs = Infinity;
    // An attempt shows one stall. If its node has replied since, it only waits for other replicas.
    for (const attempt of attempts)
      if (!attempt.health.isStalled && attempt.owner !== undefined)
        nextMs = Math.min(nextMs, checkStall(attempt, nowMs, pausedMs));
    let declined = 0;
    for (const attempt of attempts) {
      const { health, owner } = attempt;
      if (!health.isStalled || owner === undefined) continue;
      const dueMs = silentSinceMsOf(attempt) + patienceMsOf(attempt);
      if (nowMs < dueMs) {
        nextMs = Math.min(nextMs, dueMs);
        continue;
      }
      const againMs = Math.max(LIMITS.stallMinMs, (nowMs - health.stalledSinceMs) * AGAIN_SHARE);
      if (declined < DECLINED_MAX && !owner.onStall(attempt)) {
        attempt.owner = undefined;
        continue;
      }
      declined += 1;
      nextMs = Math.min(nextMs, nowMs + againMs);
    }
    this.#checkBy(nextMs);
  }
}

/**
 * Marks the attempt's node as stalled, or returns when to check again.
 *
 * Timers run before socket reads, so a late attempt needs a second check. If this process itself
 * could not run for `pausedMs`, the request may not even have left, and the node gets that time back.
 */
function checkStall(attempt: Attempt, nowMs: number, pausedMs: number): number {
  const { health, replyTime } = attempt;
  const { lateMs } = replyTime;
  const silentSinceMs = silentSinceMsOf(attempt);
  const dueMs = silentSinceMs + lateMs;
  if (nowMs < dueMs) return dueMs;
  if (attempt.confirmMs < dueMs) {
    attempt.confirmMs = nowMs + Math.max(0, Math.min(pausedMs, lateMs));
    return attempt.confirmMs;
  }
  if (nowMs < attempt.confirmMs) return attempt.confirmMs;
  health.stalled(silentSinceMs);
  return Infinity;
}

/** A copy of a transaction across partitions competes for its locks, so another attempt's lateness is no reason to send one. */
function patienceMsOf({ request, replyTime }: Attempt): number {
  return request.kind === 'transact' && spansPartitions(request)
    ? replyTime.lateMs
    : replyTime.minMs;
}

function silentSinceMsOf({ connection, health, sentMs }: Attempt): number {
  return Math.max(sentMs, health.lastReplyMs, connection.heardMs?.() ?? sentMs);
}

/**
 * Whether the result shows a responsive node. Even a timeout reported by the node does not count: a
 * node that slow should not be tried first. The exception is a wait for locks.
 */
export function isResponsive(result: ClientResult | KvError): boolean {
  if (!(result instanceof KvError)) return true;
  if (result instanceof QueueFull) return false;
  const { code, reason } = result;
  if (reason === 'contention') return true;
  return code !== 'KV_READ_TIMEOUT' && code !== 'KV_WRITE_TIMEOUT' && code !== 'KV_UNREACHABLE';
}
