import type { Socket } from 'node:net';
import {
  ChannelCredentials,
  Client,
  connectivityState,
  Metadata,
  status as codes,
  type ClientDuplexStream,
  type ClientReadableStream,
  type MethodDefinition,
  type ServiceError,
} from '@grpc/grpc-js';
import { KvError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import type { Clock } from '../env/clock.js';
import { CHANNEL_OPTIONS } from './channel-options.js';
import { connectionError, isConnectionLost, orderError } from './connection-error.js';

/** Where a listener is. */
export interface Target {
  readonly host: string;
  readonly port: number;
}

/** A stream of frames that are encoded and decoded elsewhere. */
export type FrameCall = ClientDuplexStream<Buffer, Buffer>;

const asIs = (bytes: Buffer): Buffer => bytes;

/** As long as a vanished host goes unnoticed on a connection that stands. */
const REDIAL_MS = 15_000;

/** How long a dial, and how large a message may be. */
export interface ConnectionBounds {
  readonly dialMs?: number | undefined;
  /** A socket over which nobody has answered for so long is closed, and the next call dials over a new one. */
  readonly redialMs?: number | undefined;
  readonly receiveBytes?: number | undefined;
}

/** One TCP connection to a listener, dialled by the first call, replaced after `discard`. */
export class Connection {
  readonly target: Target;
  /** A dial that takes longer has failed. */
  readonly dialMs: number;
  readonly #clock: Clock;
  readonly #redialMs: number;
  readonly #receiveBytes: number;
  #client: Client | undefined;
  /** Those that were connected when they were discarded: calls that run over them are served to their end. */
  readonly #discarded = new WeakSet<Client>();
  /** When the dial began that is under way, if one is. */
  #dialledMs = 0;

  constructor(
    target: Target,
    clock: Clock,
    {
      dialMs = LIMITS.dialMs,
      redialMs = REDIAL_MS,
      receiveBytes = LIMITS.grpcReceiveBytes,
    }: ConnectionBounds = {},
  ) {
    this.target = target;
    this.dialMs = dialMs;
    this.#redialMs = redialMs;
    this.#receiveBytes = receiveBytes;
    this.#clock = clock;
  }

  /** Opens a bidirectional stream; whoever opens it listens to its `error` and `status`. */
  stream(path: string): FrameCall {
    return this.#current().makeBidiStreamRequest(path, asIs, asIs, new Metadata(), {});
  }

  /** One unary call. @throws KvError KV_UNREACHABLE, KV_NOT_A_KV_NODE, KV_READ_TIMEOUT at the deadline, or what the server answered */
  unary<Q, R>(method: MethodDefinition<Q, R>, request: Q, timeoutMs: number): Promise<R> {
    return this.#call(method, request, { timeoutMs, isOrder: false });
  }

  /** The same for what changes something. @throws KvError as `unary`; KV_ANSWER_LOST when it may have been carried out */
  order<Q, R>(method: MethodDefinition<Q, R>, request: Q, timeoutMs: number): Promise<R> {
    return this.#call(method, request, { timeoutMs, isOrder: true });
  }

  #call<Q, R>(
    method: MethodDefinition<Q, R>,
    request: Q,
    { timeoutMs, isOrder }: { readonly timeoutMs: number; readonly isOrder: boolean },
  ): Promise<R> {
    const client = this.#current();
    return new Promise((resolve, reject) => {
      const call = client.makeUnaryRequest<Q, R>(
        method.path,
        method.requestSerialize,
        method.responseDeserialize,
        request,
        new Metadata(),
        // Milliseconds on the wall clock, as gRPC wants them.
        { deadline: this.#clock.wallMs() + timeoutMs },
        (error, response) => {
          dial.cancel();
          if (error !== null) reject(this.#failure(client, error, isOrder));
          else if (response === undefined) reject(new KvError('KV_INTERNAL', 'an empty answer'));
          else resolve(response);
        },
      );
      const dial = this.#clock.after(Math.min(this.dialMs, timeoutMs), () => {
        if (!this.#isReached(client)) call.cancel();
      });
    });
  }

  /** A server-streaming call, cancelled when the dial takes too long; `release` stops watching the dial. */
  serverStream<Q, R>(
    method: MethodDefinition<Q, R>,
    request: Q,
  ): { readonly call: ClientReadableStream<R>; readonly release: () => void } {
    const client = this.#current();
    const call = client.makeServerStreamRequest<Q, R>(
      method.path,
      method.requestSerialize,
      method.responseDeserialize,
      request,
      new Metadata(),
      {},
    );
    const dial = this.#clock.after(this.dialMs, () => {
      if (!this.#isReached(client)) call.cancel();
    });
    return {
      call,
      release: () => {
        dial.cancel();
      },
    };
  }

  /** Ends the connection after the calls that run over it; the next call dials a new one. */
  discard(): void {
    const client = this.#client;
    if (client === undefined) return;
    if (isReady(client)) this.#discarded.add(client);
    client.close();
    this.#client = undefined;
  }

  /** Whether a call over it may have come to the server. */
  #isReached(client: Client): boolean {
    return isReady(client) || this.#discarded.has(client);
  }

  #current(): Client {
    this.#endLostDial();
    this.#client ??= new Client(addressOf(this.target), new DialCredentials(), {
      ...CHANNEL_OPTIONS,
      'grpc.max_receive_message_length': this.#receiveBytes,
    });
    return this.#client;
  }

  /** gRPC waits for the answer to a dial without an end, also when the host that accepted it is gone. */
  #endLostDial(): void {
    const nowMs = this.#clock.monotonicMs();
    const isDialling =
      this.#client !== undefined && stateOf(this.#client) === connectivityState.CONNECTING;
    if (isDialling && nowMs - this.#dialledMs < this.#redialMs) return;
    if (isDialling) this.discard();
    this.#dialledMs = nowMs;
  }

  #failure(client: Client, error: ServiceError, isOrder: boolean): KvError {
    const reached = this.#isReached(client);
    // A new connection serves the next call better than one that waits for its own backoff.
    if (isConnectionLost(error) && client === this.#client) this.discard();
    if (isOrder) return orderError(this.target, error, reached);
    if (reached && error.code === codes.DEADLINE_EXCEEDED)
      return new KvError('KV_READ_TIMEOUT', `${addressOf(this.target)}: no answer in time`);
    return connectionError(this.target, error);
  }
}

