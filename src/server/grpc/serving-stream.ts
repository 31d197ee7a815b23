import type { ServerDuplexStream } from '@grpc/grpc-js';
import { LIMITS } from '../../core/limits.js';
import type { Clock } from '../../env/clock.js';
import { Backlog } from '../../measures/pause-watch.js';
import { FrameChannel } from '../../rpc/frame-channel.js';
import { FrameDelay } from '../../rpc/frame-delay.js';
import { FrameSender, type FrameFormat } from '../../rpc/frame-sender.js';
import { endedByReceiver } from '../../rpc/grpc-internals/http2-objects.js';
import { BadFrame } from '../../rpc/wire/bad-frame.js';
import { FifoQueue } from '../../stdx/fifo-queue.js';
import type { GrpcListener } from './grpc-listener.js';

/** A stream of frames that are encoded and decoded elsewhere. */
export type FrameServerCall = ServerDuplexStream<Buffer, Buffer>;

/** Fields common to all stream requests. */
export interface Served {
  readonly remainingMs: number;
}

/** The protocol-specific part of a server stream. */
export interface StreamService<Request extends Served, Reply> {
  readonly format: FrameFormat<Reply>;
  /** The stream stops reading when in-progress requests and their replies reach this size. */
  readonly limitBytes: number;
  /** Decodes the requests in a message. @throws BadFrame to close the connection */
  requestsIn(bytes: Buffer): readonly Request[];
  requestBytes(request: Request): number;
  /** Whether the handler bounds such requests, so that they do not count towards `limitBytes`. */
  hasOwnLimit?(request: Request): boolean;
  /** Whether a late run could undo its sender's later writes, so that pauses count against its time. */
  isUnsafeLate?(request: Request): boolean;
  /** `done` is called exactly once, possibly before this returns. */
  serve(request: Request, remainingMs: number, done: (reply: Reply) => void): void;
  /**
   * Builds the reply for a request that expired in the queue. Without one, such a request gets no
   * reply.
   */
  expired?(request: Request): Reply | undefined;
  /** Called once, when the stream closes. */
  ended(): void;
}

/** Dependencies of a server stream. */
export interface ServingEnv {
  readonly listener: GrpcListener;
  readonly clock: Clock;
}

/**
 * Rate at which the reply size estimate decays towards smaller replies. A larger reply raises it
 * immediately.
 */
const GUESS_DECAY = 1 / 64;

/**
 * The server side of a stream, which batches the replies of each event-loop turn and applies
 * backpressure. When in-progress requests, their expected replies and unsent replies reach the
 * limit, it queues new requests and stops reading. A request that expires in the queue, or may have
 * expired while the process was paused, is never started.
 */
export class ServingStream<Request extends Served, Reply> {
  /** During `serve` and `expired`: the longest that the request may have waited before. */
  unreadMs = 0;
  readonly #call: FrameServerCall;
  readonly #channel: FrameChannel;
  readonly #service: StreamService<Request, Reply>;
  readonly #env: ServingEnv;
  readonly #sender: FrameSender<Reply>;
  readonly #backlog: Backlog;
  readonly #delay = new FrameDelay();
  readonly #waiting = new FifoQueue<{ readonly request: Request; readonly sinceMs: number }>();
  #workingBytes = 0;
  #working = 0;
  /** The requests in progress that count towards the limit. */
  #limited = 0;
  #replyBytesEstimate = 0;
  #isStartingQueued = false;
  #halfClosed = false;
  #ending = false;
  #ended = false;

