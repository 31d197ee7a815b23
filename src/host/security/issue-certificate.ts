import { createPrivateKey, KeyObject, randomBytes, webcrypto } from 'node:crypto';
import { isIP } from 'node:net';
// The certificate library needs this polyfill before it loads.
import 'reflect-metadata';
import * as x509 from '@peculiar/x509';
import { KvError } from '../../core/errors.js';
import { BACKDATE_MS } from '../../core/security/certificate-times.js';
import type { HolderKind } from '../../core/security/security-state.js';

/** A certificate and its private key, both as PEM text. */
export interface KeyPair {
  readonly cert: string;
  readonly key: string;
}

interface Validity {
  readonly nowMs: number;
  /** Default: ten years for an authority, otherwise one year. */
  readonly lifetimeMs?: number | undefined;
}

/** Whom a certificate names. */
export interface CertificateRequest extends Validity {
  readonly kind: HolderKind;
  readonly name: string;
  /** Default: the authority's organisation. */
  readonly cluster?: string | undefined;
  /** The latest expiry, for an authority whose root expires before it. */
  readonly endMs?: number | undefined;
  /** A node's or router's host names and IP addresses. Loopback is always added. */
  readonly hosts?: readonly string[] | undefined;
}

const YEAR_MS = 365 * 86_400_000;
const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
const CURVES = new Map([
  ['prime256v1', ALGORITHM],
  ['secp384r1', { name: 'ECDSA', namedCurve: 'P-384', hash: 'SHA-384' }],
  ['secp521r1', { name: 'ECDSA', namedCurve: 'P-521', hash: 'SHA-512' }],
]);
const MIN_RSA_BITS = 2048;
const LOOPBACK = ['localhost', '127.0.0.1', '::1'];

/** Creates a cluster's authority. Its name is unique, because OpenSSL finds issuers by name. */
export async function createAuthority({
  cluster,
  nowMs,
  lifetimeMs = 10 * YEAR_MS,
}: Validity & { readonly cluster: string }): Promise<KeyPair> {
  const keys = await newKeys();
  const day = new Date(nowMs).toISOString().slice(0, 10);
  const { keyCertSign, cRLSign } = x509.KeyUsageFlags;
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    name: subjectOf(cluster, 'authority', `ca-${day}-${randomBytes(3).toString('hex')}`),
    notBefore: new Date(nowMs - BACKDATE_MS),
    notAfter: new Date(nowMs + lifetimeMs),
    signingAlgorithm: ALGORITHM,
    keys,
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(keyCertSign | cRLSign, true),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return pemOf(certificate, keys);
}

/**
 * Issues a certificate with a new key. It never outlives its authority.
 * @throws KvError KV_CONFIG_INVALID if kv cannot sign with the authority's kind of key
 */
export async function issueCertificate(
  authority: KeyPair,
  request: CertificateRequest,
): Promise<KeyPair> {
  const { kind, name, nowMs, lifetimeMs = YEAR_MS, endMs = Infinity } = request;
  const issuer = new x509.X509Certificate(authority.cert);
  const cluster = request.cluster ?? issuer.subjectName.getField('O')[0] ?? '';
  const signingKey = createPrivateKey(authority.key);
  const algorithm = algorithmOf(signingKey);
  const secret = signingKey.export({ type: 'pkcs8', format: 'der' });
  // Tools derive the id in different ways, and verifiers compare it, so it must be copied.
  const issuerId = issuer.getExtension(x509.SubjectKeyIdentifierExtension)?.keyId;
  const keys = await newKeys();
  const certificate = await x509.X509CertificateGenerator.create({
    subject: subjectOf(cluster, kind, name),
    issuer: issuer.subjectName,
    notBefore: new Date(nowMs - BACKDATE_MS),
    notAfter: new Date(Math.min(nowMs + lifetimeMs, endMs, issuer.notAfter.getTime())),
    signingAlgorithm: algorithm,
    publicKey: keys.publicKey,
    signingKey: await webcrypto.subtle.importKey('pkcs8', secret, algorithm, false, ['sign']),
    // Nodes know a backdated certificate by the first three, in this order: see `isIssuedByKv`.
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      // Strict verifiers, such as Python's, require both key identifiers.
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
      ...(issuerId === undefined ? [] : [new x509.AuthorityKeyIdentifierExtension(issuerId)]),
      ...usageOf(request),
    ],
  });
  return pemOf(certificate, keys);
}

function algorithmOf(key: KeyObject): { readonly name: string; readonly hash?: string } {
  const { namedCurve = '', modulusLength = 0 } = key.asymmetricKeyDetails ?? {};
  if (key.asymmetricKeyType === 'ed25519') return { name: 'Ed25519' };
  if (key.asymmetricKeyType === 'rsa' && modulusLength >= MIN_RSA_BITS)
    return { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256' };
  const curve = CURVES.get(namedCurve);
  if (curve !== undefined) return curve;
  throw new KvError(
    'KV_CONFIG_INVALID',
    `ca.key is not a P-256, P-384, P-521 or Ed25519 key, or an RSA key of at least ${MIN_RSA_BITS} bits: issue certificates with the tool that created it`,
  );
}

/** A user's certificate has no server usage, so it cannot pose as a node. */
function usageOf({ kind, hosts = [] }: CertificateRequest): x509.Extension[] {
  const { clientAuth, serverAuth } = x509.ExtendedKeyUsage;
  if (kind === 'user') return [new x509.ExtendedKeyUsageExtension([clientAuth])];
  const names = [...new Set([...hosts, ...LOOPBACK])].map(
    (value) => ({ type: isIP(value) === 0 ? 'dns' : 'ip', value }) as const,
  );
  return [
    new x509.ExtendedKeyUsageExtension([serverAuth, clientAuth]),
    new x509.SubjectAlternativeNameExtension(names),
  ];
}

function subjectOf(cluster: string, kind: string, name: string): x509.Name {
  const text = (utf8String: string) => [{ utf8String }];
  return new x509.Name([{ O: text(cluster) }, { OU: text(kind) }, { CN: text(name) }]);
}

function newKeys(): Promise<webcrypto.CryptoKeyPair> {
  return webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);
}

function pemOf(certificate: x509.X509Certificate, keys: webcrypto.CryptoKeyPair): KeyPair {
  return {
    cert: `${certificate.toString('pem')}\n`,
    key: KeyObject.from(keys.privateKey).export({ type: 'pkcs8', format: 'pem' }),
  };
}
