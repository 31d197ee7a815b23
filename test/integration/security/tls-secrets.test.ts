import { KeyObject, webcrypto } from 'node:crypto';
import { chmodSync, existsSync, mkdtempSync, renameSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import 'reflect-metadata';
import * as x509 from '@peculiar/x509';
import { describe, expect, it, onTestFinished } from 'vitest';
import { loadTls } from '../../../src/cli/security/load-login.js';
import { GrpcClientTransport } from '../../../src/client/grpc/grpc-client-transport.js';
import { KvError } from '../../../src/core/errors.js';
import { isRevoked } from '../../../src/core/security/certificate-times.js';
import { SystemClock } from '../../../src/host/system-clock.js';
import { TlsDirectory, type TlsDirectoryParts } from '../../../src/server/tls/tls-directory.js';
import { assert } from '../../../src/stdx/assert.js';
import { realEnv } from '../../support/rpc/grpc-fixtures.js';
import { writeTlsDir, type TlsFiles } from '../../support/security/certificates.js';
import { openSecuredPort, readThrough } from '../../support/security/secured-port.js';
import { temporaryDir } from '../../support/temporary-dir.js';

const RSA = {
  name: 'RSASSA-PKCS1-v1_5',
  hash: 'SHA-256',
  modulusLength: 2048,
  publicExponent: Uint8Array.of(1, 0, 1),
};

interface Issued {
  readonly name: string;
  readonly pem: string;
  readonly keys: webcrypto.CryptoKeyPair;
}

/** Issues with cert-manager's defaults: RSA, no extended usages, and valid from now. */
async function issue(name: string, by?: Issued, kept?: Issued['keys']): Promise<Issued> {
  const keys = kept ?? (await webcrypto.subtle.generateKey(RSA, true, ['sign', 'verify']));
  const certificate = await x509.X509CertificateGenerator.create({
    subject: name,
    issuer: by?.name ?? name,
    signingAlgorithm: RSA,
    publicKey: keys.publicKey,
    signingKey: (by?.keys ?? keys).privateKey,
    extensions: [
      new x509.BasicConstraintsExtension(!name.includes('OU='), undefined, true),
      new x509.SubjectAlternativeNameExtension([{ type: 'ip', value: '127.0.0.1' }]),
    ],
  });
  return { name, keys, pem: `${certificate.toString('pem')}\n` };
}

const root = await issue('CN=root');
const [team, other] = await Promise.all([issue('CN=team', root), issue('CN=other', root)]);
const { keys } = await issue('CN=any');

async function secret(holder: string, ca: Issued, by = team): Promise<TlsFiles> {
  const { pem } = await issue(`O=test, ${holder}`, by, keys);
  const key = KeyObject.from(keys.privateKey).export({ type: 'pkcs1', format: 'pem' });
  return { ca: ca.pem, cert: pem + by.pem, key };
}

/** Writes or renews a Secret's volume as the kubelet does. */
function mount(files: TlsFiles, dir = temporaryDir()): string {
  symlinkSync(
    writeTlsDir(mkdtempSync(join(dir, '..version-')), files, 'tls'),
    join(dir, '..data_tmp'),
  );
  renameSync(join(dir, '..data_tmp'), join(dir, '..data'));
  for (const name of ['ca.crt', 'tls.crt', 'tls.key'])
    if (!existsSync(join(dir, name))) symlinkSync(join('..data', name), join(dir, name));
  return dir;
}

function open(path: string, parts: Partial<TlsDirectoryParts> = {}): TlsDirectory {
  const owner = { kind: 'node', name: 'n1' } as const;
  const env = { clock: new SystemClock(), events: { emit: () => undefined } };
  return new TlsDirectory({
    path,
    isExplicit: true,
    owner,
    cluster: () => 'test',
    ...env,
    ...parts,
  });
}

const N1 = 'OU=node, CN=n1';

async function logIn(node: TlsFiles, user: TlsFiles): Promise<string> {
  const port = await openSecuredPort({ access: { tls: open(mount(node)) } });
  const dir = mount(user);
  const tls = loadTls({ ca: join(dir, 'ca.crt'), cert: join(dir, 'tls.crt') });
  const connection = new GrpcClientTransport(realEnv(), { tls }).connect({
    host: '127.0.0.1',
    port: port.port,
  });
  onTestFinished(() => {
    connection.close();
    port.close();
  });
  const result = await readThrough(connection);
  return result instanceof KvError
    ? result.message
    : (port.server.connections()[0]?.certificate?.name ?? '');
}

describe("cert-manager's Secret", () => {
  const ADMIN = 'OU=user, CN=admin';

  it.each([root, team])('serves a node, a router and a client with $name in ca.crt', async (ca) => {
    expect(await logIn(await secret(N1, ca), await secret(ADMIN, ca))).toBe('admin');
    const router = open(mount(await secret('OU=router, CN=edge', ca)), {
      owner: { kind: 'router' },
    });
    expect(router.current()?.own.name).toBe('edge');
  });

  it('with an intermediate in ca.crt trusts no other under the same root', async () => {
    const node = await secret(N1, team);
    expect(await logIn(node, await secret(ADMIN, team, other))).toContain('from another authority');
    expect(await logIn(node, await secret(ADMIN, other))).toContain('from another authority');
  });

  it('is renewed, and connections outlive an authority only if it keeps its key', async () => {
    const dir = mount(await secret(N1, root));
    const directory = open(dir);
    const own = directory.current()?.own;
    assert(own !== undefined, 'the files are loaded');

    mount(await secret(N1, await issue(root.name, undefined, root.keys)), dir);
    directory.reload();
    expect([directory.generation(), directory.hasLapsed(own)]).toEqual([2, false]);

    const rekeyed = await issue(root.name, undefined, other.keys);
    mount(await secret(N1, rekeyed, rekeyed), dir);
    directory.reload();
    expect([directory.generation(), directory.hasLapsed(own)]).toEqual([3, true]);
  });

  it('is covered by a revocation from its first second on, and is not valid earlier', async () => {
    const files = await secret(N1, root);
    const fromMs = new x509.X509Certificate(files.cert).notBefore.getTime();
    const dir = mount(files);
    const issuedMs = open(dir).current()?.own.issuedMs ?? NaN;
    expect([-1, 0].map((ms) => isRevoked(issuedMs, fromMs + ms))).toEqual([false, true]);

    const clock = Object.assign(new SystemClock(), { wallMs: () => fromMs - 1 });
    expect(() => open(dir, { clock })).toThrow('the certificate is valid from');
  });

  it('is read again if it was swapped between two reads', async () => {
    const whole = await secret(N1, team);
    const dir = mount({ ...whole, ca: other.pem });
    const cluster = (): string => mount(whole, dir) && 'test';
    expect(open(dir, { cluster }).generation()).toBe(1);
  });

  it('with the default mode is refused with advice that works in a pod', async () => {
    const dir = mount(await secret(N1, root));
    chmodSync(join(dir, 'tls.key'), 0o644);
    expect(() => open(dir)).toThrow('defaultMode: 0440');
  });
});
