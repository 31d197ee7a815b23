import { X509Certificate } from 'node:crypto';

const BLOCK = /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g;
/** What `openssl x509 -addtrust serverAuth -addtrust clientAuth` appends to a certificate. */
const TRUST = Buffer.from('3016301406082b0601050507030106082b06010505070302', 'hex');

/**
 * Returns the `ca` option of a handshake. cert-manager's `ca.crt` may hold an intermediate and no
 * root, and OpenSSL ends a chain there only if it is marked as trusted.
 */
export function trustAnchors(ca: string): string {
  let all: X509Certificate[];
  try {
    all = (ca.match(BLOCK) ?? []).map((block) => new X509Certificate(block));
  } catch {
    // The handshake reports a damaged authority, if it needs that one.
    return ca;
  }
  if (all.length === 0 || all.some((one) => !one.ca || one.checkIssued(one))) return ca;
  const marked = ({ raw }: X509Certificate): string =>
    `-----BEGIN TRUSTED CERTIFICATE-----\n${Buffer.concat([raw, TRUST]).toString('base64')}\n-----END TRUSTED CERTIFICATE-----\n`;
  return all.map(marked).join('');
}
