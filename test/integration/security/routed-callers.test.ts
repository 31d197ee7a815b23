import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  grpcCallerOf,
  GrpcClientTransport,
} from '../../../src/client/grpc/grpc-client-transport.js';
import type { ClientConnection } from '../../../src/client/transport.js';
import { asKvError, KvError } from '../../../src/core/errors.js';
import type { MetadataChange } from '../../../src/core/metadata/cluster-metadata.js';
import { formatOf } from '../../../src/core/metadata/metadata-format.js';
import { permits } from '../../../src/core/security/rights.js';
import {
  parseProof,
  routedCaller,
  type RoutedCaller,
} from '../../../src/core/security/routed-caller.js';
import { AdminService } from '../../../src/generated/kv/v1/admin.js';
import { UsersService } from '../../../src/generated/kv/v1/users.js';
import { realEnv } from '../../support/rpc/grpc-fixtures.js';
import type { TlsFiles } from '../../support/security/certificates.js';
import { openSecuredPort, type SecuredPort } from '../../support/security/secured-port.js';
import { cheapHash, putUser } from '../../support/security/users.js';
import { defined } from '../../support/defined.js';

const MS = 20_000;
const CLIENT = '192.0.2.7:4000';
const KEY = { namespace: 'default', key: Uint8Array.of(1), level: '', trace: false };

let port: SecuredPort;
let router: ClientConnection;
let connections: ClientConnection[];

function dial(tls: TlsFiles | undefined): ClientConnection {
  const transport = new GrpcClientTransport(realEnv(), { tls });
  const connection = transport.connect({ host: '127.0.0.1', port: port.port });
  connections.push(connection);
  return connection;
}

function user(name: string): RoutedCaller {
  const subject = { cluster: 'test', kind: 'user', name, issuedMs: Date.now() - 600_000 } as const;
  return routedCaller({ kind: 'certificate', subject }, CLIENT);
}

function revocation(holder: 'router' | 'node', name: string): MetadataChange {
  return { kind: 'revoke-certs', holder, name, certsSince: Date.now() + 1_000 };
}

/** Resolves to `ok`, or to the message of the refusal. */
function run(
  connection: ClientConnection,
  kind: 'get' | 'delete',
  caller: RoutedCaller | undefined,
): Promise<string> {
  return new Promise((resolve) => {
    connection.operate({ ...KEY, kind, version: undefined, caller }, MS, (result) =>
      resolve(result instanceof KvError ? result.message : 'ok'),
    );
  });
}

const messageOf = (error: unknown): string => asKvError(error).message;

beforeEach(async () => {
  connections = [];
  port = await openSecuredPort();
  const password = await cheapHash('right');
  port.apply(putUser('ana', { grants: [{ role: 'reader' }], password }), {
    kind: 'set-stage',
    stage: 'required',
  });
  router = dial(await port.authority.router('edge'));
});

afterEach(() => {
  for (const connection of connections) connection.close();
  port.close();
});

