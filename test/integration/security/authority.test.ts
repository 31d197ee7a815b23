import { copyFileSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import {
  Authority,
  certificatesIn,
  issueTime,
  pathsIn,
} from '../../../src/cli/security/authority.js';
import { authoritiesDir, findAuthority } from '../../../src/cli/security/find-authority.js';
import { certificateHost, checkedName } from '../../../src/cli/security/names.js';
import { advanceRotation, nextStep } from '../../../src/cli/security/rotation.js';
import { isRevoked } from '../../../src/core/security/certificate-times.js';
import { createAuthority } from '../../../src/host/security/issue-certificate.js';
import { readCertificates } from '../../../src/host/security/pem-files.js';
import { EXPIRED } from '../../support/security/certificates.js';
import { temporaryDir } from '../../support/temporary-dir.js';

const DAY_MS = 86_400_000;
const N1 = {
  kind: 'node',
  name: 'n1',
  hosts: ['n1.example.org', '10.0.0.11', 'fd00::1'],
  nowMs: Date.now(),
} as const;
const EDGE = {
  kind: 'router',
  name: 'edge',
  hosts: ['kv.example.org'],
  nowMs: Date.now(),
} as const;
const APP = { kind: 'user', name: 'app', nowMs: Date.now() } as const;

const created = (): Promise<Authority> => Authority.create(temporaryDir(), 'prod');

describe('an authority', () => {
  it('names the cluster, the holder and its hosts, and keeps keys private', async () => {
    const authority = await created();
    const { file, keyFile, caFile } = await authority.issue(N1, temporaryDir());
    const [certificate] = readCertificates(file);
    expect(certificate.subject).toBe('O=prod\nOU=node\nCN=n1');
    expect(certificate.verify(readCertificates(caFile)[0].publicKey)).toBe(true);
    for (const host of ['n1.example.org', 'localhost'])
      expect(certificate.checkHost(host)).toBe(host);
    for (const ip of ['10.0.0.11', 'fd00::1', '127.0.0.1', '::1'])
      expect(certificate.checkIP(ip)).toBe(ip);
    for (const key of [keyFile, join(authority.dir, 'ca.key')])
      expect(statSync(key).mode & 0o777).toBe(0o600);
  });

  it('is never overwritten', async () => {
    const [{ dir, pair }, other] = [await created(), await created()];
    await expect(Authority.create(dir, 'prod')).rejects.toThrow('never overwritten');
    await expect(other.issue(N1, dir)).rejects.toThrow('would overwrite');
    expect(new Authority(dir).pair).toEqual(pair);
  });

  it('issues nothing that outlives it', async () => {
    const authority = await created();
    const { expires } = await authority.issue({ ...APP, lifetimeMs: 9999 * DAY_MS });
    expect(expires).toBe(authority.view.expires);
  });

  it('issues a replacement that survives the revocation just before it', async () => {
    const authority = await created();
    const old = await authority.issue({ ...APP, nowMs: Date.now() });
    const revokedMs = Date.now();
    const fresh = await authority.issue({ ...APP, nowMs: await issueTime() });
    expect(isRevoked(Date.parse(old.validFrom), revokedMs)).toBe(true);
    expect(isRevoked(Date.parse(fresh.validFrom), revokedMs)).toBe(false);
    expect(isRevoked(Date.parse(fresh.validFrom), Date.now())).toBe(true);
  });

  it('must be named when there are several', async () => {
    vi.stubEnv('XDG_CONFIG_HOME', temporaryDir());
    vi.stubEnv('XDG_STATE_HOME', temporaryDir());
    onTestFinished(() => void vi.unstubAllEnvs());
    expect(() => findAuthority({})).toThrow('there is no authority');
    const { dir } = await Authority.create(join(authoritiesDir(), 'prod'), 'prod');
    expect(findAuthority({})).toBe(dir);
    await Authority.create(join(authoritiesDir(), 'test'), 'test');
    expect(() => findAuthority({})).toThrow('several authorities');
    expect(findAuthority({ cluster: 'prod' })).toBe(dir);
  });
});

describe('a rotation', () => {
  it('trusts both authorities until all is issued again, and resumes an interrupted step', async () => {
    const old = await created();
    const now = (): Authority => new Authority(old.dir);
    const node = await old.issue(N1);
    const user = await old.issue({ ...APP, lifetimeMs: 7 * DAY_MS });
    const router = await old.issue(EDGE);
    const oldText = readFileSync(user.file);
    copyFileSync(user.file, join(old.dir, 'users', 'copy.crt'));

    await advanceRotation(now());
    expect(readCertificates(node.caFile)).toHaveLength(2);
    expect(readCertificates(router.caFile)).toHaveLength(2);
    expect(now().pair).toEqual(old.pair);

    await advanceRotation(now());
    writeFileSync(user.file, oldText);
    expect(nextStep(now())).toBe('switch');
    await advanceRotation(now());
    expect(readCertificates(node.caFile)).toHaveLength(2);
    const authority = now().view.name;
    expect(authority).not.toBe(old.view.name);
    expect(now().latest(N1)).toMatchObject({ authority, hosts: node.hosts, state: 'valid' });
    expect(now().latest(EDGE)).toMatchObject({ authority, kind: 'router', hosts: EDGE.hosts });
    expect(now().latest(APP)).toMatchObject({ authority, state: 'valid' });
    expect(Date.parse(now().latest(APP)?.expires ?? '')).toBeLessThan(Date.now() + 8 * DAY_MS);

    await advanceRotation(now());
    expect(readFileSync(node.caFile, 'utf8')).toBe(now().pair.cert);
    expect(nextStep(now())).toBe('start');
    expect(pathsIn(join(old.dir, 'retired')).map((dir) => new Authority(dir).pair)).toEqual([
      old.pair,
    ]);
  });

  it('can start from an expired authority, which issues nothing', async () => {
    const dir = temporaryDir();
    const { cert, key } = await createAuthority({ cluster: 'prod', ...EXPIRED });
    writeFileSync(join(dir, 'ca.crt'), cert);
    writeFileSync(join(dir, 'ca.key'), key, { mode: 0o600 });
    await expect(new Authority(dir).issue(APP)).rejects.toThrow('rotate it');
    await advanceRotation(new Authority(dir));
    expect(certificatesIn(dir).map(({ state }) => state)).toEqual(['expired', 'valid']);
  });
});

describe('names in a certificate', () => {
  it.each([
    ['N1.Example.org.', 'n1.example.org'],
    ['bücher.example', 'xn--bcher-kva.example'],
    ['*.kv.example', '*.kv.example'],
    ['[FD00:0::1]', 'fd00::1'],
  ])('store the host %s as %s', (typed, stored) => {
    expect(certificateHost(typed)).toBe(stored);
  });

  it.each([
    'n1:7400',
    'https://n1',
    '10.0.0.0/8',
    '10.0.11',
    '10.0.0.256',
    '0.0.0.0',
    'HOST...',
    '',
  ])('exclude the host %j', (host) => {
    expect(() => certificateHost(host)).toThrow('is not a');
  });

  it.each(['..', 'a/b', ''])('exclude the node %j', (name) => {
    expect(() => checkedName('node', name)).toThrow('is not a node name');
  });
});
