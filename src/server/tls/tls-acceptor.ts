import { constants } from 'node:crypto';
import type { Socket } from 'node:net';
import { createServer, type Server } from 'node:tls';
import { hasRoomForConnection } from '../../host/descriptors.js';
import { Backlog, type PauseWatch } from '../../measures/pause-watch.js';
import { trustAnchors } from '../../rpc/trust-anchors.js';
import { inboundOf, remoteOf, type Inbound } from './tls-inbound.js';

/** The trusted authorities, a certificate and its key, as PEM text. */
export interface TlsFiles {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

/** A node's certificates, if it has any. A reload changes the object that `current` returns. */
export interface TlsSource {
  current(): TlsFiles | undefined;
}

export interface AcceptorParts {
  readonly tls: TlsSource | undefined;
  /** The protocol to offer with ALPN, if there is a name for it. */
  readonly protocol: 'h2' | 'http/1.1' | undefined;
  /** Takes a plain socket, or a TLS socket after its handshake. */
  readonly serve: (socket: Socket, inbound: Inbound) => void;
  /** Called when a handshake fails, or a connection begins with the PROXY protocol. */
  readonly failed: (host: string, why: string) => void;
  /** How long the first byte and the handshake may take together. */
  readonly openingMs?: number;
  /** Sets no deadline for the first byte, because connection pools may send nothing for long. */
  readonly allowsIdle?: boolean;
  /** Gets such a connection, as a plain one, once it has sent nothing for `afterMs`. It may end it. */
  readonly idle?: { readonly afterMs: number; readonly review: (inbound: Inbound) => void };
  readonly pauses?: PauseWatch;
}

/** Every TLS connection starts with this record type. No HTTP request does. */
const TLS_HANDSHAKE = 0x16;
const OPENING_MS = 5_000;
/** The length of the accept queue that Node.js asks for. */
const QUEUE_MAX = 512;
/** Versions 1 and 2 of the header that a load balancer can send ahead of its client's bytes. */
const PROXY_HEADER = /^(PROXY (TCP[46]|UNKNOWN)|\r\n\r\n\0\r\nQUIT\n)/;
const NO_PROXY = 'the PROXY protocol is not supported: turn it off in the load balancer';
/** That header comes at once. Without TLS, nothing else is worth waiting for. */
const PROXY_WAIT_MS = 50;

interface Accepted {
  readonly socket: Socket;
  readonly backlog: Backlog | undefined;
  deadline?: NodeJS.Timeout;
  inbound?: Inbound;
}

/** Serves plain and TLS connections on one port, and keeps the list of those that are open. */
export class TlsAcceptor {
  readonly #parts: AcceptorParts;
  readonly #accepted = new Map<string, Accepted>();
  readonly #servers = new WeakMap<TlsFiles, Server>();
  /** The accept queue, and how many connections in a row it has given that may have waited through a pause. */
  #queue: Backlog | undefined;
  #overdue = 0;

  constructor(parts: AcceptorParts) {
    this.#parts = parts;
  }

