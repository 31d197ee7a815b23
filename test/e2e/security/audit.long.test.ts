import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import { connect } from '../../../src/client/grpc/connect.js';
import type { AuditRecord } from '../../../src/core/security/audit-views.js';
import { ACTIVE_TEXT, TOOK_EFFECT } from '../../support/active-text.js';
import { startNode, type RealNode } from '../../support/processes/real-node.js';
import type { CommandEnd } from '../../support/processes/stage.js';
import { WarmStage } from '../../support/processes/warm-stage.js';
import { testAuthority, writeTlsDir } from '../../support/security/certificates.js';

const CANARY = 'canary-7f3a91c2e8';

const stage = new WarmStage();
/** Everything that commands have printed. */
const printed: string[] = [];
let n1: RealNode;
let n2: RealNode;
let admin: KvClient;

beforeAll(async () => {
  const authority = await testAuthority();
  const tls = await authority.user('admin');
  writeTlsDir(stage.dir, tls, 'admin');
  writeTlsDir(stage.dir, await authority.user(ACTIVE_TEXT), 'odd');
  const start = async (name: string, flags: readonly string[]): Promise<RealNode> => {
    const dir = writeTlsDir(join(stage.dir, `${name}-tls`), await authority.node(name));
    const typical = ['--tls-dir', dir, '--log-level', 'debug', '--metrics-access', 'open'];
    return await startNode(stage, name, [...typical, ...flags]);
  };
  n1 = await start('n1', ['--init', '--log-format', 'pretty']);
  n2 = await start('n2', ['--join', n1.ready.listen]);
  admin = await connect(n1.ready.listen, { tls });
  writeFileSync(join(stage.dir, 'password'), CANARY, { mode: 0o600 });
  return () => admin.close();
});

afterAll(() => stage.clear());

type Login = Readonly<Record<string, string>>;

const ADMIN: Login = { KV_CERT: 'admin.crt' };
const ANA: Login = { KV_USER: 'ana', KV_PASSWORD: CANARY };

function options(login: Login): { readonly cwd: string; readonly env: Login } {
  return {
    cwd: stage.dir,
    env: {
      KV_ENDPOINTS: n1.ready.listen,
      KV_CA: 'ca.crt',
      KV_DEBUG: '1',
      KV_TIMEOUT: '30s',
      KV_DIAL_TIMEOUT: '30s',
      ...login,
    },
  };
}

async function kv(line: string, login = ADMIN, exit = 0): Promise<CommandEnd> {
  const end = await stage.command(line.split(' '), options(login));
  printed.push(end.stdout, end.stderr);
  expect(end.code, `${line}: ${end.stderr}`).toBe(exit);
  return end;
}

async function audited(filter: string): Promise<readonly AuditRecord[]> {
  const { stdout } = await kv(`events --audit --json ${filter}`);
  return (JSON.parse(stdout) as { result: { records: AuditRecord[] } }).result.records;
}

function filesUnder(...path: readonly string[]): readonly Buffer[] {
  const dir = join(stage.dir, ...path);
  return readdirSync(dir, { recursive: true, encoding: 'utf8' })
    .map((name) => join(dir, name))
    .filter((file) => !file.includes('ballast') && statSync(file).isFile())
    .map((file) => readFileSync(file));
}

