import { inspect } from 'node:util';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { SecurityOptions } from '../../../src/client/credentials.js';
import { GrpcClientTransport } from '../../../src/client/grpc/grpc-client-transport.js';
import type { ClientConnection } from '../../../src/client/transport.js';
import { KvError } from '../../../src/core/errors.js';
import type { AdminCall } from '../../../src/core/messages.js';
import type { MetadataChange } from '../../../src/core/metadata/cluster-metadata.js';
import type { User } from '../../../src/core/security/security-state.js';
import { AdminService } from '../../../src/generated/kv/v1/admin.js';
import { KvService } from '../../../src/generated/kv/v1/kv.js';
import { UsersService } from '../../../src/generated/kv/v1/users.js';
import { hashPassword } from '../../../src/host/security/scrypt.js';
import { SystemClock } from '../../../src/host/system-clock.js';
import { realEnv } from '../../support/rpc/grpc-fixtures.js';
import { EXPIRED, NOT_YET_VALID, testAuthority } from '../../support/security/certificates.js';
import { openSecuredPort, rawCall, type SecuredPort } from '../../support/security/secured-port.js';
import { cheapHash, putUser } from '../../support/security/users.js';

const PASSWORD = 'canary: pässword';
const HASH = await cheapHash(PASSWORD);
const GET = { path: KvService.get.path };
const PATIENT = { timeout: 30_000 };

/** The user `app`, who reads the namespace `default`. */
function app(fields: Partial<User> = {}): MetadataChange {
  const grants = [{ role: 'reader', namespaces: [1] }] as const;
  return putUser('app', { grants, password: HASH, ...fields });
}

class ShiftedClock extends SystemClock {
  aheadMs = 0;

  override wallMs(): number {
    return super.wallMs() + this.aheadMs;
  }
}

let clock: ShiftedClock;
let starting: KvError | undefined;
let port: SecuredPort;
let forwarded: AdminCall[];
let response: PromiseWithResolvers<void>;
const connections: ClientConnection[] = [];

beforeEach(async () => {
  forwarded = [];
  response = Promise.withResolvers();
  clock = new ShiftedClock();
  starting = undefined;
  port = await openSecuredPort({
    access: { clock, notStarted: () => starting },
    forward: async (_, call) => {
      forwarded.push(call);
      await response.promise;
      return { kind: 'failed', error: new KvError('KV_PLAN_REFUSED', 'refused by the target') };
    },
    admin: {
      async *watch(_, signal) {
        await new Promise((resolve) => signal.addEventListener('abort', resolve));
        yield* [];
      },
    },
  });
  port.apply(app(), { kind: 'set-stage', stage: 'required' });
});

afterEach(() => {
  for (const connection of connections.splice(0)) connection.close();
  port.close();
});

function connect(login: SecurityOptions, dialMs = 30_000): ClientConnection {
  const transport = new GrpcClientTransport(realEnv(), { dialMs, ...login });
  const connection = transport.connect({ host: '127.0.0.1', port: port.port });
  connections.push(connection);
  return connection;
}

/** Runs an operation in the connection's session. */
function operate(session: ClientConnection, kind: 'get' | 'delete', namespace = '') {
  const request = { kind, namespace, key: Uint8Array.of(1), level: '', trace: false };
  return new Promise<string>((resolve) => {
    session.operate({ version: undefined, ...request }, 30_000, (result) =>
      resolve(result instanceof KvError ? `${result.code}: ${result.message}` : 'OK'),
    );
  });
}

describe('a starting node', () => {
  it('lets no call reach its handler', async () => {
    starting = new KvError('KV_NOT_READY', 'the node is starting');
    const client = port.dial(await port.authority.user('admin'));
    expect(await rawCall(client, { path: AdminService.status.path })).toContain('is starting');
  });
});

describe('a certificate', () => {
  it('stops working on open connections when it expires', async () => {
    const session = connect({ tls: await port.authority.user('app', { lifetimeMs: 3_600_000 }) });
    expect(await operate(session, 'get')).toBe('OK');
    clock.aheadMs = 2 * 3_600_000;
    await expect(session.status(30_000)).rejects.toThrow('the certificate has expired');
    port.server.reviewCallers();
    await expect.poll(() => port.server.streams(), PATIENT).toBe(0);
  });

  it('is refused with the reason, even while anonymous clients are accepted', async () => {
    port.apply({ kind: 'set-stage', stage: 'optional' });
    const cases = [
      [await port.authority.user('admin', EXPIRED), 'expired on'],
      [await port.authority.user('admin', NOT_YET_VALID), 'is valid from'],
      [await (await testAuthority('test')).user('admin'), 'another authority'],
    ] as const;
    for (const [files, reason] of cases)
      expect(await rawCall(port.dial(files), GET)).toMatch(new RegExp(`^KV_FORBIDDEN.*${reason}`));
    expect(port.requests).toEqual([]);
  });
});

