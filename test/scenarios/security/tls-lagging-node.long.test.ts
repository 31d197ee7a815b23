import { beforeEach, describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import type { MetadataChange } from '../../../src/core/metadata/cluster-metadata.js';
import { DEFAULT_NAMESPACE } from '../../../src/core/metadata/namespaces.js';
import { Caller } from '../../../src/core/security/caller.js';
import { admittedCaller, type Requester } from '../../../src/core/security/requester.js';
import type { Proof } from '../../../src/core/security/rights.js';
import { certsSinceOf } from '../../../src/core/security/security-state.js';
import { admitMember } from '../../../src/node/metadata/admit-member.js';
import type { KvNode } from '../../../src/node/node.js';
import { nodeOf } from '../../support/metadata/states.js';
import { cheapHash, putUser } from '../../support/security/users.js';
import { TlsCluster } from './tls-cluster.js';
import { STILL_CLOCK } from '../../support/ring/still-clock.js';

const MS = 20_000;
const HOUR_MS = 3_600_000;
const password = await cheapHash('correct horse');
const grants = [{ role: 'admin' }] as const;
const DISABLE = putUser('ana', { grants, password, disabled: true });
const LOGIN: Proof = { kind: 'password', user: 'ana', salt: password.salt };

let cluster: TlsCluster;

beforeEach(async () => {
  cluster = await TlsCluster.with(3, { certified: true });
  await commit({ kind: 'set-stage', stage: 'optional' });
  await commit(putUser('ana', { grants, password }));
  await cluster.reaches('optional');
});

async function commit(change: MetadataChange): Promise<void> {
  await cluster.run(cluster.at('n1').node.metadata.change(() => change, MS));
}

/** Commits a change that n3 misses, and returns n3 before it has caught up. */
async function lagging(change: MetadataChange): Promise<KvNode> {
  for (const other of ['n1', 'n2']) {
    cluster.network.cut('n3', other);
    cluster.network.cut(other, 'n3');
  }
  await commit(change);
  await cluster.scheduler.advance(100);
  cluster.network.healAll();
  expect(cluster.epoch('n3')).toBeLessThan(cluster.epoch('n1'));
  return cluster.at('n3').node;
}

function requester(proof: Proof, action: 'change-security' | 'change-cluster'): Requester {
  const state = cluster.view('n3').metadata;
  const by = admittedCaller(new Caller(proof, '10.0.0.9:1', () => state), { action });
  expect(by.refusalAt(state)).toBeUndefined();
  return by;
}

type Call = (node: KvNode, by: Requester) => Promise<unknown>;

const createNamespace: Call = (node, by) => {
  const { id: _, ...spec } = DEFAULT_NAMESPACE;
  const namespace = { ...spec, name: 'orders' };
  return node.admin.namespaces.change({ action: 'create', namespace }, MS, by);
};

const CHANGES: Readonly<Record<string, Call>> = {
  'the stage': (node, by) =>
    node.security.setStage({ stage: 'off', skipDown: false, dryRun: false }, MS, by),
  'a revocation': (node, by) => node.security.revokeNode({ name: 'n2' }, MS, by),
  'a user': (node, by) => node.admin.users.change({ action: 'enable', name: 'ana' }, MS, by),
  'a namespace': createNamespace,
  'the ring': (node, by) => {
    const change = { action: 'limit', bytesPerSecond: 8 << 20 } as const;
    return node.admin.topology.change(
      { change, checks: 'skip', commit: false, dryRun: false },
      MS,
      by,
    );
  },
};

async function expectRefused(pending: Promise<unknown>, why: string): Promise<void> {
  const epoch = cluster.epoch('n1');
  const { code, message } = await cluster.failure(pending);
  expect({ code, message }).toEqual({
    code: 'KV_FORBIDDEN',
    message: expect.stringContaining(why) as string,
  });
  expect(cluster.epoch('n1')).toBe(epoch);
}

describe('a node that has missed an epoch', () => {
  it.each(Object.keys(CHANGES))('does not let a disabled admin change %s', async (what) => {
    const by = requester(LOGIN, 'change-security');
    await expectRefused(CHANGES[what]!(await lagging(DISABLE), by), 'user ana is disabled');
  });

  it.for([
    ['a lost role', LOGIN, putUser('ana', { password }), 'missing role'],
    ['an old password', LOGIN, putUser('ana', { grants }), 'password of user ana has changed'],
    [
      'no login',
      { kind: 'none', tls: true },
      { kind: 'set-stage', stage: 'required' },
      'requires a login',
    ],
  ] as const)('refuses a change with %s', async ([, proof, missed, why]) => {
    const by = requester(proof, 'change-cluster');
    await expectRefused(createNamespace(await lagging(missed), by), why);
  });

  it('does not admit a node whose certificate was revoked', async () => {
    const { metadata } = await lagging({
      kind: 'revoke-certs',
      holder: 'node',
      name: 'n2',
      certsSince: 1,
    });
    const authenticate = (): KvError | undefined =>
      certsSinceOf(metadata.current()?.metadata, 'node', 'n2') > 0
        ? new KvError('KV_FORBIDDEN', 'the certificate was revoked')
        : undefined;
    const join = { member: nodeOf(9), vnodes: 8, authenticate };
    const parts = { driver: metadata, random: cluster.random, clock: STILL_CLOCK };
    await expectRefused(admitMember(parts, join, MS), 'was revoked');
  });
});

describe('a revocation', () => {
  const revoked = (holder: 'node' | 'user', name: string): number =>
    certsSinceOf(cluster.view('n3').metadata, holder, name);

  it.each([-HOUR_MS, HOUR_MS])(
    "has the cluster's time on a node that is off by %i ms",
    async (byMs) => {
      cluster.machine('n3').clock.jump(byMs);
      const { node } = cluster.at('n3');
      const startMs = cluster.machine('n1').clock.wallMs();
      await cluster.run(node.admin.users.change({ action: 'revoke-certs', name: 'ana' }, MS));
      await cluster.run(node.security.revokeNode({ name: 'n2' }, MS));
      for (const atMs of [revoked('user', 'ana'), revoked('node', 'n2')])
        expect(Math.abs(atMs - startMs)).toBeLessThan(MS);
    },
  );

  it("covers the caller's clock, or fails if that is too far ahead", async () => {
    const { security } = cluster.at('n3').node;
    const nowMs = Math.floor(cluster.machine('n3').clock.wallMs()) + 60_000;
    const error = await cluster.failure(
      security.revokeNode({ name: 'n2', nowMs: nowMs + HOUR_MS }, MS),
    );
    expect(error.code).toBe('KV_CLOCK_SKEW');
    await cluster.run(security.revokeNode({ name: 'n2', nowMs }, MS));
    expect(revoked('node', 'n2')).toBe(nowMs);
  });
});
