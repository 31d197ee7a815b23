import type { ServerDuplexStream } from '@grpc/grpc-js';
import { LIMITS } from '../../../core/limits.js';
import type { Clock } from '../../../env/clock.js';
import { FrameSender, type FrameFormat } from '../../../rpc/frame-sender.js';
import { BadFrame } from '../../../rpc/wire/bad-frame.js';
import { FifoQueue } from '../../../stdx/fifo-queue.js';
import type { GrpcListener } from './grpc-listener.js';

/** A stream of frames that are encoded and decoded elsewhere. */
export type FrameServerCall = ServerDuplexStream<Buffer, Buffer>;

/** What one request of a stream asks for, whatever it is. */
export interface Served {
  readonly remainingMs: number;
}

/** What is special to one kind of stream that a node serves. */
export interface StreamService<Request extends Served, Answer> {
  readonly format: FrameFormat<Answer>;
  /** Bytes of requests in work and of their answers that the stream may hold before it stops reading. */
  readonly limitBytes: number;
  /** The requests of one message. @throws BadFrame to end the connection */
  requestsIn(bytes: Buffer): readonly Request[];
  requestBytes(request: Request): number;
  /** `done` is called exactly once, possibly before this returns. */
  serve(request: Request, remainingMs: number, done: (answer: Answer) => void): void;
  /** The answer to a request whose time has passed while it waited; without it there is none. */
  expired?(request: Request): Answer;
  /** The stream is gone; called once. */
  ended(): void;
}

/** What a served stream works with. */
export interface ServingEnv {
  readonly listener: GrpcListener;
  readonly clock: Clock;
}

/** How slowly the guess of the size of an answer follows smaller ones; larger ones it follows at once. */
const GUESS_DECAY = 1 / 64;

/**
 * The serving side of a stream: answers of one turn travel together. While requests in work, their answers, and answers that the
 * other side does not take fill its bound, requests wait and nothing more is read; what expires while it waits is not begun.
 */
export class ServingStream<Request extends Served, Answer> {
  readonly #call: FrameServerCall;
  readonly #service: StreamService<Request, Answer>;
  readonly #env: ServingEnv;
  readonly #sender: FrameSender<Answer>;
  readonly #waiting = new FifoQueue<{ readonly request: Request; readonly sinceMs: number }>();
  #workingBytes = 0;
  #working = 0;
  #answerGuess = 0;
  #relieving = false;
  #halfClosed = false;
  #ending = false;
  #ended = false;

