import { KvError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import type { Clock } from './clock.js';
import { formatDuration } from '../stdx/duration.js';
import { FifoQueue } from '../stdx/fifo-queue.js';
import { formatSize } from '../stdx/size.js';

/** Fixed window cost of an operation, in addition to its payload. */
const OPERATION_BYTES = 8 * 1024;
/** Initial, minimum and maximum window size: 64, 8 and 1024 small operations. */
const FIRST_OPERATIONS = 64;
const MIN_BYTES = 8 * OPERATION_BYTES;
/** The size after starved nodes have refused one operation twice. Many clients may share those nodes. */
const STARVED_BYTES = 2 * OPERATION_BYTES;
const MAX_BYTES = 1024 * OPERATION_BYTES;
/**
 * Fractions of the timeout. The window grows when latency is below QUICK and shrinks when it is
 * above SLOW.
 */
const QUICK = 1 / 8;
const SLOW = 1 / 2;
/** A node gives an attempt less time than the whole operation has, so this latency is slow too. */
const SLOW_MS = LIMITS.requestMs * SLOW;
/**
 * Rate at which the reply size estimate decays towards smaller replies. A larger reply raises it
 * immediately.
 */
const REPLY_SIZE_DECAY = 1 / 64;

/** An operation as the window sees it. */
export interface Sendable {
  /** Sends the operation. Never throws. */
  begin(): void;
  /** Fails the operation without sending it. */
  refuse(error: KvError): void;
}

/** An operation's entry in the window or its queue. */
export class WindowPlace {
  readonly requestBytes: number;
  readonly timeoutMs: number;
  readonly awaitsValue: boolean;
  /** Whether it is one key of a call on many. */
  readonly isBulk: boolean;
  /** Undefined once the operation has finished. */
  operation: Sendable | undefined;
  state: 'new' | 'queued' | 'sent' = 'new';
  sinceMs = 0;
  costBytes = 0;

  constructor(
    operation: Sendable,
    about: {
      readonly requestBytes: number;
      readonly timeoutMs: number;
      readonly awaitsValue: boolean;
      readonly isBulk?: boolean | undefined;
    },
  ) {
    this.operation = operation;
    this.requestBytes = about.requestBytes;
    this.timeoutMs = about.timeoutMs;
    this.awaitsValue = about.awaitsValue;
    this.isBulk = about.isBulk === true;
  }
}

/** Decides when operations are sent. */
export type SendWindow = Pick<
  OperationWindow,
  'enter' | 'leave' | 'hasReply' | 'recordReply' | 'overloaded' | 'close'
>;

/** Limits on a client's queue. */
export interface QueueBounds {
  readonly operations: number;
  readonly bytes: number;
}

const QUEUE: QueueBounds = {
  operations: LIMITS.clientQueuedOperations,
  bytes: LIMITS.clientQueuedBytes,
};

/**
 * Limits a client's in-flight operations and queues the rest in FIFO order. The window adapts to
 * what the nodes and network can handle within the timeouts. It doubles with each round of fast
 * replies, and halves when replies are slow or a node is overloaded.
 *
 * Single calls pass the keys of a bulk call that wait for room, and may take half of the window for that.
 */
export class OperationWindow {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #limits: QueueBounds;
  readonly #queue = new FifoQueue<WindowPlace>();
  /** The single calls in `#queue` that came after a waiting key of a bulk call. */
  readonly #passing = new FifoQueue<WindowPlace>();
  #queuedBulk = 0;
  #queuedBytes = 0;
  #limitBytes: number;
  #usedBytes = 0;
  /** The part of `#usedBytes` that single calls have. */
  #singleBytes = 0;
  /** Estimated size of the values that reads return. */
  #replyBytes = 0;
  #shrunkMs = Number.NEGATIVE_INFINITY;
  /** When any node last replied. */
  #lastReplyMs: number | undefined;
  /** Send time of the oldest operation that got no reply. Any reply clears it. */
  #silentSinceMs: number | undefined;
  #advancing = false;
  #scheduled = false;

  constructor(
    clock: Pick<Clock, 'monotonicMs'>,
    queue: QueueBounds = QUEUE,
    firstOperations = FIRST_OPERATIONS,
  ) {
    this.#limitBytes = firstOperations * OPERATION_BYTES;
    this.#clock = clock;
    this.#limits = queue;
  }

  /**
   * Queues the operation, or rejects it if the queue is full. It is sent once the window has room
   * and the caller has yielded, so that starting a large batch does not use up the timeouts of its
   * first operations.
   */
  enter(place: WindowPlace): void {
    const isFull =
      this.#queue.size >= this.#limits.operations ||
      (this.#queuedBytes > 0 && this.#queuedBytes + place.requestBytes > this.#limits.bytes);
    if (isFull) {
      place.operation?.refuse(this.#queueFull());
      return;
    }
    place.state = 'queued';
    place.sinceMs = this.#clock.monotonicMs();
    this.#queuedBytes += place.requestBytes;
    this.#queue.push(place);
    if (place.isBulk) this.#queuedBulk += 1;
    else if (this.#queuedBulk > 0) this.#passing.push(place);
    if (this.#scheduled) return;
    this.#scheduled = true;
    void Promise.resolve().then(() => {
      this.#scheduled = false;
      this.#advance();
    });
  }

  /** Releases a finished operation, whether it was queued or in flight. */
  leave(place: WindowPlace): void {
    if (place.operation !== undefined && place.state === 'sent') this.#adapt(place);
    this.withdraw(place);
  }

  /** Releases an operation whose time says nothing about the load. */
  withdraw(place: WindowPlace): void {
    if (place.operation === undefined) return;
    place.operation = undefined;
    if (place.state === 'queued') this.#queuedBytes -= place.requestBytes;
    if (place.state !== 'sent') return;
    this.#usedBytes -= place.costBytes;
    if (!place.isBulk) this.#singleBytes -= place.costBytes;
    this.#advance();
  }

  /** True once any node has replied to this client. */
  get hasReply(): boolean {
    return this.#lastReplyMs !== undefined;
  }

  /** Records a reply. `valueBytes` is the size of the returned value, if any. */
  recordReply(valueBytes: number | undefined): void {
    this.#lastReplyMs = this.#clock.monotonicMs();
    this.#silentSinceMs = undefined;
    if (valueBytes === undefined) return;
    const smaller = this.#replyBytes + (valueBytes - this.#replyBytes) * REPLY_SIZE_DECAY;
    this.#replyBytes = Math.max(valueBytes, smaller);
  }

  /** Records that an overloaded node rejected the operation. */
  overloaded(place: WindowPlace, starvedRefusals = 0): void {
    this.#shrink(place);
    // Halving takes many slow rounds, in which the refusals would use up the nodes' time.
    if (starvedRefusals === 2) this.#limitBytes = STARVED_BYTES;
  }

  /** Rejects all queued operations. */
  close(error: KvError): void {
    for (let place = this.#queue.shift(); place !== undefined; place = this.#queue.shift())
      waitingOf(place)?.refuse(error);
  }

  /** Sends queued operations while the window has room. */
  #advance(): void {
    // Avoid recursion: thousands of operations in a row may finish synchronously inside `begin`.
    if (this.#advancing) return;
    this.#advancing = true;
    for (let next = this.#queue.peek(); next !== undefined; next = this.#queue.peek()) {
      const operation = waitingOf(next);
      if (operation !== undefined && !this.#fits(next, this.#usedBytes, this.#limitBytes)) break;
      this.#queue.shift();
      if (next.isBulk) this.#queuedBulk -= 1;
      if (operation !== undefined) this.#send(next, operation);
    }
    for (let next = this.#passing.peek(); next !== undefined; next = this.#passing.peek()) {
      const operation = waitingOf(next);
      if (operation !== undefined && !this.#fits(next, this.#singleBytes, this.#limitBytes / 2))
        break;
      this.#passing.shift();
      if (operation !== undefined) this.#send(next, operation);
    }
    this.#advancing = false;
  }

  #send(place: WindowPlace, operation: Sendable): void {
    const nowMs = this.#clock.monotonicMs();
    const silentMs = nowMs - Math.max(place.sinceMs, this.#silentSinceMs ?? nowMs);
    if (silentMs >= place.timeoutMs) {
      operation.refuse(notSent(silentMs, place.timeoutMs));
      return;
    }
    this.#queuedBytes -= place.requestBytes;
    place.state = 'sent';
    place.sinceMs = nowMs;
    place.costBytes = this.#costOf(place);
    this.#usedBytes += place.costBytes;
    if (!place.isBulk) this.#singleBytes += place.costBytes;
    operation.begin();
  }

  #fits(place: WindowPlace, usedBytes: number, limitBytes: number): boolean {
    return usedBytes === 0 || usedBytes + this.#costOf(place) <= limitBytes;
  }

  /** A whole number, so that `#usedBytes` returns to exactly 0. Otherwise a large read would wait for ever. */
  #costOf({ requestBytes, awaitsValue }: WindowPlace): number {
    return OPERATION_BYTES + requestBytes + (awaitsValue ? Math.ceil(this.#replyBytes) : 0);
  }

  #adapt(place: WindowPlace): void {
    const timeMs = Math.min(place.timeoutMs, LIMITS.clientTotalMs);
    const tookMs = this.#clock.monotonicMs() - place.sinceMs;
    // A paused client does not imply an unresponsive cluster. Only an operation that got no reply
    // counts.
    if (tookMs > timeMs * SLOW && (this.#lastReplyMs ?? -Infinity) < place.sinceMs)
      this.#silentSinceMs ??= place.sinceMs;
    if (tookMs > Math.min(timeMs * SLOW, SLOW_MS)) this.#shrink(place);
    // Grow only under demand: an underused window is no evidence that a larger one would work.
    else if (tookMs < timeMs * QUICK && this.#queue.size > 0)
      this.#limitBytes = Math.min(MAX_BYTES, this.#limitBytes + place.costBytes);
  }

  /** Halves the window, once per group of operations that were in flight together. */
  #shrink(place: WindowPlace): void {
    if (place.sinceMs < this.#shrunkMs) return;
    this.#shrunkMs = this.#clock.monotonicMs();
    if (this.#limitBytes > MIN_BYTES) this.#limitBytes = Math.max(MIN_BYTES, this.#limitBytes / 2);
  }

  #queueFull(): KvError {
    const { size } = this.#queue;
    return new KvError(
      'KV_OVERLOADED',
      `the client queue is full: ${size} operations, ${formatSize(this.#queuedBytes)}; await some before starting more`,
    );
  }
}

/** Returns the operation unless it has ended, or has been sent from the other queue. */
function waitingOf({ state, operation }: WindowPlace): Sendable | undefined {
  return state === 'queued' ? operation : undefined;
}

function notSent(silentMs: number, timeoutMs: number): KvError {
  const why =
    timeoutMs <= 0
      ? `the timeout of ${timeoutMs} ms has already expired`
      : `no node has responded for ${formatDuration(silentMs)}`;
  return new KvError('KV_UNREACHABLE', `${why}; the operation was not sent`);
}