describe('a password', () => {
  it('may take longer to check than the dial timeout', async () => {
    const password = 'hashed at full cost';
    const session = connect({ tls: { ca: port.authority.ca }, user: 'app', password }, 20);
    await expect.poll(() => session.status(30_000).catch(String), PATIENT).toContain('wrong user');
    port.apply(app({ password: await hashPassword(password) }));
    expect(await operate(session, 'get')).toBe('OK');
  });

  it('outranks a certificate, but only in the calls that carry it', async () => {
    const client = port.dial(await port.authority.user('admin'));
    expect(await rawCall(client, { ...GET, basic: `app:${PASSWORD}` })).toBe('OK');
    expect(await rawCall(client, { ...GET, basic: 'app:wrong' })).toContain('wrong user name or');
    expect(await rawCall(client, GET)).toBe('OK');
    expect(port.requests.map(({ context }) => context.caller.user)).toEqual(['app', 'admin']);
  });

  it('is refused without TLS, and for a user who has none', async () => {
    const plain = await rawCall(port.dial('plain'), { ...GET, basic: `app:${PASSWORD}` });
    expect(plain).toBe('KV_FORBIDDEN: this node requires TLS');
    for (const basic of ['admin:', 'admin', ':'])
      expect(await rawCall(port.dial({}), { ...GET, basic })).toContain('wrong user name or');
  });

  it('lets its user change that password and nothing else, unseen by the observer', async () => {
    const { path, requestSerialize } = UsersService.changeUser;
    const change = (action: string, name: string): Promise<string> => {
      const fields = { action, name, roles: ['admin'], namespaces: [], password: 'canary' };
      const request = requestSerialize(fields);
      return rawCall(port.dial({}), { path, request, basic: `app:${PASSWORD}` });
    };
    expect(await change('set-password', 'app')).toContain('a password must have 8');
    expect(await change('set-password', 'admin')).toContain('missing role: admin');
    expect(await change('grant', 'app')).toContain('missing role: admin');
    expect(port.observed).toHaveLength(3);
    expect(inspect(port.observed, { depth: 8 })).not.toContain('canary');
  });
});

describe('an open session', () => {
  it('follows grants and revocations from its next operation', async () => {
    const session = connect({ tls: await port.authority.user('app') });
    expect(await operate(session, 'get')).toBe('OK');
    expect(await operate(session, 'get', 'orders')).toContain('missing role: reader');
    expect(await operate(session, 'delete')).toContain('missing role: writer');
    port.apply(app({ grants: [{ role: 'writer' }] }));
    expect(await operate(session, 'delete')).toBe('OK');
    port.apply(app({ grants: [] }));
    expect(await operate(session, 'get')).toContain('missing role: reader');
    expect(port.requests).toHaveLength(2);
  });

  const revocation = { name: 'app', certsSince: Number.MAX_SAFE_INTEGER };
  it.each<readonly [string, string, MetadataChange]>([
    ['certificate', 'is disabled', app({ disabled: true })],
    ['certificate', 'is revoked', { kind: 'revoke-certs', holder: 'user', ...revocation }],
    ['password', 'wrong user name or password', app({ password: { ...HASH, salt: '00' } })],
  ])('with a %s is closed, and then told: %s', async (auth, reason, change) => {
    const tls = await port.authority.user('app');
    const session = connect(
      auth === 'password' ? { tls, user: 'app', password: PASSWORD } : { tls },
    );
    const bystander = connect({ tls: await port.authority.user('admin') });
    expect([await operate(session, 'get'), await operate(bystander, 'get')]).toEqual(['OK', 'OK']);
    port.apply(change);
    expect(await operate(session, 'get')).not.toBe('OK');
    await expect.poll(() => port.server.streams(), PATIENT).toBe(1);
    await expect.poll(() => operate(session, 'get'), PATIENT).toContain(reason);
    expect(bystander.state()).toBe('ready');
  });
});

describe('a running call', () => {
  it('fails with the reason if it is a stream and its user is disabled', async () => {
    const client = port.dial(await port.authority.user('app'));
    const watch = rawCall(client, { path: AdminService.watch.path });
    await expect.poll(() => port.server.streams(), PATIENT).toBe(1);
    port.apply(app({ disabled: true }));
    expect(await watch).toContain('KV_FORBIDDEN: user app is disabled');
    await expect.poll(() => port.server.streams(), PATIENT).toBe(0);
  });

  it('is forwarded under its caller, and answered even if that caller is locked out', async () => {
    const tls = await port.authority.user('app');
    const [caller, idle] = [connect({ tls }), connect({ tls })];
    const end = caller
      .through?.('n2')
      .storage(30_000)
      .catch((error: unknown) => error);
    await expect.poll(() => forwarded, PATIENT).toMatchObject([{ by: { user: 'app' } }]);
    await operate(idle, 'get');
    port.apply(app({ disabled: true }));
    await expect.poll(() => port.server.streams(), PATIENT).toBe(0);
    response.resolve();
    const error = { code: 'KV_PLAN_REFUSED' };
    expect(await end).toMatchObject(error);
    expect(port.observed.find(({ node }) => node === 'n2')).toMatchObject({
      method: 'Storage',
      error,
    });
  });
});
