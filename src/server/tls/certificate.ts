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

/**
 * The first extensions of every certificate from kv, in DER: critical basic constraints, a critical
 * key usage of signatures only, and the start of the subject's key id.
 */
const KV_EXTENSIONS = Buffer.from(
  ['300c0603551d130101ff04023000', '300e0603551d0f0101ff040403020780', '301d0603551d0e'].join(''),
  'hex',
);
/** 16 random bytes, without their leading zeros. */
const KV_SERIAL = /^[0-9a-f]{24,32}$/i;
const DAY_MS = 86_400_000;

/** Returns undefined unless the subject has exactly one cluster, kind and name. */
export function holderOf(certificate: PeerCertificate): Holder | undefined {
  // A repeated field is an array, and an empty subject is absent.
  const { O: cluster, OU: kind, CN: name }: Record<string, unknown> = { ...certificate.subject };
  if (typeof cluster !== 'string' || typeof name !== 'string') return undefined;
  if (!isHolderKind(kind)) return undefined;
  const validFromMs = Date.parse(certificate.valid_from);
  const expiresMs = Date.parse(certificate.valid_to);
  // X.509 has no time of issue. The start of validity stands for it, except in kv's own certificates.
  const isOwn = isIssuedByKv(certificate, expiresMs - validFromMs);
  const issuedMs = Math.max(0, validFromMs - (isOwn ? 0 : BACKDATE_MS));
  return { cluster, kind, name, issuedMs, validFromMs, expiresMs };
}

/**
 * Whether `issueCertificate` wrote a certificate. Its issuer proves nothing, because other tools can
 * sign with kv's authority, and kv with any other. A wrong "no" only revokes more.
 */
function isIssuedByKv({ raw, serialNumber }: PeerCertificate, validMs: number): boolean {
  // The backdating adds minutes to a lifetime of days, whereas openssl counts whole days.
  return raw.includes(KV_EXTENSIONS) && KV_SERIAL.test(serialNumber) && validMs % DAY_MS !== 0;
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
