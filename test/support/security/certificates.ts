import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  createAuthority,
  issueCertificate,
  type CertificateRequest,
  type KeyPair,
} from '../../../src/host/security/issue-certificate.js';

/** PEM texts, named as `tls.connect` and the client's `tls` option expect them. */
export interface TlsFiles extends KeyPair {
  readonly ca: string;
}

type Options = Partial<Pick<CertificateRequest, 'cluster' | 'hosts' | 'nowMs' | 'lifetimeMs'>>;

export interface TestAuthority {
  readonly ca: string;
  node(name: string, options?: Options): Promise<TlsFiles>;
  router(name: string, options?: Options): Promise<TlsFiles>;
  user(name: string, options?: Options): Promise<TlsFiles>;
}

const DAY_MS = 86_400_000;

export const EXPIRED = { nowMs: Date.now() - 3 * DAY_MS, lifetimeMs: DAY_MS };
export const NOT_YET_VALID = { nowMs: Date.now() + DAY_MS };

/** Creates an authority. A second call gives another authority, of this cluster or another. */
export async function testAuthority(cluster = 'kv'): Promise<TestAuthority> {
  const authority = await createAuthority({ cluster, nowMs: Date.now() });
  const issuer = (kind: CertificateRequest['kind']) => async (name: string, options?: Options) => ({
    ca: authority.cert,
    ...(await issueCertificate(authority, { kind, name, nowMs: Date.now(), ...options })),
  });
  return {
    ca: authority.cert,
    node: issuer('node'),
    router: issuer('router'),
    user: issuer('user'),
  };
}

/** Writes `ca.crt`, `NAME.crt` and `NAME.key`, and returns the directory. */
export function writeTlsDir(dir: string, { ca, cert, key }: TlsFiles, name = 'node'): string {
  mkdirSync(dir, { recursive: true });
  writeFileSync(join(dir, 'ca.crt'), ca);
  writeFileSync(join(dir, `${name}.crt`), cert);
  writeFileSync(join(dir, `${name}.key`), key, { mode: 0o600 });
  return dir;
}
