import { beforeEach, describe, expect, it } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { decodeSnapshot, encodeSnapshot } from '../../../src/core/metadata/metadata-codec.js';
import { authorize, userChangeNeed } from '../../../src/core/security/authorize.js';
import { Caller } from '../../../src/core/security/caller.js';
import { admittedCaller } from '../../../src/core/security/requester.js';
import { certsSinceOf } from '../../../src/core/security/security-state.js';
import type { HashedUserChange } from '../../../src/core/security/user-entry.js';
import { BootedCluster, withLittleUpkeep } from '../../support/cluster/booted-cluster.js';
import { cheapHash, createNamespace, putUser } from '../../support/security/users.js';

const NODES = ['n1', 'n2', 'n3'];
const password = await cheapHash('correct horse');
const CREATE: HashedUserChange = { action: 'create', name: 'app', roles: ['writer'], password };

let cluster: BootedCluster;

beforeEach(async () => {
  cluster = await BootedCluster.of(3, 1, withLittleUpkeep);
  await cluster.until(() => NODES.every((node) => cluster.view(node).metadata.voters.length === 3));
});

function callerOn(node: string, name: string): Caller {
  const subject = { cluster: cluster.view(node).metadata.clusterName, name, issuedMs: 0 };
  const proof = { kind: 'certificate', subject: { kind: 'user', ...subject } } as const;
  return new Caller(proof, '10.0.0.9:4000', () => cluster.view(node).metadata);
}

const mayWrite = (node: string): boolean => authorize(callerOn(node, 'app'), 'write') === undefined;

const propose = (request: HashedUserChange, node = 'n1', by = 'admin') =>
  cluster
    .at(node)
    .node.admin.users.change(
      request,
      5_000,
      admittedCaller(callerOn(node, by), userChangeNeed(request)),
    );

const change = (request: HashedUserChange) => cluster.run(propose(request));

const events = (node: string): string =>
  JSON.stringify(cluster.at(node).node.admin.events({ limit: 100 }));

async function addNamespace(name: string): Promise<void> {
  const { metadata } = cluster.at('n1').node;
  const anonymous = new Caller({ kind: 'none', tls: false }, '10.0.0.8:1', () => undefined);
  const by = admittedCaller(anonymous, { action: 'change-cluster' });
  await cluster.run(metadata.change(() => createNamespace(name), 5_000, by));
}

function isolateN3(): void {
  for (const other of ['n1', 'n2']) {
    cluster.network.cut('n3', other);
    cluster.network.cut(other, 'n3');
  }
}

