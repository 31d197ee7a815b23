import { readdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { Client, MethodDefinition } from '@grpc/grpc-js';
import { loadSync } from '@grpc/proto-loader';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { SECURITY_STAGES } from '../../../src/core/security/security-state.js';
import { Run } from '../../../src/generated/kv/peer/v1/run.js';
import { AdminService } from '../../../src/generated/kv/v1/admin.js';
import { AccessGate } from '../../../src/server/grpc/access-gate.js';
import { ACCESS_RULES } from '../../../src/server/grpc/access-rules.js';
import { GrpcListener } from '../../../src/server/grpc/grpc-listener.js';
import { Authenticator } from '../../../src/server/login/authenticator.js';
import { Passwords } from '../../../src/server/login/passwords.js';
import { realEnv } from '../../support/rpc/grpc-fixtures.js';
import {
  openSecuredPort,
  rawCall,
  type RawCall,
  type SecuredPort,
} from '../../support/security/secured-port.js';
import { createNamespace, putUser } from '../../support/security/users.js';

/** A caller named `orders-ROLE` has the role in that namespace only. `guest` has no role. */
const ADMINS = ['admin'];
const OPERATORS = [...ADMINS, 'operator'];
const WRITERS = [...ADMINS, 'writer'];
const READERS = [...WRITERS, 'reader'];
const ORDERS_OPERATORS = [...OPERATORS, 'orders-operator'];
const ORDERS_WRITERS = [...WRITERS, 'orders-writer'];
const ORDERS_READERS = [...READERS, 'orders-writer', 'orders-reader'];
const USERS = [...ORDERS_READERS, 'operator', 'orders-operator', 'guest'];
const ANONYMOUS = ['plain', 'nobody'];
const EVERYONE = [...USERS, 'node', 'router', 'disabled', 'unknown', ...ANONYMOUS];
/** Unlike `ADMINS`, never includes anonymous callers. */
const ADMINS_AT_EVERY_STAGE = ['admin'];
const ONLY_ROUTERS = ['router'];

const ORDERS = { namespace: 'orders' };

/** A method, who may call it once security is required, and the fields of the request. */
type Row = readonly [method: string, allowed: readonly string[], fields?: object];

/** The limit of `orders`. It has none for keys. */
const LIMIT = { count: 5, periodMs: 1000 };

const COMMIT = {
  token: Run.encode({ ...Run.decode(new Uint8Array(0)), version: new Uint8Array(16) }).finish(),
  id: 'payment',
};

const ALTERATIONS: readonly (readonly [allowed: readonly string[], fields: object])[] = [
  [ORDERS_OPERATORS, { defaultLevel: 'one', compression: 'snappy' }],
  [ORDERS_OPERATORS, { defaultLevel: 'one', limit: LIMIT, keyLimit: {} }],
  [OPERATORS, { limit: {} }],
  [OPERATORS, { limit: { ...LIMIT, count: 6 } }],
  [OPERATORS, { keyLimit: LIMIT }],
];

const ROWS: readonly Row[] = [
  ['Kv/Session', [...USERS, 'router']],
  ...[
    'Kv/Get',
    'Kv/Exists',
    'Kv/GetMany',
    'Kv/ReadKeys',
    'Kv/ReadRange',
    'Kv/OpenSnapshot',
    'Kv/RenewSnapshot',
    'Kv/CloseSnapshot',
    'Kv/Scan',
    'Kv/Changes',
    'Admin/Owners',
    'Restore/ListIds',
  ].flatMap((method): Row[] => [
    [method, READERS],
    [method, ORDERS_READERS, ORDERS],
  ]),
  ...['Kv/Put', 'Kv/Delete', 'Kv/Transact'].flatMap((method): Row[] => [
    [method, WRITERS, { transaction: {} }],
    [method, ORDERS_WRITERS, { transaction: {}, ...ORDERS }],
  ]),
  ['Kv/Commit', WRITERS, COMMIT],
  ['Kv/Commit', ORDERS_WRITERS, { ...COMMIT, ...ORDERS }],
  ['Admin/Describe', [...USERS, 'node', 'router']],
  ...['Status', 'Ring', 'Gossip', 'Node', 'Events', 'Tick', 'Watch', 'Storage'].map(
    (method): Row => [`Admin/${method}`, USERS],
  ),
  ['Admin/Diagnostics', USERS],
  ['Admin/Slow', USERS],
  ['Admin/Profile', ADMINS],
  ['Admin/Tombstones', USERS],
  ['Admin/Hot', USERS],
  ['Admin/Latency', USERS],
  ['Admin/ReportRouter', ['router']],
  ['Admin/Namespaces', USERS],
  ['Admin/Topology', USERS],
  ['Admin/Owners', USERS, { offline: true }],
  ['Admin/Repair', USERS, { action: 'jobs' }],
  ['Admin/Repair', OPERATORS, { action: 'start' }],
  ['Admin/Repair', ORDERS_OPERATORS, { action: 'start', ...ORDERS }],
  // The handler then checks the namespace of the job.
  ['Admin/Repair', ORDERS_OPERATORS, { action: 'cancel' }],
  ['Admin/Hints', OPERATORS],
  ['Admin/StorageJob', USERS, { action: 'status' }],
  ['Admin/StorageJob', OPERATORS, { action: 'start' }],
  ['Admin/ChangeNamespace', OPERATORS, { action: 'create', name: 'orders' }],
  ['Admin/ChangeNamespace', OPERATORS, { action: 'alter', name: 'default' }],
  ['Admin/ChangeNamespace', ORDERS_OPERATORS, { action: 'drop', name: 'orders' }],
  // A node ignores the suffixes of an action, so they must not decide a right.
  ...['alter', 'alter-with-limits', 'alter-with-limits-with-compression'].flatMap((action) =>
    ALTERATIONS.map(([allowed, fields]): Row => [
      'Admin/ChangeNamespace',
      allowed,
      { action, name: 'orders', ...fields },
    ]),
  ),
  ['Admin/Settings', USERS],
  ['Admin/Settings', OPERATORS, { values: { 'latency-target': '10ms' } }],
  ['Admin/Settings', OPERATORS, { finishesUpgrade: true }],
  ['Admin/ChangeTopology', OPERATORS, ORDERS],
  ['Admin/Drain', OPERATORS],
  ['Admin/EndSnapshot', OPERATORS],
  ['Admin/Forward', OPERATORS, { method: 'FromALaterRelease' }],
  ['Admin/Backup', USERS, { action: 'status' }],
  ['Admin/Backup', ADMINS, { action: 'create' }],
  ['Admin/Audit', ADMINS],
  ['Admin/ChangeAudit', USERS],
  ['Admin/ChangeAudit', ADMINS_AT_EVERY_STAGE, { data: 'off' }],
  ['Admin/ChangeAudit', ADMINS_AT_EVERY_STAGE, { keys: 'plain' }],
  ['Security/SetStage', ADMINS_AT_EVERY_STAGE],
  ['Security/RevokeNode', ADMINS_AT_EVERY_STAGE],
  ['Security/RevokeRouter', ADMINS_AT_EVERY_STAGE],
  ['Logins/CheckLogin', ONLY_ROUTERS],
  ['Logins/RecheckLogins', ONLY_ROUTERS, { proofs: ['tls'] }],
  ['Logins/RecheckLogins', ['router']],
  ['Restore/MarkRestore', ADMINS],
  ['Restore/ChangeRestore', ADMINS],
  ['Restore/LoadRecords', ADMINS],
  ['Users/WhoAmI', USERS],
  ['Users/ListUsers', ADMINS],
  ['Users/ChangeUser', ADMINS_AT_EVERY_STAGE, { action: 'set-password', name: 'reader' }],
  ['/grpc.health.v1.Health/Check', EVERYONE],
  ['/grpc.health.v1.Health/List', EVERYONE],
  ['/grpc.health.v1.Health/Watch', EVERYONE],
  ['/grpc.reflection.v1.ServerReflection/ServerReflectionInfo', USERS],
  ['/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo', USERS],
];

const PROTO = fileURLToPath(new URL('../../../proto', import.meta.url));
const FILES = readdirSync(`${PROTO}/kv/v1`).map((file) => `kv/v1/${file}`);
const METHODS = Object.values(loadSync(FILES, { includeDirs: [PROTO] })).flatMap((definition) =>
  'format' in definition ? [] : Object.values<MethodDefinition<object, object>>(definition),
);

function callOf([method, , fields = {}]: Row): Required<Omit<RawCall, 'basic'>> {
  const path = method.startsWith('/') ? method : `/kv.v1.${method}`;
  const request = METHODS.find((one) => one.path === path)?.requestSerialize(fields);
  return { path, request: request ?? Buffer.alloc(0) };
}

const FORWARDED = ROWS.filter(([method]) => /^Admin\/(?!Forward|Watch)/.test(method));

describe('the access rules', () => {
  let port: SecuredPort;
  const clients = new Map<string, Client>();

  beforeAll(async () => {
    port = await openSecuredPort({
      execute: (_, done) => done(new KvError('KV_NOT_READY', 'the operation was let through')),
    });
    port.apply(createNamespace('orders'));
    const id = port.metadata.current().epoch;
    const namespaces = [id];
    port.apply({
      kind: 'alter-namespace',
      id,
      defaultTtlMs: undefined,
      defaultLevel: 'quorum',
      limit: LIMIT,
    });
    for (const role of ['reader', 'writer', 'operator'] as const)
      port.apply(
        putUser(role, { grants: [{ role }] }),
        putUser(`orders-${role}`, { grants: [{ role, namespaces }] }),
      );
    port.apply(
      putUser('guest'),
      putUser('disabled', { grants: [{ role: 'admin' }], disabled: true }),
      { kind: 'set-stage', stage: 'required' },
    );
    for (const name of [...USERS, 'disabled', 'unknown'])
      clients.set(name, port.dial(await port.authority.user(name)));
    // A node may have the name of a user.
    clients.set('node', port.dial(await port.authority.node('admin')));
    clients.set('router', port.dial(await port.authority.router('admin')));
    clients.set('plain', port.dial('plain')).set('nobody', port.dial({}));
  });

  afterAll(() => port.close());

  /** Returns the callers whose call reached its handler. */
  async function admitted(call: RawCall, names = EVERYONE): Promise<ReadonlySet<string>> {
    const callers = [...clients].filter(([name]) => names.includes(name));
    const ends = await Promise.all(callers.map(([, client]) => rawCall(client, call)));
    for (const end of ends) expect(end).toMatch(/^(OK|KV_)/);
    return new Set(
      callers.flatMap(([name], at) => (ends[at]!.startsWith('KV_FORBIDDEN') ? [] : name)),
    );
  }

  it('are tested here for every method', () => {
    const tested = new Set(ROWS.map((row) => callOf(row).path));
    expect(tested).toEqual(new Set([...METHODS.map(({ path }) => path), ...ACCESS_RULES.keys()]));
  });

  it('stop a node that serves a method without a rule', () => {
    const env = { ...realEnv(), metadata: () => undefined, observer: undefined };
    const listener = new GrpcListener('client', env);
    const authenticator = new Authenticator({ ...env, passwords: new Passwords(env) });
    new AccessGate({ ...env, listener, clusterId: () => '', authenticator });
    const unlisted = { ...AdminService.status, path: '/kv.v1.Admin/Unlisted' };
    expect(() => listener.server.addService({ unlisted }, {})).toThrow('needs an access rule');
    listener.close();
  });

  it.for(ROWS)('open %s to %j', async (row) => {
    expect(await admitted(callOf(row))).toEqual(new Set(row[1]));
  });

  it.for(FORWARDED)('open a forwarded %s to %j, on both nodes', async (row) => {
    const inner = { method: row[0].slice('Admin/'.length), request: callOf(row).request };
    const allowed = new Set(row[1].filter((name) => name !== 'node' && name !== 'router'));
    const forward = callOf(['Admin/Forward', [], { node: 'n2', ...inner }]);
    expect(await admitted(forward)).toEqual(allowed);
    for (const user of [...USERS, 'disabled']) {
      const end: unknown = await port.server
        .handleAdmin({ ...inner, order: false, by: { user, address: '' } }, 5_000)
        .catch((error: unknown) => error);
      expect(end instanceof KvError && end.code === 'KV_FORBIDDEN', user).toBe(!allowed.has(user));
    }
  });

  it.each(SECURITY_STAGES.slice(0, -1))(
    'let anonymous callers do all but change security while it is %s',
    async (stage) => {
      port.apply({ kind: 'set-stage', stage });
      for (const row of ROWS) {
        const isClosed = row[1] === ADMINS_AT_EVERY_STAGE || row[1] === ONLY_ROUTERS;
        const expected = new Set(isClosed ? [] : ANONYMOUS);
        expect(await admitted(callOf(row), ANONYMOUS), row[0]).toEqual(expected);
      }
    },
  );
});
