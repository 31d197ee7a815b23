import type { Metadata, StatusObject } from '@grpc/grpc-js';
import type { ErrorReason } from '../core/error-reasons.js';
import { KvError } from '../core/errors.js';
import type { Clock, Timer } from '../env/clock.js';
import type { Random } from '../env/random.js';
import type { RedialPacer } from '../env/redial-pacer.js';
import type { LinkFailure } from '../env/transport.js';
import { formatAddress } from '../stdx/address.js';
import { Backoff, type BackoffLimits } from '../stdx/backoff.js';
import { isConnectionLost } from './connection-error.js';
import type { Connection, FrameCall } from './connection.js';
import { FrameChannel } from './frame-channel.js';
import { BadFrame } from './wire/bad-frame.js';

/**
 * The state of a stream, as in env/transport. `connecting` covers only the first dial. After a
 * failure the state is `broken` until the stream is ready again.
 */
export type StreamState = 'idle' | 'connecting' | 'ready' | 'broken';

/** The protocol-specific part of a stream. */
export interface StreamOwner {
  /** The method path, such as `/kv.v1.Kv/Session`. */
  readonly path: string;
  /** Called when the stream opens locally. Send any hello here. */
  opened(call: FrameCall): void;
  /** Called with the server's response headers. */
  onHeaders(headers: Metadata): void;
  /** Handles a message. @throws BadFrame to close the connection */
  frame(bytes: Buffer): void;
  /** Called when the stream breaks or fails to open. Fail all pending requests here. */
  broken(error: KvError): void;
  /** Called when the server sends a malformed frame. */
  badFrame(error: BadFrame): void;
}

/** The time that a node needs for a full queue of password checks, as after a restart. */
const LOGIN_MS = 15_000;

/** A clock, and randomness for jitter. */
export interface StreamEnv {
  readonly clock: Clock;
  readonly random: Random;
  /** Set by a router. Its timeouts run on during its pauses, so its frames say when they were packed. */
  readonly datesFrames?: boolean | undefined;
  /** Shared by the streams to all servers. */
  readonly redials?: RedialPacer | undefined;
  /** A longer backoff after refused connections, for an owner that calls `wake`. */
  readonly refusedBackoff?: BackoffLimits | undefined;
}

/**
 * Maintains one long-lived stream to a server. It dials on first use with a default timeout of 2 s,
 * and reconnects after every failure with a backoff of up to 1 s, unless many streams are broken.
 */
export class StreamLink {
  readonly #connection: Connection;
  readonly #owner: StreamOwner;
  readonly #clock: Clock;
  readonly #redials: Pick<Clock, 'after'>;
  readonly #backoff: Backoff;
  readonly #refusedBackoff: Backoff;
  #state: StreamState = 'idle';
  #call: FrameCall | undefined;
  #channel: FrameChannel | undefined;
  #timer: Timer | undefined;
  #lastError: KvError;
  #brokenSinceMs = 0;
  #closed = false;

  constructor(connection: Connection, owner: StreamOwner, env: StreamEnv) {
    this.#connection = connection;
    this.#owner = owner;
    this.#clock = env.clock;
    this.#redials = env.redials ?? env.clock;
    this.#backoff = new Backoff(env.random);
    this.#refusedBackoff = env.refusedBackoff
      ? new Backoff(env.random, env.refusedBackoff)
      : this.#backoff;
    this.#lastError = this.#unreachable('not connected');
  }

  state(): StreamState {
    return this.#state;
  }

  /** Returns the error that broke the stream. */
  lastError(): KvError {
    return this.#lastError;
  }

