import type { Http2Server, ServerHttp2Session, ServerHttp2Stream } from 'node:http2';
import { createServer, type Server as NetServer, type Socket } from 'node:net';
import { Server, ServerCredentials } from '@grpc/grpc-js';
import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { Logger } from '../../env/log.js';
import type { Counter, Metrics } from '../../env/metrics.js';
import { COMMON_OPTIONS } from '../../rpc/channel-options.js';
import { http2ServersOf, setHttp2Options } from '../../rpc/grpc-internals/http2-objects.js';
import { pingRarelyWhileIdle, shareKeepaliveTimers } from '../../rpc/grpc-internals/idle-pings.js';
import { bindHost, type HostPort } from '../../host/host-port.js';
import type { PauseWatch } from '../../measures/pause-watch.js';
import type { ThreadSampler } from '../../measures/thread-sampler.js';
import { formatAddress } from '../../stdx/address.js';
import { TlsAcceptor, type TlsSource } from '../tls/tls-acceptor.js';
import type { Inbound } from '../tls/tls-inbound.js';
import { capTimeout } from './call-deadline.js';

/** A listener's log, metrics, sampler and certificates. */
export interface ListenerEnv {
  readonly log: Logger;
  readonly metrics: Metrics;
  readonly sampler: ThreadSampler;
  readonly tls?: TlsSource | undefined;
  /** Returns false to close a new connection before any of its bytes are parsed. */
  readonly admits?: ((inbound: Inbound) => boolean) | undefined;
  readonly handshakeFailed?: ((host: string, why: string) => void) | undefined;
}

/** Maximum message size and flow-control window. The window defaults to the Node.js value. */
export interface ListenerBounds {
  readonly receiveBytes?: number | undefined;
  readonly windowBytes?: number | undefined;
}

/** A call that can identify its connection. */
export interface ServerCall {
  getPeer(): string;
}

/**
 * A client resets each call that expires or that it cancels. All calls of a connection may do so once
 * a second, and four times in a row. Beyond that it is a flood, and HTTP/2 closes the connection.
 */
const RESETS = {
  streamResetRate: LIMITS.connectionCalls,
  streamResetBurst: 4 * LIMITS.connectionCalls,
  // Node.js frees the place of a reset call a moment late, and rejects the calls that come first.
  maxSessionRejectedStreams: 4 * LIMITS.connectionCalls,
};

const CONNECTION_KINDS = [
  { tls: false, auth: 'none' },
  { tls: true, auth: 'none' },
  { tls: true, auth: 'certificate' },
  { tls: true, auth: 'password' },
] as const;

/**
 * A gRPC server that manages its own socket. This lets it report a port conflict as a coded error,
 * and drop and count connections that do not speak gRPC. Add services to `server` before calling
 * `listen`.
 */
export class GrpcListener {
  readonly server: Server;
  readonly pauses: PauseWatch;
  readonly #sampler: ThreadSampler;
  readonly #log: Logger;
  /** Counts connections closed because of an invalid frame. */
  readonly badFrames: Counter;
  readonly #acceptor: TlsAcceptor;
  readonly #injector: ReturnType<Server['createConnectionInjector']>;
  #listening: NetServer | undefined;
  #releaseSampler: (() => void) | undefined;

