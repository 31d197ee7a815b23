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

/** A listener's address. */
export interface Target {
  readonly host: string;
  readonly port: number;
}

/** A stream of frames that are encoded and decoded elsewhere. */
export type FrameCall = ClientDuplexStream<Buffer, Buffer>;

const asIs = (bytes: Buffer): Buffer => bytes;

/** Matches the time that keepalive takes to detect a dead host on an established connection. */
const REDIAL_MS = 15_000;

/** Dial timeouts and the message size limit. */
export interface ConnectionBounds {
  readonly dialMs?: number | undefined;
  /** A socket that gets no response for this long is closed, and the next call dials a new one. */
  readonly redialMs?: number | undefined;
  readonly receiveBytes?: number | undefined;
}

/** One TCP connection to a listener, dialled by the first call, replaced after `discard`. */
export class Connection {
  readonly target: Target;
  /** Dial timeout. */
  readonly dialMs: number;
  readonly #clock: Clock;
  readonly #redialMs: number;
  readonly #receiveBytes: number;
  #client: Client | undefined;
  /** Clients that were connected when discarded. Their in-flight calls run to completion. */
  readonly #discarded = new WeakSet<Client>();
  /** Start time of the current dial, if any. */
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

  /** Opens a bidirectional stream. The caller must listen for `error` and `status`. */
  stream(path: string): FrameCall {
    return this.#current().makeBidiStreamRequest(path, asIs, asIs, new Metadata(), {});
  }

  /**
   * Makes a unary call.
   * @throws KvError KV_UNREACHABLE, KV_NOT_A_KV_NODE, KV_READ_TIMEOUT at the deadline, or the
   * server's error
   */
  unary<Q, R>(method: MethodDefinition<Q, R>, request: Q, timeoutMs: number): Promise<R> {
    return this.#call(method, request, { timeoutMs, isOrder: false });
  }

  /**
   * Makes a mutating unary call.
   * @throws KvError as for `unary`; KV_ANSWER_LOST if it may have been executed
   */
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
        // gRPC expects a wall-clock deadline in ms.
        { deadline: this.#clock.wallMs() + timeoutMs },
        (error, response) => {
          dial.cancel();
          if (error !== null) reject(this.#failure(client, error, isOrder));
          else if (response === undefined) reject(new KvError('KV_INTERNAL', 'empty response'));
          else resolve(response);
        },
      );
      const dial = this.#clock.after(Math.min(this.dialMs, timeoutMs), () => {
        if (!this.#isReached(client)) call.cancel();
      });
    });
  }

  /**
   * Opens a server stream that is cancelled if the dial times out. `release` cancels that timer.
   */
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

  /** Closes the connection once its in-flight calls finish. The next call dials a new one. */
  discard(): void {
    const client = this.#client;
    if (client === undefined) return;
    if (isReady(client)) this.#discarded.add(client);
    client.close();
    this.#client = undefined;
  }

  /** Whether a call on this client may have reached the server. */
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

  /**
   * Abandons a stuck dial. gRPC would wait forever, even if the host that accepted the socket is
   * gone.
   */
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
    // Discard the connection, so that the next call does not wait for gRPC's reconnect backoff.
    if (isConnectionLost(error) && client === this.#client) this.discard();
    if (isOrder) return orderError(this.target, error, reached);
    if (reached && error.code === codes.DEADLINE_EXCEEDED)
      return new KvError(
        'KV_READ_TIMEOUT',
        `${addressOf(this.target)}: timed out waiting for a response`,
      );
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
    // It throws only if the channel is closed.
    return connectivityState.SHUTDOWN;
  }
}

type CreateConnector = ChannelCredentials['_createSecureConnector'];
type Connector = ReturnType<CreateConnector>;

/**
 * Plaintext credentials like `createInsecure`, except that closing the channel also closes a socket
 * that never got a response. gRPC would otherwise wait on that socket forever.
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
        // gRPC closes the socket when a connector fails.
        if (isClosed) return Promise.reject(new Error('the channel was closed'));
        last = socket;
        return plain.connect(socket);
      },
      destroy: () => {
        isClosed = true;
        // A socket that got a response may have calls in flight. gRPC closes it when they finish.
        if (last?.bytesRead === 0) last.destroy();
        plain.destroy();
      },
    };
  }
}