  constructor(call: FrameServerCall, service: StreamService<Request, Reply>, env: ServingEnv) {
    this.#call = call;
    this.#service = service;
    this.#env = env;
    this.#backlog = new Backlog(
      env.listener.pauses,
      env.listener.connectionOf(call)?.backlog?.sinceMs,
    );
    this.#sender = new FrameSender(service.format, () => {
      this.#startQueued();
    });
    this.#channel = new FrameChannel(call, (bytes) => {
      this.#receive(bytes);
    });
    this.#sender.open(this.#channel);
  }

  /** Returns the number of in-progress and queued requests. */
  working(): number {
    return this.#working + this.#waiting.size;
  }

  /** Whether any request is unfinished or any reply is unsent. */
  isBusy(): boolean {
    return this.working() > 0 || this.#sender.queuedBytes() > 0;
  }

  /** Starts reading. Send the call's headers before the first frame. */
  start(): void {
    const call = this.#call;
    this.#channel.bypass();
    this.#channel.start();
    call.on('end', () => {
      this.#halfClosed = true;
      this.#startQueued();
    });
    // The remote side sees the reason. Here the error only means that the stream has closed.
    call.on('error', () => {
      this.#finish();
    });
    call.on('cancelled', () => {
      if (!this.#ended && !this.#ending && endedByReceiver(call))
        this.#env.listener.disconnect(call, 'a message over the gRPC size limit');
      this.#finish();
    });
  }

  /** Sends a frame immediately, bypassing the queue. */
  greet(frame: Buffer): void {
    if (!this.#ending) this.#channel.write(frame);
  }

  /** Closes the stream after the frames already written. Remaining replies are dropped. */
  end(): void {
    this.#ending = true;
    // A write after `end` would discard the in-flight frames and the end-of-stream marker.
    this.#sender.reset();
    this.#call.end();
  }

  #receive(bytes: Buffer): void {
    if (this.#ended || this.#ending) return;
    const delayMs = this.#delay.of(bytes, this.#env.clock.monotonicMs());
    const pausedMs = Math.max(this.#backlog.pausedMs, delayMs);
    this.unreadMs = pausedMs;
    for (const request of this.#requestsIn(bytes)) {
      const waitedMs =
        pausedMs > 0 && this.#service.isUnsafeLate?.(request) === true ? pausedMs : 0;
      if (this.#waiting.size === 0 && this.#hasRoom()) this.#start(request, waitedMs);
      else this.#waiting.push({ request, sinceMs: this.#env.clock.monotonicMs() - waitedMs });
    }
    if (this.#waiting.size === 0) return;
    this.#backlog.setHeld(true);
    this.#channel.pause();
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
    const replyBytes = this.#limited * this.#replyBytesEstimate + this.#sender.queuedBytes();
    return this.#workingBytes + replyBytes < this.#service.limitBytes;
  }

  #start(request: Request, waitedMs: number): void {
    const leftMs = request.remainingMs - waitedMs;
    if (leftMs > 0 || waitedMs === 0) {
      this.#serve(request, leftMs);
      return;
    }
    const reply = this.#service.expired?.(request);
    if (reply !== undefined) this.#sender.push(reply);
  }

  #serve(request: Request, remainingMs: number): void {
    const limited = this.#service.hasOwnLimit?.(request) === true ? 0 : 1;
    const bytes = limited * this.#service.requestBytes(request);
    this.#working += 1;
    this.#limited += limited;
    this.#workingBytes += bytes;
    this.#service.serve(request, remainingMs, (reply) => {
      this.#working -= 1;
      this.#limited -= limited;
      this.#workingBytes -= bytes;
      if (!this.#ended && !this.#ending) this.#respond(reply);
    });
  }

  #respond(reply: Reply): void {
    const bytes = this.#service.format.bytesOf(reply);
    const smaller = this.#replyBytesEstimate + (bytes - this.#replyBytesEstimate) * GUESS_DECAY;
    this.#replyBytesEstimate = Math.max(bytes, smaller);
    this.#sender.push(reply, this.working() === 0);
    this.#startQueued();
  }

  /**
   * Starts queued requests while there is room, and resumes reading once the queue is empty.
   * Re-entrant calls from synchronous replies return early, so that thousands of queued requests
   * cannot overflow the stack.
   */
  #startQueued(): void {
    if (this.#ended || this.#isStartingQueued) return;
    if (this.#waiting.size > 0) {
      this.#isStartingQueued = true;
      this.#serveWaiting();
      this.#isStartingQueued = false;
      this.#backlog.setHeld(this.#waiting.size > 0);
      if (this.#waiting.size === 0) this.#channel.resume();
    }
    if (this.#halfClosed && !this.isBusy()) this.end();
  }

  #serveWaiting(): void {
    const nowMs = this.#env.clock.monotonicMs();
    while (this.#hasRoom()) {
      const next = this.#waiting.shift();
      if (next === undefined) return;
      this.unreadMs = nowMs - next.sinceMs;
      this.#start(next.request, this.unreadMs);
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