  /** `name` labels metrics and log lines: `peer`, `client`. */
  constructor(
    name: string,
    env: ListenerEnv,
    { receiveBytes = LIMITS.grpcReceiveBytes, windowBytes }: ListenerBounds = {},
  ) {
    this.#sampler = env.sampler;
    this.pauses = env.sampler.pauses;
    this.server = new Server({
      ...COMMON_OPTIONS,
      'grpc.max_receive_message_length': receiveBytes,
      'grpc.max_concurrent_streams': LIMITS.connectionCalls,
    });
    setHttp2Options(this.server, RESETS);
    this.#injector = this.server.createConnectionInjector(ServerCredentials.createInsecure());
    if (windowBytes !== undefined) this.#widenWindow(windowBytes);
    this.onSession(paceKeepalive);
    for (const http2 of http2ServersOf(this.server)) screenStreams(http2);
    shareKeepaliveTimers(this.server, this.pauses.clock);
    this.#log = env.log.child(`grpc-${name}`);
    this.badFrames = env.metrics.counter({
      name: 'kv_transport_bad_frames_total',
      help: 'Connections closed because of an invalid frame.',
      labels: { listener: name },
    });
    this.#acceptor = new TlsAcceptor({
      tls: env.tls,
      protocol: 'h2',
      pauses: this.pauses,
      serve: (socket, inbound) => {
        if (env.admits?.(inbound) === false) inbound.end();
        else this.#serve(socket, inbound.address);
      },
      failed: (host, why) => env.handshakeFailed?.(host, why),
    });
    for (const { tls, auth } of CONNECTION_KINDS)
      env.metrics.gaugeFrom(
        {
          name: 'kv_transport_connections',
          help: 'Open inbound connections.',
          labels: { listener: name, tls: String(tls), auth },
        },
        () => this.connections().filter((one) => one.tls === tls && one.auth === auth).length,
      );
  }

  /** Returns the connection that carries a call, or undefined if it has closed. */
  connectionOf(call: ServerCall): Inbound | undefined {
    return this.#acceptor.find(call.getPeer());
  }

  /** Returns the longest pause through which a call that arrives now may have waited, or 0. */
  pausedMsOf(call: ServerCall): number {
    return this.connectionOf(call)?.backlog?.pausedMs ?? 0;
  }

  /** Calls `listener` with the HTTP/2 session of each new connection. */
  onSession(listener: (session: ServerHttp2Session) => void): void {
    for (const http2 of http2ServersOf(this.server)) http2.on('session', listener);
  }

  /** Returns the open connections. */
  connections(): Inbound[] {
    return this.#acceptor.connections();
  }

  /** Resolves to the bound port. @throws KvError KV_ADDRESS_IN_USE, KV_CONFIG_INVALID */
  listen(address: HostPort): Promise<number> {
    const listening = createServer({ noDelay: true, keepAlive: true }, (socket) => {
      this.#acceptor.accept(socket);
    });
    this.#listening = listening;
    return listenOn(listening, address).then((port) => {
      this.#releaseSampler ??= this.#sampler.hold();
      return port;
    });
  }

  /** Counts an invalid frame and closes the call's connection, including its other calls. */
  disconnect(call: ServerCall, why: string): void {
    const peer = call.getPeer();
    this.#countBadFrame(peer, why);
    this.#acceptor.find(peer)?.end();
  }

  /** Stops accepting new connections. */
  stopAccepting(): void {
    this.#listening?.close();
  }

  /** Closes all connections. */
  close(): void {
    this.stopAccepting();
    this.#releaseSampler?.();
    this.server.forceShutdown();
    this.#acceptor.close();
  }

  /** The Node.js default of 64 KiB cannot fill a fast link, and gRPC widens only a client's windows. */
  #widenWindow(initialWindowSize: number): void {
    for (const http2 of http2ServersOf(this.server)) http2.updateSettings({ initialWindowSize });
    this.onSession((session) => session.setLocalWindowSize(initialWindowSize));
  }

  #serve(socket: Socket, peer: string): void {
    socket.on('error', (error: NodeJS.ErrnoException) => {
      // HTTP/2 parse errors, such as a wrong preface or a malformed frame, arrive here. Other
      // errors are harmless resets.
      if (error.code?.startsWith('ERR_HTTP2') === true) this.#countBadFrame(peer, error.message);
    });
    this.#injector.injectConnection(socket);
  }

  #countBadFrame(peer: string, why: string): void {
    this.badFrames.inc();
    this.#log.warn('closed a connection that sent an invalid frame', { peer, why });
  }
}

/** Keeps from gRPC the streams that have ended already: its refusal of one would crash the process. */
function screenStreams(http2: Http2Server): void {
  const handlers = http2.listeners('stream');
  http2.removeAllListeners('stream').on('stream', (stream, headers, ...rest) => {
    capTimeout(headers);
    if (stream.closed || stream.destroyed) stream.on('error', () => undefined);
    else for (const handle of handlers) handle(stream, headers, ...rest);
  });
}

/** The streams that stay open while their caller is idle. */
const STANDING = /\.(Kv\/Session|Peer\/Data|Peer\/Control|Peer\/Repairs|Health\/Watch)$/;

/** A connection is busy during its handshake or a call, and while its replies are stuck. */
function paceKeepalive(session: ServerHttp2Session): void {
  const standing = new Set<ServerHttp2Stream>();
  let calls = 0;
  session.on('stream', (stream, headers) => {
    if (STANDING.test(headers[':path'] ?? '')) standing.add(stream);
    else calls += 1;
    stream.once('close', () => standing.delete(stream) || (calls -= 1));
  });
  const isStuck = (): boolean => [...standing].some((stream) => stream.writableLength > 0);
  pingRarelyWhileIdle(
    session,
    'listener',
    () => session.pendingSettingsAck || calls > 0 || isStuck(),
  );
}

/** Resolves to the bound port. @throws KvError KV_ADDRESS_IN_USE, KV_CONFIG_INVALID */
export function listenOn(listening: NetServer, address: HostPort): Promise<number> {
  return new Promise((resolve, reject) => {
    listening.once('error', (error: NodeJS.ErrnoException) => {
      reject(listenError(address, error));
    });
    listening.listen(address.port, bindHost(address.host), () => {
      const bound = listening.address();
      if (bound === null || typeof bound === 'string')
        reject(new KvError('KV_INTERNAL', 'the TCP server has no port'));
      else resolve(bound.port);
    });
  });
}

function listenError({ host, port }: HostPort, error: NodeJS.ErrnoException): KvError {
  const cause = error;
  const subject = formatAddress({ host, port });
  if (error.code === 'EADDRINUSE')
    return new KvError('KV_ADDRESS_IN_USE', `${subject} is already in use`, { cause, subject });
  return new KvError('KV_CONFIG_INVALID', `cannot listen on ${subject}: ${error.message}`, {
    cause,
  });
}
