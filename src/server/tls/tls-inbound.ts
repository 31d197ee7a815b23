import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { authorityOf } from '../../host/security/certificate-chain.js';
import type { Backlog } from '../../measures/pause-watch.js';
import {
  certificateError,
  holderOf,
  type CertificateError,
  type VerifiedCertificate,
} from './certificate.js';
import { unmapped } from '../../stdx/address.js';

/** An accepted connection. There is one such object for the life of a socket. */
export interface Inbound {
  /** The remote `host:port`. */
  readonly address: string;
  readonly host: string;
  readonly tls: boolean;
  /** Present only if verified. Its cluster and its revocation have not been checked. */
  readonly certificate?: VerifiedCertificate | undefined;
  /** Present if the other end sent a certificate that failed verification. */
  readonly certificateError?: CertificateError | undefined;
  /** Says how long its input may have waited, if the listener watches for pauses. */
  backlog?: Backlog | undefined;
  /** How the other end proved who it is. A password login changes it. */
  auth: 'none' | 'certificate' | 'password';
  /** Closes the connection, with all its calls. */
  end(): void;
}

/** The remote `host:port`, as gRPC reports it for a call. */
export function remoteOf(socket: Socket): string {
  return `${socket.remoteAddress ?? '?'}:${socket.remotePort ?? 0}`;
}

/** Describes a plain socket, or a TLS socket after a handshake that trusted `ca`. */
export function inboundOf(socket: Socket, ca: string): Inbound {
  const tls = socket instanceof TLSSocket;
  const proof = tls ? proofOf(socket, ca) : {};
  return {
    address: remoteOf(socket),
    host: unmapped(socket.remoteAddress ?? '?'),
    tls,
    auth: proof.certificate === undefined ? 'none' : 'certificate',
    end: () => {
      socket.destroy();
    },
    ...proof,
  };
}

function proofOf(socket: TLSSocket, ca: string): Pick<Inbound, 'certificate' | 'certificateError'> {
  const sent = socket.getPeerCertificate(true);
  // `authorized` alone proves nothing: it is true for a resumed session without a certificate.
  if (Object.keys(sent).length === 0) return {};
  if (!socket.authorized)
    return { certificateError: certificateError(String(socket.authorizationError), sent) };
  const holder = holderOf(sent);
  if (holder === undefined) return { certificateError: certificateError('BAD_SUBJECT', sent) };
  const authority = authorityOf(sent, ca);
  if (authority === undefined)
    return { certificateError: certificateError('UNABLE_TO_GET_ISSUER_CERT', sent) };
  return { certificate: { authority, ...holder } };
}