describe('the audit log of a secure cluster', () => {
  it('says who made each change, on whichever node, and shows a metadata entry once', async () => {
    await kv('user create ana --role operator --new-password-file password');
    await kv(`namespace create orders -e ${n2.ready.listen}`, ANA);
    await kv('storage flush --node n2', ANA);
    const records = await audited('--by ana');
    expect(records.filter(({ action }) => action.startsWith('metadata'))).toHaveLength(1);
    expect(records.filter(({ action }) => !action.startsWith('metadata'))).toMatchObject([
      { node: 'n2', action: 'namespace.create', target: 'orders level=quorum', outcome: 'ok' },
      { node: 'n1', action: 'storage.start', target: 'flush on n2' },
    ]);
    expect((await kv('events --node n1')).stdout).toContain(
      'orders is created (by ana from 127.0.0.1',
    );
  });

  it('follows refusals and failed logins, and is closed to an operator', async () => {
    await kv('events --audit', ANA, 77);
    const follower = stage.kv(
      'events --audit --outcome refused -f --interval 100ms'.split(' '),
      options(ADMIN),
    );
    await follower.line(/refused +audit \(by ana from/);
    await Promise.all([
      kv(`put k ${CANARY} -n orders`, ANA, 77),
      kv('security audit --data off', ANA, 77),
      kv('status', { ...ANA, KV_PASSWORD: `${CANARY}x` }, 77),
      kv('status', { KV_USER: CANARY, KV_PASSWORD: 'swapped with the name' }, 77),
      stage.command(['status', '-e', n1.ready.peer], options(ADMIN)),
    ]);
    for (const line of [
      /data.put orders \(by ana/,
      /login \(by ana/,
      /login \(from/,
      /connect.peer/,
    ])
      await follower.line(line);
    await follower.kill();
    expect(follower.stdout.match(/refused +audit \(/g)).toHaveLength(1);
  });

  it('records data only on request, and finds a hashed key', async () => {
    await admin.put('cart:9', 'private');
    await kv('security audit --data writes');
    await Promise.all([kv('put cart:9 private'), kv('put cart:10 private')]);
    expect(await audited('--for-key cart:9')).toMatchObject([
      { user: 'admin', action: 'data.put' },
    ]);
    expect(Buffer.concat(filesUnder('n1', 'audit')).toString()).not.toMatch(/cart|private/);
  });

  it('keeps keys and names as text in commands, logs and metrics', async () => {
    await kv('security audit --keys plain');
    await stage.command(['put', ACTIVE_TEXT, 'v'], options(ADMIN));
    expect(await audited('--data --limit 1')).toMatchObject([{ key: `text:${ACTIVE_TEXT}` }]);
    const odd = { KV_CERT: 'odd.crt' };
    await kv('status', odd, 77);
    await stage.command(['status', '-e', n1.ready.peer], options(odd));
    await n1.process.line(/forged/);
    await expect(admin.get('k', { namespace: ACTIVE_TEXT })).rejects.toThrow();
    await Promise.all(
      ['events --audit --data', 'events --audit', 'events', 'scan'].map((line) => kv(line)),
    );
    const metrics = await (await fetch(`http://${n1.ready.http}/metrics`)).text();
    expect(metrics).toMatch(/^kv_audit_records_total\{log="changes"\} [1-9]/m);
    printed.push(metrics);
    const logs = [n1.process.stdout, n2.process.stdout, ...filesUnder('n1', 'audit').map(String)];
    for (const text of [...printed, ...logs])
      expect(text.replaceAll('\t', ' ')).not.toMatch(TOOK_EFFECT);
  });

  it('has let the password into no file, log, event, metric or error', async () => {
    await kv('user passwd ana --new-password-file password', ANA);
    expect(await audited('--action user')).toMatchObject([
      { user: 'admin', action: 'user.create', target: 'ana roles=operator' },
      { user: 'ana', action: 'user.set-password' },
    ]);
    await kv('events --limit 0');
    const everything = [
      ...printed,
      ...[n1, n2].flatMap(({ process, ready }) => [
        process.stdout,
        process.stderr,
        ...filesUnder(ready.name),
      ]),
    ];
    const forms = [
      CANARY,
      Buffer.from(CANARY).toString('hex'),
      Buffer.from(`ana:${CANARY}`).toString('base64'),
    ];
    expect(
      everything.filter((one) => forms.some((form) => one.includes(form))).map(String),
    ).toEqual([]);
  });

  it('alerts when it cannot be written, while changes go on', async () => {
    const folder = join(stage.dir, 'n2', 'audit');
    rmSync(folder, { recursive: true });
    writeFileSync(folder, '');
    await kv(`namespace create later -e ${n2.ready.listen}`);
    expect((await kv('status --json')).stdout).toContain('KV_AUDIT_INCOMPLETE');
    rmSync(folder);
    await n2.process.line(/audit log is being written again/);
    expect(String(filesUnder('n2', 'audit'))).toContain('"target":"later ');
  });

  it('still names the author of a change when the node that took it is dead', async () => {
    await n2.process.kill();
    const { stdout, stderr } = await kv('events --audit --by ana');
    expect(stdout).toContain('namespace orders is created (by ana');
    expect(stderr).toContain('warning: n2');
  });
});