  /** Returns the latest error of a broken stream, and the monotonic time at which it broke. */
  failure(): LinkFailure | undefined {
    if (this.#state !== 'broken') return undefined;
    return { error: this.#lastError, sinceMs: this.#brokenSinceMs };
  }

  /** Starts the first dial. Later calls do nothing. */
  connect(): void {
    if (this.#state !== 'idle' || this.#closed) return;
    this.#state = 'connecting';
    this.#dial();
  }

  /**
   * Marks the stream ready once the owner has verified the server, and returns the channel to
   * write to.
   */
  accept(): FrameChannel | undefined {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#state = 'ready';
    this.#backoff.reset();
    this.#refusedBackoff.reset();
    return this.#channel;
  }

  /**
   * Fails the stream and schedules a retry. Keeps the underlying connection, so that a paused peer
   * does not accumulate sockets. The connection replaces an unresponsive socket itself.
   */
  fail(error: KvError): void {
    if (this.#closed) return;
    this.#drop();
    if (this.#state !== 'broken') this.#brokenSinceMs = this.#clock.monotonicMs();
    this.#state = 'broken';
    this.#lastError = error;
    const backoff = error.reason === 'refused' ? this.#refusedBackoff : this.#backoff;
    this.#timer = this.#redials.after(backoff.nextMs(), () => {
      this.#dial();
    });
    this.#owner.broken(error);
  }

  /** Ends the backoff after a refused connection, because the server has shown that it runs. */
  wake(): void {
    if (this.#state !== 'broken' || this.#lastError.reason !== 'refused') return;
    this.#refusedBackoff.reset();
    if (this.#call !== undefined) return;
    this.#timer?.cancel();
    this.#timer = this.#redials.after(0, () => this.#dial());
  }

  /** Closes the link permanently. */
  close(): void {
    if (this.#closed) return;
    this.end();
    this.#connection.discard();
  }

  /** Like `close`, but keeps the underlying connection. */
  end(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#drop();
    this.#state = 'broken';
    this.#lastError = this.#unreachable('the link was closed');
    this.#owner.broken(this.#lastError);
  }

  #dial(): void {
    const call = this.#connection.stream(this.#owner.path);
    this.#call = call;
    const { dialMs } = this.#connection;
    this.#timer = this.#clock.after(dialMs, () => {
      if (this.#connection.hasSentPassword()) this.#awaitLogin();
      else this.fail(this.#connection.dialTimeout(`no response in ${dialMs} ms`));
    });
    // `status` reports every ending, but an unhandled `error` would crash the process.
    call.on('error', () => undefined);
    call.on('status', (status: StatusObject) => {
      if (call === this.#call) this.#ended(call, status);
    });
    const channel = new FrameChannel(call, (bytes) => {
      if (call === this.#call) this.#receive(bytes);
    });
    this.#channel = channel;
    call.on('metadata', (headers: Metadata) => {
      if (call !== this.#call) return;
      channel.bypass();
      this.#owner.onHeaders(headers);
    });
    channel.start();
    this.#owner.opened(call);
  }

  #awaitLogin(): void {
    this.#timer = this.#clock.after(LOGIN_MS, () => {
      this.fail(this.#unreachable(`no response to the login in ${LOGIN_MS} ms`, 'no-response'));
    });
  }

  #ended(call: FrameCall, status: StatusObject): void {
    // Discard the connection, so that this link's backoff controls the redial, not gRPC's.
    if (isConnectionLost(status)) this.#connection.discardAfter(call);
    this.fail(this.#connection.errorOf(call, status));
  }

  #receive(bytes: Buffer): void {
    try {
      this.#owner.frame(bytes);
    } catch (error) {
      if (!(error instanceof BadFrame)) throw error;
      this.#owner.badFrame(error);
      this.#connection.discard();
      this.fail(this.#unreachable(`sent a malformed frame: ${error.message}`, 'not-kv'));
    }
  }

  #drop(): void {
    const call = this.#call;
    this.#call = this.#channel = undefined;
    this.#timer?.cancel();
    this.#timer = undefined;
    call?.cancel();
  }

  #unreachable(why: string, reason?: ErrorReason): KvError {
    return new KvError('KV_UNREACHABLE', `${formatAddress(this.#connection.target)}: ${why}`, {
      reason,
    });
  }
}
