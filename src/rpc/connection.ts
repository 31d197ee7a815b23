import type { EventEmitter } from 'node:events';
import { isIP, type Socket } from 'node:net';
import {
  Client,
  connectivityState,
  Metadata,
  status as codes,
  type ClientDuplexStream,
  type ClientReadableStream,
  type MethodDefinition,
  type StatusObject,
} from '@grpc/grpc-js';
import { KvError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import { METADATA_FORMAT } from '../core/metadata/cluster-metadata.js';
import { NoResponse } from '../core/no-response.js';
import type { Clock, Timer } from '../env/clock.js';
import { formatAddress, type Address } from '../stdx/address.js';
import { setClaim, type RoutedMethod } from './caller-header.js';
import { CHANNEL_OPTIONS, CLUSTER_HEADER } from './channel-options.js';
import {
  answerLost,
  ConnectionDropped,
  connectionError,
  hasServerError,
  isConnectionLost,
  isCutOff,
} from './connection-error.js';
import type { DialSecurity } from './dial-security.js';
import {
  DialCredentials,
  endDialsWith,
  type SocketHooks,
} from './grpc-internals/dial-credentials.js';
import { http2StreamOf, transportOf, wasSent } from './grpc-internals/http2-objects.js';
import { pingRarelyWhileIdle, shareKeepaliveTimers } from './grpc-internals/idle-pings.js';
import type { ResponseParts } from './response-parts.js';

/** A listener's address. */
export type Target = Address;

/** A stream of frames that are encoded and decoded elsewhere. */
export type FrameCall = ClientDuplexStream<Buffer, Buffer>;

type UnaryMethod<Q, R> = RoutedMethod<Q, R> & { readonly parts?: ResponseParts };

const asIs = (bytes: Buffer): Buffer => bytes;

/** Matches the time that keepalive takes to detect a dead host on an established connection. */
const REDIAL_MS = 15_000;
/** The `grpc-timeout` header has at most eight digits. */
const HEADER_MAX_MS = 99_999_999;

/** Dial timeouts, the message size limit and credentials. */
export interface ConnectionBounds extends SocketHooks {
  readonly dialMs?: number | undefined;
  /** A socket that gets no response for this long is closed, and the next call dials a new one. */
  readonly redialMs?: number | undefined;
  readonly receiveBytes?: number | undefined;
  /** Asked for each new channel, so that it uses the current certificates. */
  readonly security?: (() => DialSecurity | undefined) | undefined;
}

/** One TCP connection to a listener, dialled by the first call, replaced after `discard`. */
export class Connection {
  readonly target: Target;
  /** Dial timeout. */
  readonly dialMs: number;
  /** Returns the cluster that calls are meant for, once it is known. Any other refuses them. */
  expectedCluster: (() => string | undefined) | undefined;
  readonly #clock: Clock;
  readonly #isDialLimitChosen: boolean;
  readonly #redialMs: number;
  readonly #receiveBytes: number;
  readonly #security: ConnectionBounds['security'];
  readonly #hooks: SocketHooks;
  #client: Client | undefined;
  #credentials = new DialCredentials();
  /** The `authorization` header of the current client. */
  #login: string | undefined;
  /** The credentials that each call was dialled with. */
  readonly #dialledWith = new WeakMap<object, DialCredentials>();
  /** Start time of the current dial, if any. */
  #dialledMs = 0;
  /** Unary calls and server streams in progress. */
  #calls = 0;
  #wantsPing = false;

  constructor(
    target: Target,
    clock: Clock,
    {
      dialMs,
      redialMs = REDIAL_MS,
      receiveBytes = LIMITS.grpcReceiveBytes,
      security,
      ...hooks
    }: ConnectionBounds = {},
  ) {
    this.target = target;
    this.dialMs = dialMs ?? LIMITS.dialMs;
    this.#isDialLimitChosen = dialMs !== undefined;
    this.#redialMs = redialMs;
    this.#receiveBytes = receiveBytes;
    this.#clock = clock;
    this.#security = security;
    this.#hooks = hooks;
  }

  /** Opens a bidirectional stream. The caller must listen for `error` and `status`. */
  stream(path: string): FrameCall {
    const call = this.#current().makeBidiStreamRequest(path, asIs, asIs, this.#headers(), {});
    this.#dialledWith.set(call, this.#credentials);
    this.pingSoon();
    call.once('metadata', () => {
      const session = http2StreamOf(call)?.session;
      if (session !== undefined) pingRarelyWhileIdle(session, 'dialler', this.#takePing);
      shareKeepaliveTimers(transportOf(call), this.#clock);
    });
    return call;
  }

  /** Makes keepalive check the connection at its next turn. Call it for each request on a stream. */
  pingSoon(): void {
    this.#wantsPing = true;
  }

  /** Withdraws `pingSoon`. Call it when every request has its reply, which proves as much as a ping. */
  skipPing(): void {
    this.#wantsPing = false;
  }

  readonly #takePing = (): boolean => {
    const isWanted = this.#wantsPing || this.#calls > 0;
    this.#wantsPing = false;
    return isWanted;
  };

  #track(call: EventEmitter): void {
    this.#dialledWith.set(call, this.#credentials);
    this.pingSoon();
    this.#calls += 1;
    call.once('status', () => (this.#calls -= 1));
  }

  /** Whether the server has been reached with a password, which it may take seconds to check. */
  hasSentPassword(): boolean {
    return this.#login !== undefined && stateOf(this.#client) === connectivityState.READY;
  }

  /** Converts the status that ended one of this connection's streams to a coded error. */
  errorOf(call: object, status: StatusObject): KvError {
    const credentials = this.#dialledWith.get(call);
    if (credentials?.failure !== undefined && isConnectionLost(status) && !wasSent(call))
      return credentials.failure;
    const failure = connectionError(this.target, status);
    if (failure.code !== 'KV_UNREACHABLE' || hasServerError(status)) return failure;
    const socket = credentials?.socket;
    if (socket?.destroyed === true || (socket !== undefined && isCutOff(status)))
      return new ConnectionDropped(failure);
    const isGivenUp = status.code === codes.CANCELLED || status.code === codes.DEADLINE_EXCEEDED;
    return isGivenUp ? this.dialTimeout('no response') : failure;
  }

  /** The error for a dial that timed out. A caller that chose the timeout wants to wait no longer. */
  dialTimeout(why: string): KvError {
    const message = `${formatAddress(this.target)}: ${why}`;
    return this.#isDialLimitChosen
      ? new KvError('KV_UNREACHABLE', message, { reason: 'no-response' })
      : new NoResponse(message);
  }

  /** The socket that new calls use, if one has connected. */
  socket(): Socket | undefined {
    return this.#client === undefined ? undefined : this.#credentials.socket;
  }

  /**
   * Makes a unary call.
   * @throws KvError KV_UNREACHABLE, KV_NOT_A_KV_NODE, KV_READ_TIMEOUT at the deadline, or the
   * server's error
   */
  unary<Q, R>(method: UnaryMethod<Q, R>, request: Q, timeoutMs: number): Promise<R> {
    return this.#call(method, request, { timeoutMs, isMutation: false });
  }

  /**
   * Makes a mutating unary call.
   * @throws KvError as for `unary`; KV_ANSWER_LOST if it may have been executed
   */
  mutate<Q, R>(method: MethodDefinition<Q, R>, request: Q, timeoutMs: number): Promise<R> {
    return this.#call(method, request, { timeoutMs, isMutation: true });
  }

  #call<Q, R>(
    method: UnaryMethod<Q, R>,
    request: Q,
    { timeoutMs, isMutation }: { readonly timeoutMs: number; readonly isMutation: boolean },
  ): Promise<R> {
    const client = this.#current();
    // gRPC's own deadline would ignore the clock, and expire before a buffered reply is read.
    const headers = this.#headers();
    if (method.caller !== undefined) setClaim(headers, method.caller);
    if (timeoutMs <= HEADER_MAX_MS)
      headers.set('grpc-timeout', `${Math.max(1, Math.ceil(timeoutMs))}m`);
    return new Promise((resolve, reject) => {
      let isLate = false;
      const fail = (status: StatusObject): void => reject(this.#failure(call, status, isMutation));
      const call = client.makeUnaryRequest<Q, R>(
        method.path,
        method.requestSerialize,
        method.responseDeserialize,
        request,
        headers,
        {},
        (error, response) => {
          dial.cancel();
          deadline.cancel();
          if (isLate) return;
          if (error !== null) fail(error);
          else if (response === undefined) reject(new KvError('KV_INTERNAL', 'empty response'));
          else resolve(response);
        },
      );
      this.#track(call);
      method.parts?.watch(call);
      const dial = this.#limitDial(call);
      const deadline = this.#clock.after(Math.max(0, timeoutMs), () => {
        isLate = true;
        call.cancel();
        // gRPC reports the cancellation on the next tick, which never comes if a test fakes it.
        const details = 'Cancelled on client';
        fail({ code: codes.DEADLINE_EXCEEDED, details, metadata: new Metadata() });
      });
    });
  }

  /** Opens a server stream, which the timer `dial` cancels unless it has reached the server. */
  serverStream<Q, R>(
    method: MethodDefinition<Q, R>,
    request: Q,
  ): { readonly call: ClientReadableStream<R>; readonly dial: Timer } {
    const call = this.#current().makeServerStreamRequest<Q, R>(
      method.path,
      method.requestSerialize,
      method.responseDeserialize,
      request,
      this.#headers(),
      {},
    );
    this.#track(call);
    return { call, dial: this.#limitDial(call) };
  }

  #limitDial(call: { cancel(): void }): Timer {
    return this.#clock.after(this.dialMs, () => {
      if (!wasSent(call)) call.cancel();
    });
  }

  /** Closes the connection once its in-flight calls finish. The next call dials a new one. */
  discard(): void {
    this.#client?.close();
    this.#client = undefined;
  }

  /** Continues on the socket of another connection with the same target and bounds. */
  protected takeOver(other: Connection): void {
    this.discard();
    this.#client = other.#client;
    this.#credentials = other.#credentials;
    other.#client = undefined;
  }

  /** Discards the connection of a failed call, unless another call has already replaced it. */
  discardAfter(call: object): void {
    if (this.#dialledWith.get(call) === this.#credentials) this.discard();
  }

  #current(): Client {
    this.#endLostDial();
    if (this.#client !== undefined) return this.#client;
    const { tls, login, agent = '' } = this.#security?.() ?? {};
    const address = formatAddress(this.target);
    this.#credentials = new DialCredentials(
      tls && { tls, address, host: this.target.host, clock: this.#clock },
      this.#hooks,
    );
    this.#login =
      tls && login && `Basic ${Buffer.from(`${login.user}:${login.password}`).toString('base64')}`;
    this.#client = new Client(channelTarget(this.target), this.#credentials, {
      ...CHANNEL_OPTIONS,
      // The format lets a later release tell how old this one is.
      'grpc.primary_user_agent': `${agent} kv-format/${METADATA_FORMAT}`.trim(),
      'grpc.max_receive_message_length': this.#receiveBytes,
    });
    endDialsWith(this.#client);
    return this.#client;
  }

  #headers(): Metadata {
    const headers = new Metadata();
    if (this.#login !== undefined) headers.set('authorization', this.#login);
    const clusterId = this.expectedCluster?.();
    if (clusterId !== undefined) headers.set(CLUSTER_HEADER, clusterId);
    return headers;
  }

  /**
   * Abandons a stuck dial. gRPC would wait forever, even if the host that accepted the socket is
   * gone.
   */
  #endLostDial(): void {
    const nowMs = this.#clock.monotonicMs();
    const isDialling = stateOf(this.#client) === connectivityState.CONNECTING;
    if (isDialling && nowMs - this.#dialledMs < this.#redialMs) return;
    if (isDialling) this.discard();
    this.#dialledMs = nowMs;
  }

  /** Only a call that was sent and got no response differs from a failed stream. */
  #failure(call: object, status: StatusObject, isMutation: boolean): KvError {
    // Discard the connection, so that the next call does not wait for gRPC's reconnect backoff.
    if (isConnectionLost(status)) this.discardAfter(call);
    const error = this.errorOf(call, status);
    if (error.code !== 'KV_UNREACHABLE' || hasServerError(status) || !wasSent(call)) return error;
    if (isMutation) return answerLost(this.target, status);
    if (status.code !== codes.DEADLINE_EXCEEDED) return error;
    const message = `${formatAddress(this.target)}: timed out waiting for a response`;
    return new KvError('KV_READ_TIMEOUT', message);
  }
}

/** gRPC's DNS resolver waits for a global timer even for an IP address, and tests may fake that. */
function channelTarget(target: Target): string {
  const family = isIP(target.host);
  return `${family === 0 ? '' : `ipv${family}:`}${formatAddress(target)}`;
}

function stateOf(client: Client | undefined): connectivityState {
  try {
    return client?.getChannel().getConnectivityState(false) ?? connectivityState.SHUTDOWN;
  } catch {
    // It throws only if the channel is closed.
    return connectivityState.SHUTDOWN;
  }
}
