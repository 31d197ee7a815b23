import { constants } from 'node:crypto';
import type { Socket } from 'node:net';
import { createServer, type Server } from 'node:tls';
import { hasRoomForConnection } from '../../host/descriptors.js';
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
  /** Called with OpenSSL's reason when a handshake fails. */
  readonly failed: (host: string, why: string) => void;
  /** How long the first byte and the handshake may take together. */
  readonly openingMs?: number;
  /** Sets no deadline for the first byte, because connection pools may send nothing for long. */
  readonly allowsIdle?: boolean;
}

/** Every TLS connection starts with this record type. No HTTP request does. */
const TLS_HANDSHAKE = 0x16;
const OPENING_MS = 5_000;

interface Accepted {
  readonly socket: Socket;
  deadline?: NodeJS.Timeout;
  inbound?: Inbound;
}

/** Serves plain and TLS connections on one port, and keeps the list of those that are open. */
export class TlsAcceptor {
  readonly #parts: AcceptorParts;
  readonly #accepted = new Map<string, Accepted>();
  readonly #servers = new WeakMap<TlsFiles, Server>();

  constructor(parts: AcceptorParts) {
    this.#parts = parts;
  }

  /** Takes a new TCP connection. */
  accept(socket: Socket): void {
    const address = remoteOf(socket);
    // A reset is followed by `close`, which does all that is needed.
    socket.on('error', () => undefined);
    // Calls find their identity by remote address. One remote address can connect to two local
    // ones, and the two connections must not be confused.
    if (this.#accepted.has(address) || !hasRoomForConnection()) {
      socket.destroy();
      return;
    }
    const accepted: Accepted = { socket };
    this.#accepted.set(address, accepted);
    socket.once('close', () => {
      clearTimeout(accepted.deadline);
      this.#accepted.delete(address);
    });
    if (this.#parts.tls?.current() === undefined) {
      this.#serve(socket);
      return;
    }
    const startDeadline = (): void => {
      accepted.deadline ??= setTimeout(() => socket.destroy(), this.#parts.openingMs ?? OPENING_MS);
    };
    if (this.#parts.allowsIdle !== true) startDeadline();
    socket.once('readable', () => {
      startDeadline();
      this.#route(socket);
    });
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

  #route(socket: Socket): void {
    const first: unknown = socket.read();
    if (!(first instanceof Buffer)) {
      socket.destroy();
      return;
    }
    socket.unshift(first);
    const files = this.#parts.tls?.current();
    if (files === undefined || first[0] !== TLS_HANDSHAKE) this.#serve(socket);
    else this.#serverFor(files).emit('connection', socket);
  }

  #serve(socket: Socket, ca = ''): void {
    const accepted = this.#accepted.get(remoteOf(socket));
    if (accepted === undefined || socket.destroyed) {
      socket.destroy();
      return;
    }
    clearTimeout(accepted.deadline);
    accepted.inbound = inboundOf(socket, ca);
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
      if (error.reason !== undefined) this.#parts.failed(socket.remoteAddress ?? '?', error.reason);
      socket.destroy();
    });
    this.#servers.set(files, server);
    return server;
  }
}
