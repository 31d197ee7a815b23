import { webcrypto, X509Certificate } from 'node:crypto';
import 'reflect-metadata';
import * as x509 from '@peculiar/x509';
import { describe, expect, it } from 'vitest';
import { isRevoked } from '../../../../src/core/security/certificate-times.js';
import { holderOf } from '../../../../src/server/tls/certificate.js';
import { testAuthority } from '../../../support/security/certificates.js';

const ISSUED_MS = Date.parse('2027-01-01T12:00:00Z');
const DAY_MS = 86_400_000;
const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };

/** Release 0.9.0 issued this at ISSUED_MS. */
const EARLIER = `-----BEGIN CERTIFICATE-----
MIIB4DCCAYegAwIBAgIQULolLYTn9woAg8Jg1kojHjAKBggqhkjOPQQDAjBCMQ0w
CwYDVQQKDARwcm9kMRIwEAYDVQQLDAlhdXRob3JpdHkxHTAbBgNVBAMMFGNhLTIw
MjctMDEtMDEtYWYzM2E4MB4XDTI3MDEwMTExNTUwMFoXDTI4MDEwMTEyMDAwMFow
LDENMAsGA1UECgwEcHJvZDENMAsGA1UECwwEdXNlcjEMMAoGA1UEAwwDYXBwMFkw
EwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEr7HjD1w4TUOdPxw5+Fe5j0+TtnvSt5Zd
54ImmmcNeIuqgVCsKE2StDSwIakkXzm9pDKDLbE6UZ7C9F2FiceRyKN1MHMwDAYD
VR0TAQH/BAIwADAOBgNVHQ8BAf8EBAMCB4AwHQYDVR0OBBYEFCZ0X6dm76zNsr2a
KmJQOSfzCSb3MB8GA1UdIwQYMBaAFLQk/JtEkX7Hbrrxszyg6lhHEIyZMBMGA1Ud
JQQMMAoGCCsGAQUFBwMCMAoGCCqGSM49BAMCA0cAMEQCIDDYIgqgoGai54Ee8bm2
ymSlcBjXm/+zUNo8FGq8bt0RAiAHJX8B+1M4D26kvjCmcvb9tHyli878142z76u6
H5LhVQ==
-----END CERTIFICATE-----`;

const keys = await webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);
const CONSTRAINTS = new x509.BasicConstraintsExtension(false, undefined, true);
const USAGE = new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true);
const KEY_ID = await x509.SubjectKeyIdentifierExtension.create(keys.publicKey);

/** Issues a certificate that is valid from ISSUED_MS, and otherwise like kv's but for `traits`. */
async function foreign(traits: Partial<x509.X509CertificateCreateSelfSignedParams>) {
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    name: 'O=prod, OU=user, CN=app',
    notBefore: new Date(ISSUED_MS),
    notAfter: new Date(ISSUED_MS + DAY_MS / 2),
    signingAlgorithm: ALGORITHM,
    keys,
    extensions: [CONSTRAINTS, USAGE, KEY_ID],
    ...traits,
  });
  return certificate.toString('pem');
}

describe('a revocation', async () => {
  const authority = await testAuthority('prod');
  const at = { nowMs: ISSUED_MS, lifetimeMs: DAY_MS };

  it.each([
    ['kv, for a user', (await authority.user('app', at)).cert],
    ['kv, for a node', (await authority.node('n1', at)).cert],
    ['kv, for a router', (await authority.router('edge', at)).cert],
    ['an earlier release of kv', EARLIER],
    ['a tool that adds no extensions', await foreign({ extensions: [] })],
    ["a tool with Go's order", await foreign({ extensions: [USAGE, CONSTRAINTS, KEY_ID] })],
    ['a tool that counts its serials', await foreign({ serialNumber: '07' })],
    ['a tool with serials of 20 bytes', await foreign({ serialNumber: '5a'.repeat(20) })],
    ['a tool that counts days', await foreign({ notAfter: new Date(ISSUED_MS + 30 * DAY_MS) })],
  ])('covers a certificate from %s exactly if that was issued first', (_, pem) => {
    const issuedMs = holderOf(new X509Certificate(pem).toLegacyObject())?.issuedMs ?? NaN;

    expect([-1, 0].map((ms) => isRevoked(issuedMs, ISSUED_MS + ms))).toEqual([false, true]);
  });
});