/** `host:port`, with brackets around an IPv6 address. */
export function addressOf({ host, port }: Target): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

function isReady(client: Client): boolean {
  return stateOf(client) === connectivityState.READY;
}

function stateOf(client: Client): connectivityState {
  try {
    return client.getChannel().getConnectivityState(false);
  } catch {
    // The one thing that it throws for is a channel that was closed.
    return connectivityState.SHUTDOWN;
  }
}

type CreateConnector = ChannelCredentials['_createSecureConnector'];
type Connector = ReturnType<CreateConnector>;

/**
 * Connections without TLS, as `createInsecure` makes them, whose socket is closed with the channel also while nobody has answered
 * over it: gRPC itself would wait for the answer without an end.
 */
export class DialCredentials extends ChannelCredentials {
  readonly #plain = ChannelCredentials.createInsecure();

  override _isSecure(): boolean {
    return false;
  }

  override _equals(other: ChannelCredentials): boolean {
    return other instanceof DialCredentials;
  }

  override _createSecureConnector(...about: Parameters<CreateConnector>): Connector {
    const plain = this.#plain._createSecureConnector(...about);
    let last: Socket | undefined;
    let isClosed = false;
    return {
      waitForReady: () => plain.waitForReady(),
      getCallCredentials: () => plain.getCallCredentials(),
      connect: (socket) => {
        // gRPC closes the socket of a connector that fails.
        if (isClosed) return Promise.reject(new Error('the channel was closed'));
        last = socket;
        return plain.connect(socket);
      },
      destroy: () => {
        isClosed = true;
        // Calls may still be under way over one that was answered: gRPC closes it after them.
        if (last?.bytesRead === 0) last.destroy();
        plain.destroy();
      },
    };
  }
}
