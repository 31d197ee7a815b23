import { KvError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import type { Clock } from '../env/clock.js';
import { formatDuration } from '../stdx/duration.js';
import { FifoQueue } from '../stdx/fifo-queue.js';
import { formatSize } from '../stdx/size.js';

/** What an operation occupies of the window beside its bytes. */
const OPERATION_BYTES = 8 * 1024;
/** The window of a new client, the smallest, and the largest: 64, 8 and 1024 small operations. */
const FIRST_BYTES = 64 * OPERATION_BYTES;
const LEAST_BYTES = 8 * OPERATION_BYTES;
const MOST_BYTES = 1024 * OPERATION_BYTES;
/** The window grows while operations take less than this part of their time, and shrinks when they take more than that part. */
const QUICK = 1 / 8;
const SLOW = 1 / 2;
/** How slowly the expected size of an answer follows smaller ones; larger ones it follows at once. */
const ANSWER_DECAY = 1 / 64;

/** What the window does with an operation. */
export interface Sendable {
  /** Sends it. Never throws. */
  begin(): void;
  /** Ends it before it was sent. */
  refuse(error: KvError): void;
}

/** The place of one operation in the window or in the queue before it. */
export class WindowPlace {
  readonly requestBytes: number;
  readonly timeoutMs: number;
  readonly awaitsValue: boolean;
  /** Undefined when the operation has ended. */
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
    },
  ) {
    this.operation = operation;
    this.requestBytes = about.requestBytes;
    this.timeoutMs = about.timeoutMs;
    this.awaitsValue = about.awaitsValue;
  }
}

/** What may wait in one client. */
export interface QueueBounds {
  readonly operations: number;
  readonly bytes: number;
}

const QUEUE: QueueBounds = {
  operations: LIMITS.clientQueuedOperations,
  bytes: LIMITS.clientQueuedBytes,
};

/**
 * Bounds the operations that one client has under way; the others wait in a queue, first in, first out. The window adapts to what the
 * nodes and the network manage within the time limits of the operations: it doubles with each round of quick answers, and halves when
 * answers come late or a node is overloaded.
 */
export class OperationWindow {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #most: QueueBounds;
  readonly #queue = new FifoQueue<WindowPlace>();
  #queuedBytes = 0;
  #limitBytes = FIRST_BYTES;
  #usedBytes = 0;
  /** Size of the values that reads bring, as far as is known. */
  #answerBytes = 0;
  #shrunkMs = Number.NEGATIVE_INFINITY;
  /** When a node answered last. */
  #heardMs: number | undefined;
  /** When the oldest operation was sent that no node answered, if none has answered since. */
  #silentSinceMs: number | undefined;
  #advancing = false;
  #scheduled = false;

  constructor(clock: Pick<Clock, 'monotonicMs'>, queue: QueueBounds = QUEUE) {
    this.#clock = clock;
    this.#most = queue;
  }

  /**
   * Queues the operation, or refuses it when the queue is full. It is sent as soon as there is room and the program has finished its
   * turn: a program that starts many at once must not use up the time of the first ones by that.
   */
  enter(place: WindowPlace): void {
    const isFull =
      this.#queue.size >= this.#most.operations ||
      (this.#queuedBytes > 0 && this.#queuedBytes + place.requestBytes > this.#most.bytes);
    if (isFull) {
      place.operation?.refuse(this.#queueFull());
      return;
    }
    place.state = 'queued';
    place.sinceMs = this.#clock.monotonicMs();
    this.#queuedBytes += place.requestBytes;
    this.#queue.push(place);
    if (this.#scheduled) return;
    this.#scheduled = true;
    void Promise.resolve().then(() => {
      this.#scheduled = false;
      this.#advance();
    });
  }

  /** The operation has ended, wherever it was. */
  leave(place: WindowPlace): void {
    if (place.operation === undefined) return;
    place.operation = undefined;
    if (place.state === 'queued') this.#queuedBytes -= place.requestBytes;
    if (place.state !== 'sent') return;
    this.#usedBytes -= place.costBytes;
    this.#adapt(place);
    this.#advance();
  }

  /** True when any node has answered since the client was made. */
  get hasHeard(): boolean {
    return this.#heardMs !== undefined;
  }

  /** A node has answered; `valueBytes` of a value, if it brought one. */
  heard(valueBytes: number | undefined): void {
    this.#heardMs = this.#clock.monotonicMs();
    this.#silentSinceMs = undefined;
    if (valueBytes === undefined) return;
    const smaller = this.#answerBytes + (valueBytes - this.#answerBytes) * ANSWER_DECAY;
    this.#answerBytes = Math.max(valueBytes, smaller);
  }

  /** A node has refused the operation because it has too much to do. */
  overloaded(place: WindowPlace): void {
    this.#shrink(place);
  }

  /** Refuses all that is queued. */
  close(error: KvError): void {
    for (let place = this.#queue.shift(); place !== undefined; place = this.#queue.shift())
      place.operation?.refuse(error);
  }

  /** Sends what is queued as far as there is room. */
  #advance(): void {
    // An operation may end before its `begin` returns, and thousands may do so in a row: none may add to the stack.
    if (this.#advancing) return;
    this.#advancing = true;
    for (let next = this.#queue.peek(); next !== undefined; next = this.#queue.peek()) {
      if (next.operation !== undefined && !this.#hasRoomFor(next)) break;
      this.#queue.shift();
      if (next.operation !== undefined) this.#send(next, next.operation);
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
    operation.begin();
  }

  #hasRoomFor(place: WindowPlace): boolean {
    return this.#usedBytes === 0 || this.#usedBytes + this.#costOf(place) <= this.#limitBytes;
  }

  #costOf({ requestBytes, awaitsValue }: WindowPlace): number {
    return OPERATION_BYTES + requestBytes + (awaitsValue ? this.#answerBytes : 0);
  }

  #adapt(place: WindowPlace): void {
    const timeMs = Math.min(place.timeoutMs, LIMITS.clientTotalMs);
    const tookMs = this.#clock.monotonicMs() - place.sinceMs;
    if (tookMs > timeMs * SLOW) {
      this.#shrink(place);
      // That the program itself stood still is no silence: only an operation that has failed shows one.
      if ((this.#heardMs ?? -Infinity) < place.sinceMs) this.#silentSinceMs ??= place.sinceMs;
    }
    // A window that is not used says nothing about a larger one.
    else if (tookMs < timeMs * QUICK && this.#queue.size > 0)
      this.#limitBytes = Math.min(MOST_BYTES, this.#limitBytes + place.costBytes);
  }

  /** Once for all operations that were under way together. */
  #shrink(place: WindowPlace): void {
    if (place.sinceMs < this.#shrunkMs) return;
    this.#shrunkMs = this.#clock.monotonicMs();
    this.#limitBytes = Math.max(LEAST_BYTES, this.#limitBytes / 2);
  }

  #queueFull(): KvError {
    const { size } = this.#queue;
    return new KvError(
      'KV_OVERLOADED',
      `the queue of this client is full: ${size} operations, ${formatSize(this.#queuedBytes)}; await some of them before you start more`,
    );
  }
}

function notSent(silentMs: number, timeoutMs: number): KvError {
  const why =
    timeoutMs <= 0
      ? `a time limit of ${timeoutMs} ms leaves no time`
      : `no node has answered for ${formatDuration(silentMs)}`;
  return new KvError('KV_UNREACHABLE', `${why}; the operation was not sent`);
}
