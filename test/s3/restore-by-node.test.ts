import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { prepareCertificates, tlsFlags } from '../../src/cli/dev/dev-certificates.js';
import { devLogin } from '../../src/cli/dev/dev-dir.js';
import { loadTls } from '../../src/cli/security/load-login.js';
import type { BackupJobView } from '../../src/core/backup/backup-views.js';
import type { ObjectStore } from '../../src/host/objects/object-store.js';
import { crc32c } from '../../src/stdx/crc32c.js';
import { RealCluster } from '../support/processes/real-cluster.js';
import { spawnNode } from '../support/processes/real-node.js';
import { objectsIn, S3Stage } from './cluster-suite.js';
import { startServer } from './s3-server.js';

const BUCKET = 's3://backups/prod';
const WAIT = { timeout: 150_000, interval: 500 };

describe('secured nodes that restore an encrypted bucket beside the running original', () => {
  const [stage, fresh] = [new S3Stage(), new S3Stage()];
  const tls = (name: string): readonly string[] => tlsFlags(stage.dir, name);
  const admin = (): string[] =>
    Object.entries(devLogin(stage.dir)).flatMap(([name, path]) => [`--${name}`, path]);
  let original: RealCluster;
  let restored: RealCluster;
  let bucket: ObjectStore;
  let flags: string[];
  let expected: readonly string[];

  async function contentOf(cluster: RealCluster): Promise<readonly string[]> {
    const client = cluster.client();
    const found: string[] = [];
    for await (const entry of client.scan({ timeoutMs: 60_000 }))
      found.push(
        JSON.stringify([entry.keyText(), entry.version, entry.expiresAtMs, crc32c(entry.value)]),
      );
    await client.close();
    return found;
  }

  const objects = async (): Promise<string[]> =>
    (await objectsIn(bucket, 'prod')).map(([name]) => name).sort();

  beforeAll(async () => {
    const server = await startServer(stage, 'rclone');
    const keyFile = join(stage.dir, 'backup.key');
    await stage.command(['backup', 'keygen', keyFile]);
    flags = ['--s3-endpoint', server.endpoint, '--backup-key-file', keyFile, '--vnodes', '4'];
    await prepareCertificates(stage.dir, ['n1', 'n2', 'n3']);
    const login = { tls: loadTls(devLogin(stage.dir)) };
    original = new RealCluster(stage, [...flags], login);
    const { listen } = (await original.startNode('n1', ['--init', ...tls('n1')])).ready;
    await Promise.all(
      ['n2', 'n3'].map((name) => original.startNode(name, ['--join', listen, ...tls(name)])),
    );
    await original.settled();
    const client = original.client();
    const options = { level: 'all', timeoutMs: 60_000 } as const;
    for (let i = 0; i < 100; i++) {
      await client.put(`k${i}`, `${i} `.repeat(i % 2 ? 100_000 : 9), { ttlMs: 1e8, ...options });
      if (i % 7 === 0) await client.delete(`k${i}`, options);
    }
    const password = join(stage.dir, 'password');
    writeFileSync(password, 'correct horse battery staple', { mode: 0o600 });
    const at = ['-e', original.endpoints(), '--timeout', '60s', ...admin()];
    expect(
      (
        await stage.json([
          'user',
          'create',
          'ada',
          '--role',
          'reader',
          '--new-password-file',
          password,
          ...at,
        ])
      ).document.error,
    ).toBeUndefined();
    const { document } = await stage.json(['backup', 'create', BUCKET, ...at]);
    expected = await contentOf(original);
    await client.put('k1', 'after the backup', options);
    await client.close();
    bucket = await server.open('');
    await bucket.remove((await objects()).filter((name) => name.includes('/n3-')));
    flags.push('--restore', BUCKET, '--backup', (document.result as BackupJobView).id);
    restored = new RealCluster(fresh, flags, login);
  }, WAIT.timeout);

  afterAll(() => Promise.all([stage.clear(), fresh.clear()]));

  it('refuse to join the original', async () => {
    const node = spawnNode(fresh, 'n1', [...flags, ...tls('n1'), '--join', original.endpoints()]);
    await node.ended;
    expect(node.stderr).toContain('is not this restore');
  });

  it('bring back every key and user, through kills and without one part', WAIT, async () => {
    const before = await objects();
    const killed = spawnNode(fresh, 'n1', [...flags, ...tls('n1')]);
    const isCopying = (): boolean => existsSync(join(fresh.dir, 'n1/log-0/2.seg'));
    await expect.poll(isCopying, { ...WAIT, interval: 5 }).toBe(true);
    await killed.kill();
    const seed = ['--join', (await restored.startNode('n1', tls('n1'))).ready.listen];
    await (await restored.startNode('n2', [...seed, ...tls('n2')])).process.kill();
    await Promise.all(
      ['n2', 'n3'].map((name) => restored.startNode(name, [...seed, ...tls(name)])),
    );
    for (const { ready } of restored.running())
      await expect
        .poll(async () => (await fetch(`http://${ready.http}/readyz`)).status, WAIT)
        .toBe(200);

    expect(await contentOf(restored)).toEqual(expected);
    expect(
      (await fresh.json(['user', 'show', 'ada', '-e', restored.endpoints(), ...admin()])).code,
    ).toBe(0);
    expect(await objects()).toEqual(before);
    for (const { process } of original.running())
      expect(process.stdout + process.stderr).not.toContain('belongs to cluster');
  });

  it('do not read the backup again for a disk that is lost later', async () => {
    await restored.node('n2').process.kill();
    rmSync(join(fresh.dir, 'n2'), { recursive: true });
    await spawnNode(fresh, 'n2', [...flags, ...tls('n2'), '--join', restored.endpoints()]).line(
      /--restore is ignored/,
    );
    await expect.poll(() => existsSync(join(fresh.dir, 'n2/identity.json')), WAIT).toBe(true);
    expect(existsSync(join(fresh.dir, 'n2/restore.json'))).toBe(false);
  });
});
