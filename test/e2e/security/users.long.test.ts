import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { startNode, type RealNode } from '../../support/processes/real-node.js';
import { WarmStage } from '../../support/processes/warm-stage.js';

const PASSWORD = 'canary-password';

describe('users on a secured cluster', { timeout: 240_000 }, () => {
  const stage = new WarmStage();
  const file = (name: string): string => join(stage.dir, name);
  const NEW_PASSWORD = `--new-password-file ${file('password')}`;
  const as = (user: string): string => `--user ${user} --password-file ${file('password')}`;
  const nodes: RealNode[] = [];

  /** Runs a command as the admin, unless it names another login. Returns all its output. */
  async function kv(command: string, code = 0): Promise<string> {
    const end = await stage.command(command.split(' '), {
      env: { KV_TIMEOUT: '60s', KV_DIAL_TIMEOUT: '30s' },
    });
    const output = end.stdout + end.stderr;
    expect(end.code, `${command}: ${output}`).toBe(code);
    expect(output).not.toContain(PASSWORD);
    return output;
  }

  beforeAll(async () => {
    writeFileSync(file('password'), `${PASSWORD}\n`, { mode: 0o600 });
    await kv('cert init --name prod');
    await Promise.all([
      kv(`cert user admin --out ${file('admin')}`),
      ...['n1', 'n2'].map((name) => kv(`cert node ${name} localhost --out ${file(`tls-${name}`)}`)),
    ]);
    const first = await startNode(stage, 'n1', ['--init', '--tls-dir', file('tls-n1')]);
    const { listen } = first.ready;
    nodes.push(
      first,
      await startNode(stage, 'n2', ['--join', listen, '--tls-dir', file('tls-n2')]),
    );
    await kv(
      `context add prod -e ${listen} --ca ${file('admin/ca.crt')} --cert ${file('admin/admin.crt')}`,
    );
    await kv('namespace create orders');
  });

  afterAll(() => stage.clear());

  it.concurrent('get the roles that they are given, and no others', async () => {
    await kv(`user create app --role writer --namespace orders ${NEW_PASSWORD}`);
    await kv(`put k v -n orders ${as('app')}`);
    await kv('user grant app --role operator');
    await kv('user revoke app --role writer');
    expect(await kv(`get k -n orders ${as('app')}`, 77)).toContain('missing role: reader');
    expect(await kv(`ring owners k -n orders ${as('app')}`)).toContain('copies are not shown');
    await kv(`user passwd app ${NEW_PASSWORD} ${as('app')}`);
    await kv('user disable app');
    expect(await kv('user list')).toMatch(/app +disabled +set +operator \(all namespaces\)/);
    await kv('user enable app');
    await kv(`namespace create mine ${as('app')}`);
    expect(await kv('events --node n2')).toContain('namespace mine is created (by app from');
  });

  it.concurrent('cannot use the certificate of a deleted user with the same name', async () => {
    await kv(`user create ops --cert --out ${file('old')} --cert ${file('admin/admin.crt')}`);
    await kv('user delete ops', 7);
    await kv('user delete ops --confirm ops');
    await kv(`user create ops --cert --out ${file('new')}`);
    expect(await kv(`whoami --cert ${file('old/ops.crt')}`, 77)).toContain('is revoked');
    expect(await kv(`whoami --cert ${file('new/ops.crt')}`)).toMatch(/^ops\n/);
  });

  it('may cancel the repairs of their own namespace, and no others', async () => {
    await kv(`user create keeper --role operator --namespace orders ${NEW_PASSWORD}`);
    const start = async (flags: string): Promise<string> =>
      /r-[\da-f]{4}/.exec(await kv(`repair --detach ${flags}`))?.[0] ?? '';
    for (const flags of ['-n default', '--node n1'])
      await kv(`job cancel ${await start(flags)} ${as('keeper')}`, 77);
    const own = await start(`-n orders ${as('keeper')}`);
    expect(await kv(`job cancel ${own} ${as('keeper')}`)).toMatch(/^r-\w+ (cancelled|done)/);
  });

  it('are refused while they are disabled', async () => {
    await kv(`user create gone --role reader ${NEW_PASSWORD}`);
    await kv('user disable gone');
    expect(await kv(`get k -n orders ${as('gone')}`, 77)).toContain('disabled');
  });

  it('can be recovered through the data directory of a running node', async () => {
    await kv('user revoke-certs admin --confirm admin');
    await kv('user show admin', 77);
    const recover = `user recover admin --data-dir ${file('n2')} ${NEW_PASSWORD}`;
    await kv(`${recover} --timeout 60s`);
    expect(await kv(`user show admin ${as('admin')}`)).toMatch(/password +set/);
    await nodes[1]!.process.kill();
    expect(await kv(`${recover} --timeout 100ms`, 69)).toContain('no node took the request');
    expect(existsSync(file('n2/recover-user.json'))).toBe(false);
  });

  it('leave their passwords in no file or log, and their hashes in a private folder', async () => {
    for (const { process, ready } of nodes) {
      await process.kill();
      const leaks = readdirSync(ready.dataDir, { recursive: true, encoding: 'utf8' })
        .map((name) => join(ready.dataDir, name))
        .filter((path) => statSync(path).isFile() && readFileSync(path).includes(PASSWORD));
      expect(leaks).toEqual([]);
      expect(process.stdout + process.stderr).not.toContain(PASSWORD);
      expect(statSync(join(ready.dataDir, 'meta')).mode & 0o077).toBe(0);
    }
  });
});