  /** Takes a new TCP connection. */
  accept(socket: Socket): void {
    const address = remoteOf(socket);
    const backlog = this.#dequeued();
    // A reset is followed by `close`, which does all that is needed.
    socket.on('error', () => undefined);
    // Calls find their identity by remote address. One remote address can connect to two local
    // ones, and the two connections must not be confused.
    if (this.#accepted.has(address) || !hasRoomForConnection()) {
      socket.destroy();
      return;
    }
    const accepted: Accepted = { socket, backlog };
    const { idle } = this.#parts;
    let silence: NodeJS.Timeout | undefined;
    this.#accepted.set(address, accepted);
    socket.once('close', () => {
      clearTimeout(accepted.deadline);
      clearTimeout(silence);
      this.#accepted.delete(address);
    });
    const startDeadline = (): void => {
      accepted.deadline ??= setTimeout(() => socket.destroy(), this.#parts.openingMs ?? OPENING_MS);
    };
    const route = (): void => {
      clearTimeout(silence);
      startDeadline();
      this.#route(socket);
    };
    socket.once('readable', route);
    if (this.#parts.tls?.current() === undefined)
      silence = setTimeout(
        () => this.#serve(socket.removeListener('readable', route)),
        PROXY_WAIT_MS,
      );
    else if (this.#parts.allowsIdle !== true) startDeadline();
    else if (idle !== undefined)
      silence = setTimeout(() => idle.review(inboundOf(socket, '')), idle.afterMs);
  }

  /** Returns the open connection from a remote `host:port`. */
  find(address: string): Inbound | undefined {
    return this.#accepted.get(address)?.inbound;
  }

  connections(): Inbound[] {
    return [...this.#accepted.values()]
      .map(({ inbound }) => inbound)
      .filter((one) => one !== undefined);
  }

  /** Closes all connections, including those in a handshake. */
  close(): void {
    for (const { socket, inbound } of this.#accepted.values()) {
      if (inbound === undefined) socket.destroy();
      else inbound.end();
    }
  }

  /** Node.js accepts one connection in each turn, so the next may have waited as long as this one. */
  #dequeued(): Backlog | undefined {
    const { pauses } = this.#parts;
    if (pauses === undefined) return undefined;
    this.#overdue = (this.#queue?.pausedMs ?? 0) > 0 ? this.#overdue + 1 : 0;
    const sinceMs = this.#overdue <= QUEUE_MAX ? this.#queue?.sinceMs : undefined;
    this.#queue = new Backlog(pauses, sinceMs);
    return new Backlog(pauses, sinceMs);
  }

  #route(socket: Socket): void {
    const first: unknown = socket.read();
    if (!(first instanceof Buffer)) {
      socket.destroy();
      return;
    }
    const files = this.#parts.tls?.current();
    if (PROXY_HEADER.test(first.toString('latin1', 0, 16))) {
      this.#refuseProxy(socket, files === undefined);
      return;
    }
    socket.unshift(first);
    if (files === undefined || first[0] !== TLS_HANDSHAKE) this.#serve(socket);
    else this.#serverFor(files).emit('connection', socket);
  }

  /** Also tells a Redis or HTTP client, unless it may be waiting for a TLS handshake. */
  #refuseProxy(socket: Socket, isPlain: boolean): void {
    const { protocol, failed } = this.#parts;
    failed(socket.remoteAddress ?? '?', NO_PROXY);
    const head = protocol === undefined ? '-ERR ' : 'HTTP/1.0 400 Bad Request\r\n\r\n';
    socket.resume().end(isPlain && protocol !== 'h2' ? `${head}${NO_PROXY}\r\n` : '');
  }

  #serve(socket: Socket, ca = ''): void {
    const accepted = this.#accepted.get(remoteOf(socket));
    if (accepted === undefined || socket.destroyed) {
      socket.destroy();
      return;
    }
    clearTimeout(accepted.deadline);
    accepted.inbound = inboundOf(socket, ca);
    accepted.inbound.backlog = accepted.backlog;
    accepted.backlog?.expect();
    this.#parts.serve(socket, accepted.inbound);
  }

  /**
   * Returns a server that only performs handshakes. Each set of files gets a new one, because
   * `setSecureContext` would reset the minimum version.
   */
  #serverFor(files: TlsFiles): Server {
    const known = this.#servers.get(files);
    if (known !== undefined) return known;
    const server = createServer({
      ca: trustAnchors(files.ca),
      cert: files.cert,
      key: files.key,
      minVersion: 'TLSv1.3',
      ALPNProtocols: this.#parts.protocol && [this.#parts.protocol],
      // Each port decides what a bad certificate means, so that clients can get a coded error.
      requestCert: true,
      rejectUnauthorized: false,
      // A resumed session would skip verification, even if its certificate has since expired.
      secureOptions: constants.SSL_OP_NO_TICKET,
    });
    server.on('secureConnection', (socket) => {
      socket.on('error', () => socket.destroy());
      this.#serve(socket, files.ca);
    });
    server.on('tlsClientError', (error: Error & { reason?: string }, socket) => {
      // Without a reason from OpenSSL, the other end simply hung up.
      if (error.reason !== undefined)
        this.#parts.failed(socket.remoteAddress ?? '?', `no TLS 1.3 handshake: ${error.reason}`);
      socket.destroy();
    });
    this.#servers.set(files, server);
    return server;
  }
}
