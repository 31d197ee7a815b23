import type { X509Certificate } from 'node:crypto';
import { hostsIn } from '../../core/security/certificate-hosts.js';
import { expirySeverity, timeFault } from '../../core/security/certificate-times.js';
import { fieldsOf, isAuthority, validityOf } from '../../host/security/certificate-chain.js';

/** What a certificate says, and where it is stored. */
export interface CertificateView {
  readonly file: string;
  readonly cluster: string;
  /** `authority`, `node`, `router` or `user`, if the certificate is meant for kv. */
  readonly kind: string;
  readonly name: string;
  /** Without the loopback addresses, which every node's certificate covers. */
  readonly hosts: readonly string[];
  /** The name of the authority that signed it. */
  readonly authority: string;
  readonly validFrom: string;
  readonly expires: string;
  readonly state: 'valid' | 'expires soon' | 'expired' | 'not yet valid';
  readonly fingerprint: string;
}

export function certificateView(certificate: X509Certificate, file: string): CertificateView {
  const { subject, issuer } = fieldsOf(certificate);
  return {
    file,
    cluster: fieldOf(subject, 'O'),
    kind: isAuthority(certificate) ? 'authority' : fieldOf(subject, 'OU'),
    name: fieldOf(subject, 'CN'),
    hosts: hostsIn(certificate.subjectAltName),
    authority: fieldOf(issuer, 'CN'),
    validFrom: new Date(certificate.validFrom).toISOString(),
    expires: new Date(certificate.validTo).toISOString(),
    state: stateOf(certificate),
    fingerprint: certificate.fingerprint256,
  };
}

function stateOf(certificate: X509Certificate): CertificateView['state'] {
  const validity = validityOf(certificate);
  const nowMs = Date.now();
  const fault = timeFault([validity], nowMs);
  if (fault === 'expired' || fault === 'not yet valid') return fault;
  return expirySeverity(validity, certificate.ca ? 'authority' : 'certificate', nowMs)
    ? 'expires soon'
    : 'valid';
}

/** Returns the first value of a field. A repeated field is an array, and an empty name is absent. */
export function fieldOf(name: object | undefined, field: string): string {
  const values: unknown = Reflect.get(name ?? {}, field);
  const value: unknown = Array.isArray(values) ? values[0] : values;
  return typeof value === 'string' ? value : '';
}