describe('a node that a router calls', () => {
  it('gives each operation the roles of its own caller, and none to the router', async () => {
    expect(await run(router, 'get', user('ana'))).toBe('ok');
    expect(await run(router, 'delete', user('admin'))).toBe('ok');
    expect(await run(router, 'delete', user('ana'))).toContain('missing role: writer');
    expect(await run(router, 'get', undefined)).toContain("a router's certificate is not a login");
    expect(await run(router, 'get', routedCaller({ kind: 'none', tls: true }, CLIENT))).toContain(
      'requires a login',
    );
    const caller = { user: 'ana', address: CLIENT, router: 'edge' };
    expect(port.requests[0]?.context.caller).toMatchObject(caller);
    expect(port.observed[0]).toMatchObject({ caller, action: 'write' });
  });

  it('lets no caller change the cluster, or even their own password', async () => {
    const login = { address: CLIENT, proof: '', user: 'ana', password: 'right' };
    const { proof } = await defined(router.logins).check(login, MS);
    const ana = grpcCallerOf(router, routedCaller(parseProof(proof), CLIENT));
    const admin = grpcCallerOf(router, user('admin'));
    const change = { action: 'set-password', name: 'ana', password: 'a new password' };
    const drain = { node: 'n2', method: 'Drain', request: new Uint8Array(0), order: true };
    const calls = [
      admin.unary(AdminService.drain, { drained: true }, MS),
      admin.unary(AdminService.forward, drain, MS),
      admin.unary(UsersService.listUsers, {}, MS),
      ana.unary(UsersService.changeUser, { ...change, roles: [], namespaces: [] }, MS),
    ];
    for (const end of await Promise.all(calls.map((call) => call.catch(messageOf))))
      expect(end).toContain('a router can only view, read and write');
  });

  it('takes a proof from no other connection', async () => {
    port.apply({ kind: 'set-stage', stage: 'optional' });
    for (const tls of [undefined, await port.authority.user('admin')]) {
      const other = dial(tls);
      const refusal = "this request needs a router's certificate";
      expect(await run(other, 'get', user('ana'))).toBe(refusal);
      const whoAmI = grpcCallerOf(other, user('ana')).unary(UsersService.whoAmI, {}, MS);
      expect(await whoAmI.catch(messageOf)).toBe(refusal);
    }
    const node = dial(await port.authority.node('edge'));
    expect(await run(node, 'get', user('ana'))).toContain("a node's certificate is not a login");
    expect(port.requests).toEqual([]);
  });

  it.for(['[', '["ana"]', '["test","user","ana","0"]', `["${'a'.repeat(2000)}","salt"]`])(
    'refuses a malformed proof, and keeps the session (%#)',
    async (key) => {
      expect(await run(router, 'get', { ...user('ana'), key })).toContain('malformed');
      expect(await run(router, 'get', user('ana'))).toBe('ok');
    },
  );

  it("applies a user's revocation at once, and keeps the router's connection", async () => {
    const ana = user('ana');
    expect(await run(router, 'get', ana)).toBe('ok');
    port.apply(putUser('ana', { disabled: true }));
    expect(await run(router, 'get', ana)).toContain('user ana is disabled');
    const { rights } = await defined(router.logins).recheck(
      { proofs: [ana.key, user('admin').key], anonymousClients: [] },
      MS,
    );
    expect(rights.map((one) => permits(one, 'read'))).toEqual([false, true]);
    expect(permits(rights[1]!, 'change-cluster')).toBe(false);
  });

  it('refuses all callers of a revoked router, and only of that one', async () => {
    const [admin, other] = [user('admin'), dial(await port.authority.router('other'))];
    expect(await run(router, 'get', admin)).toBe('ok');
    port.apply(revocation('router', 'edge'));
    expect(await run(router, 'get', admin)).toContain('certificate of router edge is revoked');
    expect(await run(other, 'get', admin)).toBe('ok');
    expect(formatOf(revocation('router', 'edge'))).toBe(7);
    expect(formatOf(revocation('node', 'n1'))).toBe(6);
  });

  it("limits failed logins by the client's address, and audits them", async () => {
    const logIn = async (password: string, address = CLIENT): Promise<string | undefined> => {
      const login = { address, proof: '', user: 'ana', password };
      return (await defined(router.logins).check(login, MS)).rights.refusal?.message;
    };
    for (let guess = 0; guess < 5; guess++)
      expect(await logIn(`guess ${guess}`)).toBe('wrong user name or password');
    expect(await logIn('another guess')).toContain('too many failed logins');
    expect(await logIn('another guess', '192.0.2.8:4000')).toBe('wrong user name or password');
    expect(await logIn('right', '192.0.2.8:4000')).toBeUndefined();
    expect(port.observed[0]).toMatchObject({
      action: 'login',
      caller: { user: 'ana', address: CLIENT, router: 'edge' },
    });
    expect(JSON.stringify(port.observed)).not.toMatch(/guess|right"/);
  });
});
