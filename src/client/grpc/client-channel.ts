import type { MethodDefinition, StatusObject } from '@grpc/grpc-js';
import { expected, KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { WatchTick } from '../../core/views/event-views.js';
import type { Clock } from '../../env/clock.js';
import { ConnectionDropped } from '../../rpc/connection-error.js';
import { Connection, type Target } from '../../rpc/connection.js';
import type { DialSecurity } from '../../rpc/dial-security.js';
import type { AdminCaller } from '../../rpc/grpc-admin-calls.js';
import { isNoResponse, PROBE, StaleWatch, type Trial } from '../../rpc/stale-watch.js';
import { watchTicks } from '../../rpc/watch-ticks.js';
import { formatAddress } from '../../stdx/address.js';
import { clientClosed } from '../operations/open-calls.js';
import { pollTicks, type TickPosition } from './poll-ticks.js';

export interface ChannelParts {
  /** Aborts when the client closes. */
  readonly signal: AbortSignal | undefined;
  /** Rewords the advice in an error for its reader. */
  readonly advise: (error: KvError) => KvError;
  readonly clock: Clock;
  readonly dialMs: number | undefined;
  readonly security: () => DialSecurity;
  readonly watches: Set<StaleWatch>;
  /** Size of the operations that await a reply in the session on this channel. */
  readonly operationBytes: () => number;
  /** Called when a socket that responds has replaced a dead one. */
  readonly onReplaced: () => void;
  readonly isStarved: () => boolean;
}

/** A node resets the streams before it closes the socket, so one resend may still use the old one. */
const RESENDS = 2;

/**
 * A client's connection to one node. It may have gone stale while the program was idle or frozen,
 * which says nothing about the node, so a call that finds it dead continues on a new one.
 */
export class ClientChannel extends Connection implements AdminCaller {
  readonly staleWatch: StaleWatch;
  readonly advise: ChannelParts['advise'];
  readonly #parts: ChannelParts;
  readonly #closing = new AbortController();
  readonly closed: AbortSignal = this.#closing.signal;
  #waiting = 0;
  #uploadBytes = 0;

  constructor(target: Target, parts: ChannelParts) {
    const { clock, dialMs, security, watches, operationBytes, signal } = parts;
    super(target, clock, {
      dialMs,
      receiveBytes: LIMITS.adminReceiveBytes,
      security,
      signal,
    });
    this.advise = parts.advise;
    this.#parts = parts;
    this.staleWatch = new StaleWatch(
      {
        clock,
        signal: this.#closing.signal,
        mayBeBalanced: true,
        socket: () => this.socket(),
        isWaiting: () => this.#waiting > 0 || operationBytes() > 0,
        isStarved: parts.isStarved,
        // The node acknowledges each message of a session, but only the whole of a unary request.
        aheadBytes: () =>
          Math.min(operationBytes(), LIMITS.sessionMessageBytes) + this.#uploadBytes,
        probe: () => void super.unary(PROBE, undefined, LIMITS.requestMs).catch(expected),
        dialTrial: (timeoutMs) => this.#dialTrial(timeoutMs),
      },
      watches,
    );
  }

  override errorOf(call: object, status: StatusObject): KvError {
    return this.advise(super.errorOf(call, status));
  }

  /** A unary call is safe to repeat, so it is resent if its connection drops. */
  override unary<Q, R>(method: MethodDefinition<Q, R>, request: Q, timeoutMs: number): Promise<R> {
    const leftMs = this.#countdown(timeoutMs);
    return this.#resending(leftMs, () =>
      this.#watched(method, (counted) => super.unary(counted, request, leftMs())),
    );
  }

  /** A mutation cannot be repeated, so a probe first proves that a used connection works. */
  override async mutate<Q, R>(
    method: MethodDefinition<Q, R>,
    request: Q,
    timeoutMs: number,
  ): Promise<R> {
    const leftMs = this.#countdown(timeoutMs);
    if ((this.socket()?.bytesRead ?? 0) > 0) {
      const reply = await this.unary(PROBE, undefined, timeoutMs).catch(expected);
      if (isNoResponse(reply) || leftMs() <= 0) throw this.#unsent(reply);
      if (this.#closing.signal.aborted) throw clientClosed();
    }
    // A mutation that may have been executed fails with KV_ANSWER_LOST, and is not resent.
    return await this.#resending(leftMs, () =>
      this.#watched(method, (counted) => super.mutate(counted, request, leftMs())),
    );
  }

  /** Streams ticks. If the stream drops it polls instead, which also returns the missed events. */
  async *watch(intervalMs: number, signal: AbortSignal): AsyncGenerator<WatchTick> {
    let position: TickPosition | undefined;
    let dropped: unknown;
    this.#waiting += 1;
    this.staleWatch.start();
    try {
      for await (const tick of watchTicks(this, intervalMs, signal)) {
        if (position === undefined) this.#waiting -= 1;
        const afterEvent = tick.events.at(-1)?.sequence;
        if (afterEvent !== undefined) position = { afterEvent };
        position ??= { afterEvent: 0, afterMs: tick.status.atMs };
        yield tick;
      }
      return;
    } catch (error) {
      if (!this.#isRecoverable(error)) throw error;
      dropped = error;
    } finally {
      if (position === undefined) this.#waiting -= 1;
    }
    const { clock } = this.#parts;
    const { closed } = this;
    for await (const tick of pollTicks(this, { clock, intervalMs, closed, ...position }, signal)) {
      yield tick;
      if (closed.aborted) throw dropped;
    }
  }

  /** Closes the connection for good, once its in-flight calls finish. */
  close(): void {
    this.#closing.abort();
    this.discard();
  }

  async #resending<R>(leftMs: () => number, send: () => Promise<R>): Promise<R> {
    for (let resends = 0; ; resends++) {
      if (this.#parts.signal?.aborted === true) throw clientClosed();
      try {
        return await send();
      } catch (error) {
        if (!this.#isRecoverable(error) || resends === RESENDS || leftMs() <= 0) throw error;
      }
    }
  }

  async #watched<Q, R>(
    method: MethodDefinition<Q, R>,
    call: (method: MethodDefinition<Q, R>) => Promise<R>,
  ): Promise<R> {
    let sentBytes = 0;
    const requestSerialize = (request: Q): Buffer => {
      const bytes = method.requestSerialize(request);
      sentBytes += bytes.length;
      this.#uploadBytes += bytes.length;
      return bytes;
    };
    this.#waiting += 1;
    this.staleWatch.start();
    try {
      return await call({ ...method, requestSerialize });
    } catch (error) {
      throw this.advise(expected(error));
    } finally {
      this.#waiting -= 1;
      this.#uploadBytes -= sentBytes;
    }
  }

  #dialTrial(timeoutMs: number): Trial {
    const { clock, security, signal } = this.#parts;
    const trial = new Connection(this.target, clock, {
      dialMs: timeoutMs,
      receiveBytes: LIMITS.adminReceiveBytes,
      security: () => ({ ...security(), login: undefined }),
      signal,
    });
    const reply = trial.unary(PROBE, undefined, timeoutMs).catch(expected);
    return {
      responds: reply.then((one) => !isNoResponse(one)),
      use: () => {
        this.takeOver(trial);
        this.#parts.onReplaced();
      },
      close: () => trial.discard(),
    };
  }

  #isRecoverable(error: unknown): boolean {
    return error instanceof ConnectionDropped && !this.#closing.signal.aborted;
  }

  #unsent(reply: Buffer | KvError): KvError {
    if (reply instanceof KvError && reply.code === 'KV_UNREACHABLE') return reply;
    const message = `${formatAddress(this.target)}: no response; the command was not sent`;
    return new KvError('KV_UNREACHABLE', message);
  }

  #countdown(timeoutMs: number): () => number {
    const { clock } = this.#parts;
    const deadlineMs = clock.monotonicMs() + timeoutMs;
    return () => deadlineMs - clock.monotonicMs();
  }
}
