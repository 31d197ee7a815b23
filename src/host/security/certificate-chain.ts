import { X509Certificate } from 'node:crypto';
import type { DetailedPeerCertificate, PeerCertificate } from 'node:tls';
import type { Validity } from '../../core/security/certificate-times.js';

const LONGEST_CHAIN = 8;
const BEGIN = '-----BEGIN CERTIFICATE-----';

/** Whether a certificate can sign others. A root of X.509 version 1 has no extension to say so. */
export function isAuthority(certificate: X509Certificate): boolean {
  return certificate.ca || certificate.checkIssued(certificate);
}

export function validityOf({ validFrom, validTo }: X509Certificate): Validity {
  return { validFromMs: Date.parse(validFrom), expiresAtMs: Date.parse(validTo) };
}

/** Returns a certificate and then its issuers, as far as they are known. */
export function pathOf(
  first: X509Certificate,
  issuers: readonly X509Certificate[],
): X509Certificate[] {
  const path = [first];
  for (const last of path) {
    const issuer = issuers.find((one) => last.checkIssued(one) && last.verify(one.publicKey));
    if (issuer !== undefined && !path.includes(issuer) && path.length < LONGEST_CHAIN)
      path.push(issuer);
  }
  return path;
}

/** Returns where chains may end: the roots in `ca.crt`, or its intermediates if it has only those. */
export function rootsIn(trusted: readonly X509Certificate[]): readonly X509Certificate[] {
  const roots = trusted.filter((one) => one.checkIssued(one));
  return roots.length === 0 && trusted.every((one) => one.ca) ? trusted : roots;
}

/** Follows the signatures from the first certificate of a chain to a trusted root, if there is one. */
export function rootOf(
  chain: readonly X509Certificate[],
  trusted: readonly X509Certificate[],
): X509Certificate | undefined {
  const [first, ...sent] = chain;
  const path = first === undefined ? [] : pathOf(first, [...trusted, ...sent]);
  const roots = rootsIn(trusted);
  return path.find((one) => roots.includes(one));
}

/**
 * Returns the fingerprint of the root in `ca` that a verified certificate descends from. Node.js
 * reports the chain that the other end sent, which need not be the one that OpenSSL verified.
 */
export function authorityOf(leaf: DetailedPeerCertificate, ca: string): string | undefined {
  const sent = new Set<Partial<DetailedPeerCertificate>>([leaf]);
  for (const { issuerCertificate } of sent)
    if (issuerCertificate !== undefined && sent.size < LONGEST_CHAIN) sent.add(issuerCertificate);
  // Given DER, the parser would prefer any PEM text inside it.
  const blocks = [...sent].map(
    ({ raw }) => `\n${raw?.toString('base64') ?? ''}\n-----END CERTIFICATE-----\n`,
  );
  const parse = (block: string): X509Certificate => new X509Certificate(BEGIN + block);
  try {
    return rootOf(blocks.map(parse), ca.split(BEGIN).slice(1).map(parse))?.fingerprint256;
  } catch {
    // An unreadable chain leads to no root, so the caller refuses the certificate.
    return undefined;
  }
}

/** Returns the parts of a certificate's subject and issuer. */
export function fieldsOf(certificate: X509Certificate): PeerCertificate {
  // `toLegacyObject` leaves node:tls half loaded unless it was loaded before. A bundler
  // would drop a bare import.
  process.getBuiltinModule('node:tls');
  return certificate.toLegacyObject();
}
