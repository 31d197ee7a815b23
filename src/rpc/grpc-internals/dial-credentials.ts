import { X509Certificate } from 'node:crypto';
import { createConnection, isIP, type Socket, type TcpNetConnectOpts } from 'node:net';
import {
  connect,
  type DetailedPeerCertificate,
  type PeerCertificate,
  type TLSSocket,
} from 'node:tls';
import { ChannelCredentials } from '@grpc/grpc-js';
import { HandshakeError, type TlsProblem } from '../../core/security/handshake-error.js';
import type { Clock } from '../../env/clock.js';
import { onAbort } from '../../stdx/on-abort.js';
import { certificateProblem, protocolProblem, type Handshake } from '../handshake-problem.js';
import { realTime } from '../real-time.js';
import { trustAnchors } from '../trust-anchors.js';

/** The trusted authorities and the caller's own certificate, as PEM text. */
export interface DialTls {
  readonly ca: string;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
  /** Replaces the host check, for peers. Returns what is wrong with a verified certificate. */
  readonly checkServer?:
    | ((certificate: DetailedPeerCertificate) => TlsProblem | undefined)
    | undefined;
  /** For peers: explains why the other end hangs up as soon as it has seen the certificate. */
  readonly explainRejection?: (() => TlsProblem) | undefined;
}

/** How a connection is encrypted, and who makes its calls. */
export interface DialSecurity {
  readonly tls?: DialTls | undefined;
  /** The start of the `user-agent` header. */
  readonly agent?: string | undefined;
  /** Sent only over TLS. */
  readonly login?: { readonly user: string; readonly password: string } | undefined;
}

interface SecureDial {
  readonly tls: DialTls;
  readonly host: string;
  readonly address: string;
  readonly clock: Clock;
}

type CreateConnector = ChannelCredentials['_createSecureConnector'];

/** gRPC's connector for one address. `endDialsWith` makes gRPC call `dial`. */
export type DialConnector = ReturnType<CreateConnector> & {
  readonly dial: (address: TcpNetConnectOpts) => Promise<Socket>;
};

/** How the owner of a connection sees and ends its sockets. */
export interface SocketHooks {
  /** Called with each TCP socket that connects. */
  readonly onSocket?: ((socket: Socket) => void) | undefined;
  /** Ends every socket when it aborts, even with calls in flight. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * Credentials for a plain or TLS 1.3 channel. Unlike gRPC's own, they keep the reason for a failed
 * handshake, and closing the channel also closes a socket that never got a response.
 */
export class DialCredentials extends ChannelCredentials {
  readonly #plain = ChannelCredentials.createInsecure();
  readonly #secure: SecureDial | undefined;
  readonly #hooks: SocketHooks;
  #failure: HandshakeError | undefined;
  #socket: Socket | undefined;

  constructor(secure?: SecureDial, hooks: SocketHooks = {}) {
    super();
    this.#secure = secure;
    this.#hooks = hooks;
  }

  /** Why the latest handshake failed. gRPC passes on only text, and only for the last address. */
  get failure(): HandshakeError | undefined {
    return this.#failure;
  }

  /** The latest socket that connected. */
  get socket(): Socket | undefined {
    return this.#socket;
  }

  override _isSecure(): boolean {
    return this.#secure !== undefined;
  }

  override _equals(other: ChannelCredentials): boolean {
    return other instanceof DialCredentials && other.#secure === this.#secure;
  }

