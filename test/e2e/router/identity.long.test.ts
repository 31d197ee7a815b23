import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import type { SecurityOptions } from '../../../src/client/credentials.js';
import { connect } from '../../../src/client/grpc/connect.js';
import {
  grpcCallerOf,
  GrpcClientTransport,
} from '../../../src/client/grpc/grpc-client-transport.js';
import type { ClientConnection } from '../../../src/client/transport.js';
import { asKvError, KvError } from '../../../src/core/errors.js';
import type { AuditRecord } from '../../../src/core/security/audit-views.js';
import { securitySummary } from '../../../src/core/security/security-summary.js';
import type { UserChange } from '../../../src/core/security/user-views.js';
import { KvService } from '../../../src/generated/kv/v1/kv.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { endpointOf, startNode, type RealNode } from '../../support/processes/real-node.js';
import { Stage } from '../../support/processes/stage.js';
import { realEnv } from '../../support/rpc/grpc-fixtures.js';
import {
  EXPIRED,
  testAuthority,
  writeTlsDir,
  type TlsFiles,
} from '../../support/security/certificates.js';
import { SocketClient } from '../../support/redis/socket-client.js';
import { LocalRouter } from './local-router.js';
import { defined } from '../../support/defined.js';

const MS = 20_000;
const POLL = { timeout: 30_000, interval: 50 };
const PASSWORD = 'correct-horse-battery';
const KEY = { namespace: 'default', key: utf8Encode('k'), level: '', trace: false };

const stage = new Stage();
const authority = await testAuthority();
const { ca } = authority;
const opened: { close(): unknown }[] = [];
const routers: LocalRouter[] = [];
let n1: RealNode;
let admin: ClientConnection;
let edge: LocalRouter;

function dial(address: string, login: SecurityOptions): ClientConnection {
  const connection = new GrpcClientTransport(realEnv(), login).connect(endpointOf(address));
  opened.push(connection);
  return connection;
}

async function clientOf(address: string, login: SecurityOptions): Promise<KvClient> {
  const client = await connect(address, { ...login, timeoutMs: MS });
  opened.push(client);
  return client;
}

function dirWith(files: TlsFiles, name: string, stem = 'router'): string {
  return writeTlsDir(join(stage.dir, `tls-${name}`), files, stem);
}

async function startRouter(files: TlsFiles | undefined, name: string): Promise<LocalRouter> {
  const router = new LocalRouter(n1.ready.listen, files && dirWith(files, name));
  routers.push(router);
  return await router.start();
}

/** Reads through a session, past the library's own cache. */
function cachedRead(connection: ClientConnection, retries = 8): Promise<string> {
  return new Promise((resolve) => {
    connection.operate({ ...KEY, kind: 'get', maxStaleMs: 3_600_000 }, MS, (result) => {
      // A session waits only 2 s for its login, and the library would then retry too.
      const isUnsent = result instanceof KvError && result.message.endsWith('before it was sent');
      if (isUnsent && retries > 0) resolve(cachedRead(connection, retries - 1));
      else if (result instanceof KvError) resolve(result.message);
      else resolve(result.kind === 'read' && result.found ? 'found' : 'absent');
    });
  });
}

async function cacheHits(): Promise<number> {
  const text = await edge.worker.metrics.registry.metrics();
  return Number(/^kv_router_cache_hits_total (\d+)/m.exec(text)?.[1]);
}

async function warm(connection: ClientConnection): Promise<void> {
  const before = await cacheHits();
  await expect.poll(() => cachedRead(connection).then(cacheHits), POLL).toBeGreaterThan(before);
}

function change(user: UserChange): Promise<unknown> {
  return defined(admin.users).change({ nowMs: Date.now(), ...user }, MS);
}

async function audited(data: boolean, user: string): Promise<readonly AuditRecord[]> {
  return defined(await admin.audit({ data, user, sinceMs: 0, forwards: false }, MS)).records;
}

const messageOf = (error: unknown): string => asKvError(error).message;

beforeAll(async () => {
  const tls = await authority.user('admin');
  n1 = await startNode(stage, 'n1', [
    '--init',
    '--tls-dir',
    dirWith(await authority.node('n1'), 'n1', 'node'),
  ]);
  admin = dial(n1.ready.listen, { tls });
  const redis = { name: 'redis', mode: 'serial', defaultLevel: 'serial' } as const;
  const namespace = { ...redis, replication: undefined, defaultTtlMs: undefined };
  await admin.changeNamespace({ action: 'create', namespace }, MS);
  await (await clientOf(n1.ready.listen, { tls })).put('k', 'v');
  edge = await startRouter(await authority.router('edge'), 'edge');
});

