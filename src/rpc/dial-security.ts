import { X509Certificate } from 'node:crypto';
import { isIP, type Socket } from 'node:net';
import {
  connect,
  type DetailedPeerCertificate,
  type PeerCertificate,
  type TLSSocket,
} from 'node:tls';
import { HandshakeError, type TlsProblem } from '../core/security/handshake-error.js';
import type { Clock } from '../env/clock.js';
import { certificateProblem, protocolProblem, type Handshake } from './handshake-problem.js';
import { trustAnchors } from './trust-anchors.js';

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

export interface SecureDial {
  readonly tls: DialTls;
  readonly host: string;
  readonly address: string;
  readonly clock: Clock;
}

export function startTls(socket: Socket, { tls, host }: SecureDial): TLSSocket {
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

/** Replaces the host check of Node.js, which matches no IPv6 address in some releases, such as 26.4. */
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
export async function verdictOn(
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
  return problem === undefined ? undefined : new HandshakeError(code, problemAt(address, problem));
}

export function problemAt(address: string, { message, reason, subject }: TlsProblem): TlsProblem {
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