describe('a change of a user', () => {
  it('applies on every node within a second, under the name of its author', async () => {
    const changed = propose(CREATE);
    await cluster.until(() => NODES.every(mayWrite), 1_000);
    expect((await cluster.run(changed)).behind).toEqual([]);
    expect(events('n3')).toContain('user app is created (by admin from 10.0.0.9:4000)');
  });

  it('fails on a node that is cut off, which keeps its users until the partition heals', async () => {
    await change(CREATE);
    isolateN3();
    const disable = { action: 'disable', name: 'app' } as const;
    expect((await cluster.failure(propose(disable, 'n3'))).code).toBe('KV_NO_VOTER_MAJORITY');
    expect((await change(disable)).behind).toEqual(['n3']);
    expect(NODES.filter(mayWrite)).toEqual(['n3']);
    cluster.network.healAll();
    await cluster.until(() => !mayWrite('n3'));
  });

  it('is refused if its author was disabled in an epoch that the node had missed', async () => {
    await change({ ...CREATE, roles: ['admin'] });
    isolateN3();
    await change({ action: 'disable', name: 'app' });
    cluster.network.healAll();
    expect(mayWrite('n3')).toBe(true);
    const refusal = await cluster.failure(propose({ action: 'enable', name: 'app' }, 'n3', 'app'));
    expect(refusal.message).toContain('user app is disabled');
  });

  it('survives in a snapshot, for a node that was down and across a restart of all', async () => {
    cluster.kill('n3');
    await change(CREATE);
    await change({ action: 'revoke-certs', name: 'app' });
    await change({ action: 'recover', name: 'admin', password });
    const { metadata } = cluster.at('n1').node;
    const audit = { data: 'all', keys: 'hashed', secret: 'ab' } as const;
    await cluster.run(metadata.change(() => ({ kind: 'set-audit', audit }), 5_000));
    for (let count = 0; count <= LIMITS.metadataEntriesKept; count++)
      await cluster.run(metadata.change(() => putUser('filler'), 5_000));
    const state = cluster.view('n1').metadata;
    expect(decodeSnapshot(encodeSnapshot(state))).toEqual(state);
    await cluster.start('n3');
    await cluster.until(() => cluster.epoch('n3') >= state.epoch);
    expect(events('n3')).not.toContain('user app is created');
    for (const node of NODES) cluster.kill(node);
    for (const node of NODES) await cluster.start(node);
    for (const node of NODES) expect(cluster.view(node).metadata.security).toEqual(state.security);
  });

  it('adds and removes single namespaces, and never widens a role by emptying it', async () => {
    await addNamespace('orders');
    const writer = { name: 'app', roles: ['writer'] } as const;
    await change({ ...CREATE, namespaces: ['orders'] });
    const wider = await change({ action: 'grant', ...writer, namespaces: ['default'] });
    expect(wider.user?.grants).toMatchObject([{ namespaces: ['default', 'orders'] }]);
    await change({ action: 'revoke', ...writer, namespaces: ['orders'] });
    const last = await change({ action: 'revoke', ...writer, namespaces: ['default'] });
    expect(last.user?.grants).toEqual([]);
  });

  it('is refused with the reason if it makes no sense', async () => {
    const { epoch } = await change(CREATE);
    const scoped = { name: 'app', namespaces: ['default'] };
    const cases: readonly (readonly [HashedUserChange, string])[] = [
      [CREATE, 'already exists'],
      [{ action: 'create', name: 'a:b' }, 'a user name must have'],
      [{ action: 'disable', name: 'bob' }, 'there is no user bob'],
      [{ action: 'disable', name: 'admin' }, 'cannot be disabled'],
      [{ action: 'delete', name: 'admin' }, 'cannot be deleted'],
      [{ action: 'revoke', name: 'admin', roles: ['admin'] }, 'cannot lose the role admin'],
      [{ action: 'grant', roles: ['admin'], ...scoped }, 'covers the whole cluster'],
      [{ action: 'revoke', roles: ['reader'], ...scoped }, 'does not have the role reader'],
      [{ action: 'revoke', roles: ['writer'], ...scoped }, 'in all namespaces'],
    ];
    for (const [request, reason] of cases)
      expect((await cluster.failure(propose(request))).message).toContain(reason);
    expect(cluster.epoch('n1')).toBe(epoch);
  });

  it('shows no hash in any view, and raises an alert on every node after a recovery', async () => {
    const changed = await change({ action: 'recover', name: 'admin', password });
    const { admin } = cluster.at('n2').node;
    const tick = await cluster.run(admin.tick(0));
    expect(tick.status.alerts).toContainEqual(
      expect.objectContaining({ code: 'KV_USER_RECOVERED' }),
    );
    expect(tick.status.health).toBe('HEALTHY');
    const views = [changed, tick, admin.describe(), admin.users.list()];
    expect(JSON.stringify(views)).not.toMatch(new RegExp(`${password.hash}|${password.salt}`));
  });
});

describe('the metadata log', () => {
  it('names the author of a change', async () => {
    await change(CREATE);
    await addNamespace('after');
    expect(events('n1')).toContain('after is created (by an anonymous client from 10.0.0.8:1)');
  });

  it('revokes the certificates of a removed node', async () => {
    await change(CREATE);
    await cluster.remove('n1', 'n3');
    const { metadata } = cluster.view('n1');
    expect(NODES.filter((node) => certsSinceOf(metadata, 'node', node) > 0)).toEqual(['n3']);
  });
});
