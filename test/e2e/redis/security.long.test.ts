import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { AuditRecord } from '../../../src/core/security/audit-views.js';
import { startNode, type RealNode } from '../../support/processes/real-node.js';
import { WarmStage } from '../../support/processes/warm-stage.js';
import { testAuthority, writeTlsDir, type TlsFiles } from '../../support/security/certificates.js';
import { SocketClient } from '../../support/redis/socket-client.js';

const PASSWORD = 'correct-horse-battery';

const stage = new WarmStage();
let n1: RealNode;
let admin: TlsFiles;

async function kv(line: string): Promise<string> {
  const env = { KV_ENDPOINTS: n1.ready.listen, KV_CA: 'ca.crt', KV_CERT: 'admin.crt' };
  const { code, stdout, stderr } = await stage.command(line.split(' '), { cwd: stage.dir, env });
  expect(code, stderr).toBe(0);
  return stdout;
}

async function audited(filter: string): Promise<readonly AuditRecord[]> {
  const stdout = await kv(`events --audit --json ${filter}`);
  return (JSON.parse(stdout) as { result: { records: AuditRecord[] } }).result.records;
}

function open(tls?: Partial<TlsFiles>): Promise<SocketClient> {
  return SocketClient.open(n1.ready.redis, tls);
}

function matching(...patterns: readonly (RegExp | string)[]): unknown[] {
  return patterns.map((one): unknown =>
    typeof one === 'string' ? one : expect.stringMatching(one),
  );
}

beforeAll(async () => {
  const authority = await testAuthority();
  admin = await authority.user('admin');
  writeTlsDir(stage.dir, admin, 'admin');
  writeFileSync(join(stage.dir, 'password'), PASSWORD, { mode: 0o600 });
  const dir = writeTlsDir(join(stage.dir, 'tls'), await authority.node('n1'));
  n1 = await startNode(stage, 'n1', ['--init', '--tls-dir', dir, '--redis-listen', '127.0.0.1:0']);
  await kv('namespace create redis --mode serial');
  await kv('user create app --role writer --new-password-file password');
  await kv('user create default --role reader --namespace redis --new-password-file password');
  await kv('security audit --data writes');
});

afterAll(() => stage.clear());

describe('the Redis port of a secure node', () => {
  it('needs a login, and TLS for a password', async () => {
    const plain = await (await open()).pipeline(['GET a', `AUTH app ${PASSWORD}`]);
    expect(plain).toEqual(matching(/^-NOAUTH .*TLS/, /^-WRONGPASS .*TLS/));
    const client = await open({ ca: admin.ca });
    const steps = ['PING', 'HELLO 3', 'AUTH app wrong', `HELLO 2 AUTH app ${PASSWORD}`];
    expect(await client.pipeline([...steps, ['SET', 'a', 'v'.repeat(20_000)]])).toEqual([
      ...matching('-NOAUTH Authentication required.', /^-NOAUTH HELLO/),
      '-WRONGPASS invalid username-password pair or user is disabled.',
      expect.arrayContaining(['standalone']),
      '+OK',
    ]);
    await client.write('RESET\r\n*11\r\n');
    expect(await client.take()).toEqual(matching('+RESET', /unauthenticated multibulk length/));
  });

  it('takes a certificate as a login, and creates a namespace only for an operator', async () => {
    const writer = await open({ ca: admin.ca });
    expect(await writer.pipeline([`AUTH app ${PASSWORD}`, 'SELECT 1', 'SET a 1'])).toEqual(
      matching('+OK', '+OK', /not applied: .*kv namespace create redis-1 --mode serial/),
    );
    const client = await open(admin);
    client.socket.end('SELECT 1\nSET a 1\nCLIENT LIST\n');
    expect(await client.take()).toEqual(matching('+OK', '+OK', /^id=[^\n]* user=admin [^\n]*\n$/));
    expect(await writer.call('GET a')).toBe('1');
  });

  it('applies the roles of the user named default', async () => {
    const client = await open({ ca: admin.ca });
    const steps = [`AUTH ${PASSWORD}`, 'ECHO in', 'SET a 1', 'FLUSHALL', 'SELECT 1', 'SCAN 0'];
    expect(await client.pipeline(steps)).toEqual(
      matching('+OK', 'in', /^-NOPERM .*writer/, /^-NOPERM/, '+OK', /^-NOPERM .*reader/),
    );
  });

  it('audits logins, refusals, writes and a new namespace', async () => {
    for (const [tls, steps] of [
      [{ ca: admin.ca }, ['AUTH app wrong', `AUTH app ${PASSWORD}`, 'SET audited 1']],
      [{ ca: admin.ca }, [`AUTH ${PASSWORD}`, 'SET audited 2']],
      [admin, ['SELECT 2', 'SET audited 3']],
    ] as const)
      await (await open(tls)).pipeline(steps);
    const records = [...(await audited('--since 1h')), ...(await audited('--since 1h --data'))];
    expect(records).toEqual(
      expect.arrayContaining(
        [
          { user: 'app', action: 'login', outcome: 'refused' },
          { user: 'default', action: 'data.put', outcome: 'refused' },
          { user: 'admin', action: 'namespace.create', target: 'redis-2', outcome: 'ok' },
          { user: 'app', action: 'data.put', target: 'redis', outcome: 'ok' },
        ].map((fields): unknown => expect.objectContaining(fields)),
      ),
    );
  });

  it('closes the connections of a user who is disabled', async () => {
    await kv('user create former --role reader --new-password-file password');
    const client = await open({ ca: admin.ca });
    expect(await client.call(`AUTH former ${PASSWORD}`)).toBe('+OK');
    await kv('user disable former');
    expect(await client.take()).toEqual([]);
  });
});