  override _createSecureConnector(...about: Parameters<CreateConnector>): DialConnector {
    const plain = this.#plain._createSecureConnector(...about);
    let last: Socket | undefined;
    let isClosed = false;
    return {
      waitForReady: () => plain.waitForReady(),
      getCallCredentials: () => plain.getCallCredentials(),
      dial: async (address) => {
        const { signal } = this.#hooks;
        if (isClosed || signal?.aborted === true) throw new Error('the channel was closed');
        const socket = (last = createConnection(address));
        // HTTP/2 gets this turn to send its goodbye.
        const end = (): void => void realTime.setImmediate(() => socket.destroy());
        if (signal !== undefined) socket.once('close', onAbort(signal, end));
        return await connected(socket);
      },
      connect: async (socket) => {
        // gRPC closes the socket when a connector fails.
        if (isClosed) throw new Error('the channel was closed');
        this.#socket = last = socket;
        this.#hooks.onSocket?.(socket);
        if (this.#secure === undefined) return await plain.connect(socket);
        const secured = startTls(socket, this.#secure);
        this.#socket = last = secured;
        this.#failure = await verdictOn(secured, this.#secure);
        if (this.#failure === undefined) {
          this.#watchRejection(secured, this.#secure);
          return { socket: secured, secure: true };
        }
        secured.destroy();
        throw this.#failure;
      },
      destroy: () => {
        isClosed = true;
        // A socket that got a response may have calls in flight. gRPC closes it when they finish.
        if (last?.bytesRead === 0) last.destroy();
        plain.destroy();
      },
    };
  }

  /** In TLS 1.3 the dialling side finishes its handshake before the other side has checked it. */
  #watchRejection(socket: TLSSocket, { tls, address }: SecureDial): void {
    const { explainRejection } = tls;
    if (explainRejection === undefined) return;
    const hungUp = (): void => {
      if (socket.bytesRead > 0) return;
      this.#failure = new HandshakeError('REJECTED', at(address, explainRejection()));
    };
    socket.once('end', hungUp).once('error', hungUp);
  }
}

function connected(socket: Socket): Promise<Socket> {
  return new Promise((resolve, reject) => {
    socket.once('connect', () => resolve(socket));
    socket.once('error', reject);
    socket.once('close', () => reject(new Error('the channel was closed')));
  });
}

function startTls(socket: Socket, { tls, host }: SecureDial): TLSSocket {
  const { ca, cert, key, checkServer } = tls;
  return connect({
    socket,
    host,
    // A list, because Node.js trusts the public authorities if `ca` is an empty string.
    ca: [trustAnchors(ca)],
    cert,
    key,
    minVersion: 'TLSv1.3',
    ALPNProtocols: ['h2'],
    // `verdictOn` refuses instead, while it can still read the certificate for its message.
    rejectUnauthorized: false,
    ...(isIP(host) === 0 ? { servername: host } : { checkServerIdentity: checkAddress }),
    ...(checkServer && { checkServerIdentity: () => undefined }),
  });
}

/** Replaces the host check of Node.js, which matches no IPv6 address in 22.23 and 24.17. */
function checkAddress(host: string, { raw }: PeerCertificate): Error | undefined {
  // Given DER, the parser would prefer any PEM text inside it.
  const lines = Buffer.from(raw)
    .toString('base64')
    .replace(/.{1,64}/g, '$&\n');
  const pem = `-----BEGIN CERTIFICATE-----\n${lines}-----END CERTIFICATE-----\n`;
  // A zone, as in fe80::1%eth0, names a local interface and is not part of the address.
  if (new X509Certificate(pem).checkIP(host.replace(/%.*/, '')) !== undefined) return undefined;
  const error = new Error(`the certificate does not cover ${host}`);
  return Object.assign(error, { code: 'ERR_TLS_CERT_ALTNAME_INVALID' });
}

/** Waits for the handshake, and returns undefined if the server is trusted. */
async function verdictOn(
  socket: TLSSocket,
  { tls, host, address, clock }: SecureDial,
): Promise<HandshakeError | undefined> {
  const isPeer = tls.checkServer !== undefined;
  const about = (code: string): Handshake => ({
    code,
    host,
    address,
    isPeer,
    nowMs: clock.wallMs(),
  });
  const failed = await handshakeEnd(socket);
  if (failed !== undefined) return new HandshakeError(failed, protocolProblem(about(failed)));
  const certificate = socket.getPeerCertificate(true);
  const code = socket.authorized ? 'WRONG_SUBJECT' : String(socket.authorizationError);
  const problem = socket.authorized
    ? tls.checkServer?.(certificate)
    : certificateProblem(about(code), certificate);
  return problem === undefined ? undefined : new HandshakeError(code, at(address, problem));
}

function at(address: string, { message, reason, subject }: TlsProblem): TlsProblem {
  return { message: `${address}: ${message}`, reason, subject };
}

/** Resolves with the code of a TLS error, if any. Rejects if the connection itself is lost. */
function handshakeEnd(socket: TLSSocket): Promise<string | undefined> {
  return new Promise((resolve, reject) => {
    const lost = (): void => {
      reject(new Error('Failed to connect: closed during the TLS handshake'));
    };
    socket.once('secureConnect', () => resolve(undefined));
    socket.once('close', lost);
    socket.on('error', ({ code }: NodeJS.ErrnoException) => {
      if (code?.startsWith('ERR_SSL_') === true) resolve(code);
      else lost();
    });
  });
}
