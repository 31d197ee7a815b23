import type { PeerCertificate } from 'node:tls';
import { BACKDATE_MS } from '../../core/security/certificate-times.js';
import { isHolderKind, type HolderKind } from '../../core/security/security-state.js';

/** Who holds a certificate, from its subject `O=cluster, OU=kind, CN=name`. */
export interface Holder {
  readonly cluster: string;
  readonly kind: HolderKind;
  readonly name: string;
  /** For revocations: when its validity would start if kv had issued it. */
  readonly issuedMs: number;
  readonly validFromMs: number;
  readonly expiresMs: number;
}

/** A certificate that a trusted authority has signed. */
export interface VerifiedCertificate extends Holder {
  /** The SHA-256 fingerprint of that authority. */
  readonly authority: string;
}

/** Why a certificate was not accepted. */
export interface CertificateError {
  /** OpenSSL's code, such as CERT_HAS_EXPIRED, or BAD_SUBJECT. */
  readonly code: string;
  readonly message: string;
}

/** Returns undefined unless the subject has exactly one cluster, kind and name. */
export function holderOf(certificate: PeerCertificate): Holder | undefined {
  // A repeated field is an array, and an empty subject is absent.
  const { O: cluster, OU: kind, CN: name, L }: Record<string, unknown> = { ...certificate.subject };
  if (typeof cluster !== 'string' || typeof name !== 'string') return undefined;
  if (!isHolderKind(kind)) return undefined;
  const validFromMs = Date.parse(certificate.valid_from);
  // X.509 has no time of issue. A guess could revoke certificates that earlier releases accept.
  const issuedMs = validFromMs - ([L].flat().includes('not-backdated') ? BACKDATE_MS : 0);
  const expiresMs = Date.parse(certificate.valid_to);
  return { cluster, kind, name, issuedMs, validFromMs, expiresMs };
}

/** Explains a verification failure. Quotes no text of the certificate, which anyone can write. */
export function certificateError(code: string, certificate: PeerCertificate): CertificateError {
  return { code, message: `the certificate ${problemOf(code, certificate)}` };
}

function problemOf(code: string, certificate: PeerCertificate): string {
  switch (code) {
    case 'CERT_HAS_EXPIRED':
      return Date.parse(certificate.valid_to) > Date.now()
        ? 'is from an authority that has expired'
        : `expired on ${timeOf(certificate.valid_to).slice(0, 10)}`;
    case 'CERT_NOT_YET_VALID':
      return `is valid from ${timeOf(certificate.valid_from)}, which the node's clock has not reached`;
    case 'BAD_SUBJECT':
      return 'does not have the subject O=CLUSTER, OU=node, router or user, CN=NAME';
    case 'INVALID_PURPOSE':
      return 'is not valid for client authentication';
    default:
      return /ISSUER|SELF_SIGNED|SIGNATURE/.test(code)
        ? 'is from another authority'
        : `is not valid (${code})`;
  }
}

function timeOf(text: string): string {
  const ms = Date.parse(text);
  return Number.isNaN(ms) ? '?' : `${new Date(ms).toISOString().slice(0, 19)}Z`;
}