afterAll(async () => {
  for (const one of opened) one.close();
  await Promise.all(routers.map(({ worker }) => worker.drain()));
  await stage.clear();
});

describe('a caller behind a router', { timeout: 120_000 }, () => {
  it.for([
    ['writer', 'describe status get exists scan owners unary-get put delete add unary-put'],
    ['reader', 'describe status get exists scan owners unary-get'],
    ['operator', 'describe status'],
  ] as const)('gets the methods of a %s, and no others', async ([role, allowed]) => {
    await change({ action: 'create', name: role, roles: [role] });
    const tls = await authority.user(role);
    const kv = await clientOf(edge.address, { tls });
    const unary = grpcCallerOf(dial(edge.address, { tls }), undefined);
    const none = new Uint8Array(0);
    const calls = {
      describe: () => kv.describe(),
      status: () => kv.status(),
      get: () => kv.get('k', { maxStaleMs: 3_600_000 }),
      exists: () => kv.exists('k', { maxStaleMs: 3_600_000 }),
      scan: () => kv.scan()[Symbol.asyncIterator]().next(),
      owners: () => dial(edge.address, { tls }).owners(KEY.key, { offline: false }, MS),
      'unary-get': () => unary.unary(KvService.get, { ...KEY, etag: none }, MS),
      put: () => kv.put('own', 'v'),
      delete: () => kv.delete('own'),
      add: () => kv.add('count', 1, { namespace: 'redis' }),
      'unary-put': () =>
        unary.unary(KvService.put, { ...KEY, value: utf8Encode('v'), version: none }, MS),
    };
    for (const [name, call] of Object.entries(calls)) {
      const end = await call().then(() => 'ok', messageOf);
      expect(end, name).toMatch(allowed.split(' ').includes(name) ? /^ok$/ : /missing role/);
    }
    const drain = dial(edge.address, { tls }).drain(true, MS);
    expect(await drain.catch(messageOf)).toContain('this is a router');
  });

  it('is refused without a valid login', async () => {
    const stranger = await (await testAuthority()).user('admin');
    const logins: readonly (readonly [SecurityOptions, string])[] = [
      [{}, 'requires TLS'],
      [{ tls: { ca } }, 'requires a login'],
      [{ tls: { ca }, user: 'admin', password: PASSWORD }, 'wrong user name or password'],
      [{ tls: { ...stranger, ca } }, 'from another authority'],
      [{ tls: await authority.user('admin', EXPIRED) }, 'expired'],
      [{ tls: await authority.user('nobody') }, 'there is no user'],
      [{ tls: await authority.node('admin') }, "a node's certificate is not a login"],
      [{ tls: await authority.router('admin') }, "a router's certificate is not a login"],
    ];
    await warm(dial(edge.address, { tls: await authority.user('admin') }));
    for (const [login, refusal] of logins)
      expect(await cachedRead(dial(edge.address, login))).toContain(refusal);
  });

  it.for([
    ['revoke', 'missing role: reader'],
    ['disable', 'is disabled'],
    ['revoke-certs', 'is revoked'],
    ['delete', 'is revoked'],
    ['set-password', 'wrong user name or password'],
  ] as const)('loses a warm cache after %s', async ([action, refusal]) => {
    const name = `before-${action}`;
    const password = action === 'set-password' ? PASSWORD : undefined;
    await change({ action: 'create', name, roles: ['reader'], password });
    const login = password
      ? { tls: { ca }, user: name, password }
      : { tls: await authority.user(name) };
    const connection = dial(edge.address, login);
    await warm(connection);
    const roles = action === 'revoke' ? (['reader'] as const) : [];
    await change({ action, name, roles, password: password && `new-${password}` });
    await expect.poll(() => cachedRead(connection), POLL).toContain(refusal);
  });

  it('is audited with its address and the router, and ends its Redis connection', async () => {
    await admin.changeAudit({ data: 'all' }, MS);
    await change({ action: 'create', name: 'app', roles: ['reader'], password: PASSWORD });
    const redis = await SocketClient.open(edge.redis, { ca });
    const commands = ['GET a', 'AUTH app wrong', `AUTH app ${PASSWORD}`, 'GET a', 'SET a 1'];
    const replies = (await redis.pipeline(commands)).map((reply) => String(reply).split(' ')[0]);
    expect(replies).toEqual(['-NOAUTH', '-WRONGPASS', '+OK', 'null', '-NOPERM']);
    const by = { router: 'edge', address: `127.0.0.1:${redis.socket.localPort ?? 0}` };
    await expect
      .poll(() => audited(false, 'app'), POLL)
      .toMatchObject([
        { ...by, action: 'login', outcome: 'refused' },
        { ...by, action: 'data.put', outcome: 'refused' },
      ]);
    expect(await audited(true, 'app')).toMatchObject([{ ...by, outcome: 'ok' }]);
    await change({ action: 'disable', name: 'app' });
    // It resolves when the router closes the connection.
    await redis.take();
  });
});