  constructor(call: FrameServerCall, service: StreamService<Request, Answer>, env: ServingEnv) {
    this.#call = call;
    this.#service = service;
    this.#env = env;
    this.#sender = new FrameSender(service.format, () => {
      this.#relieve();
    });
    this.#sender.open(call);
  }

  /** Requests in work or waiting for it. */
  working(): number {
    return this.#working + this.#waiting.size;
  }

  /** Whether the other side waits for anything: requests in work, or answers that it has not taken yet. */
  isBusy(): boolean {
    return this.working() > 0 || this.#sender.queuedBytes() > 0;
  }

  /** Begins to read. */
  start(): void {
    const call = this.#call;
    call.on('data', (bytes: Buffer) => {
      this.#receive(bytes);
    });
    call.on('end', () => {
      this.#halfClosed = true;
      this.#relieve();
    });
    // The reason is in what the other side sees; here it only means that the stream is over.
    call.on('error', () => {
      this.#finish();
    });
    call.on('cancelled', () => {
      if (!this.#ended && !this.#ending && endedByReceiver(call))
        this.#env.listener.disconnect(call, 'a message over the limit of gRPC');
      this.#finish();
    });
  }

  /** Sends a frame past the queue. */
  greet(frame: Buffer): void {
    if (!this.#ending) this.#call.write(frame);
  }

  /** Ends the stream after what was written; other answers are not sent any more. */
  end(): void {
    this.#ending = true;
    // A frame written after the end would take with it those that are on their way, and the end itself.
    this.#sender.reset();
    this.#call.end();
  }

  #receive(bytes: Buffer): void {
    if (this.#ended) return;
    for (const request of this.#requestsIn(bytes)) {
      if (this.#waiting.size === 0 && this.#hasRoom()) this.#serve(request, request.remainingMs);
      else this.#waiting.push({ request, sinceMs: this.#env.clock.monotonicMs() });
    }
    if (this.#waiting.size > 0) this.#call.pause();
  }

  #requestsIn(bytes: Buffer): readonly Request[] {
    try {
      if (bytes.length > 2 * LIMITS.streamMessageBytes)
        throw new BadFrame(`a frame of ${bytes.length} bytes`);
      return this.#service.requestsIn(bytes);
    } catch (error) {
      if (!(error instanceof BadFrame)) throw error;
      this.#env.listener.disconnect(this.#call, error.message);
      this.#finish();
      return [];
    }
  }

  #hasRoom(): boolean {
    const answers = this.#working * this.#answerGuess + this.#sender.queuedBytes();
    return this.#workingBytes + answers < this.#service.limitBytes;
  }

  #serve(request: Request, remainingMs: number): void {
    const bytes = this.#service.requestBytes(request);
    this.#working += 1;
    this.#workingBytes += bytes;
    this.#service.serve(request, remainingMs, (answer) => {
      this.#working -= 1;
      this.#workingBytes -= bytes;
      if (!this.#ended && !this.#ending) this.#answer(answer);
    });
  }

  #answer(answer: Answer): void {
    const bytes = this.#service.format.bytesOf(answer);
    const smaller = this.#answerGuess + (bytes - this.#answerGuess) * GUESS_DECAY;
    this.#answerGuess = Math.max(bytes, smaller);
    this.#sender.push(answer);
    this.#relieve();
  }

  /**
   * Takes up what waits as far as there is room, and reads on when nothing waits. What is answered before its `serve` returns leaves the
   * next one to the running loop: thousands may wait, and none may add to the stack.
   */
  #relieve(): void {
    if (this.#ended || this.#relieving) return;
    if (this.#waiting.size > 0) {
      this.#relieving = true;
      this.#serveWaiting();
      this.#relieving = false;
      if (this.#waiting.size === 0) this.#call.resume();
    }
    if (this.#halfClosed && !this.isBusy()) this.end();
  }

  #serveWaiting(): void {
    const nowMs = this.#env.clock.monotonicMs();
    while (this.#hasRoom()) {
      const next = this.#waiting.shift();
      if (next === undefined) return;
      const leftMs = next.request.remainingMs - (nowMs - next.sinceMs);
      if (leftMs > 0) {
        this.#serve(next.request, leftMs);
        continue;
      }
      const answer = this.#service.expired?.(next.request);
      if (answer !== undefined) this.#sender.push(answer);
    }
  }

  #finish(): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#waiting.clear();
    this.#sender.reset();
    this.#service.ended();
  }
}

/**
 * True when gRPC itself ended this cancelled call because of a message: over the receive limit, or not to be decompressed. It tells
 * the handler only that the call was cancelled; that this side has ended the stream, unasked and without a reset, is seen on the
 * HTTP/2 stream alone. A version of the library that hides that stream makes this false: a count less, nothing worse.
 */
function endedByReceiver(call: { getDeadline(): Date | number }): boolean {
  // A call with a deadline of its own is ended in the same way when that passes.
  if (call.getDeadline() !== Infinity) return false;
  let holder: unknown = call;
  for (let depth = 0; depth < 4 && isRecord(holder); depth++) {
    const { stream } = holder;
    if (isRecord(stream)) return stream['writableEnded'] === true && stream['rstCode'] === 0;
    holder = holder['call'] ?? holder['nextCall'];
  }
  return false;
}

function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null;
}