describe('a router', { timeout: 120_000 }, () => {
  it('does not start with files that are not a valid pair for a router', async () => {
    const cases = [
      [await authority.node('n1'), 'node', 'is for node n1, but this is a router'],
      [await authority.user('app'), 'app', 'is for user app, but this is a router'],
      [await authority.router('old', EXPIRED), 'router', 'expired on'],
      [{ ...(await (await testAuthority()).router('edge')), ca }, 'router', 'not in ca.crt'],
    ] as const;
    for (const [at, [files, stem, problem]] of cases.entries())
      expect(() => new LocalRouter(n1.ready.listen, dirWith(files, `bad${at}`, stem))).toThrow(
        problem,
      );
  });

  it('says in one line why nodes refuse it, and is not ready', async () => {
    const foreign = await (await testAuthority()).router('edge');
    const cases = [
      [undefined, 'the cluster requires TLS: restart the router with a certificate'],
      [foreign, "from another authority. Install its cluster's ca.crt in --tls-dir"],
      [
        { ...foreign, ca: foreign.ca + ca },
        'refused the router: the certificate is from another authority',
      ],
      [
        await authority.router('edge', { cluster: 'other' }),
        'is for cluster "other", but this is kv',
      ],
    ] as const;
    for (const [at, [files, problem]] of cases.entries()) {
      const router = await startRouter(files, `refused${at}`);
      await expect.poll(router.state, POLL).toContain(problem);
      expect(router.errors()).toEqual([expect.stringContaining(problem)]);
    }
  });

  it('keeps its clients while the stage changes, and shows the anonymous ones', async () => {
    const setStage = (to: 'off' | 'optional' | 'required'): Promise<unknown> =>
      defined(admin.security).setStage({ stage: to, skipDown: false, dryRun: false }, MS);
    const known = dial(edge.address, { tls: await authority.user('admin') });
    await setStage('optional');
    await setStage('off');
    const plain = await startRouter(undefined, 'plain');
    await expect.poll(plain.state, POLL).toBe('ready');
    const [behindPlain, behindEdge] = [
      dial(plain.address, {}),
      dial(edge.address, { tls: { ca } }),
    ];
    await setStage('optional');
    for (const connection of [known, behindEdge]) await warm(connection);
    await expect.poll(() => cachedRead(behindPlain), POLL).toBe('found');
    const summary = async (): Promise<unknown> => securitySummary((await admin.status(MS)).nodes);
    await expect.poll(summary, POLL).toMatchObject({
      routers: [{ name: 'edge', workers: 1 }],
      anonymousClients: expect.arrayContaining([expect.objectContaining({ tls: true })]) as unknown,
    });
    await setStage('required');
    await expect.poll(() => cachedRead(behindEdge), POLL).toContain('requires a login');
    await expect.poll(() => cachedRead(behindPlain), POLL).toContain('requires TLS');
    await warm(known);
  });

  it('stops serving its cache when it is revoked, and returns with a new certificate', async () => {
    const connection = dial(edge.address, { tls: await authority.user('admin') });
    await warm(connection);
    await defined(admin.security).revokeRouter('edge', MS, Date.now());
    await expect.poll(edge.state, POLL).toContain('the certificate of router edge is revoked');
    expect(await cachedRead(connection)).not.toBe('found');
    dirWith(await authority.router('edge', { nowMs: Date.now() + 2_000 }), 'edge');
    edge.worker.reloadTls();
    await expect.poll(edge.state, POLL).toBe('ready');
    await warm(connection);
  });
});
