import { describe, expect, it } from 'vitest';
import type { MetadataChange } from '../../../../src/core/metadata/cluster-metadata.js';
import { authorize } from '../../../../src/core/security/authorize.js';
import { Caller } from '../../../../src/core/security/caller.js';
import { BACKDATE_MS } from '../../../../src/core/security/certificate-times.js';
import type { Proof } from '../../../../src/core/security/rights.js';
import { createNamespace, putUser, TestMetadata } from '../../../support/security/users.js';

function certificate(name: string, atMs = 1_000_000, cluster = 'test'): Proof {
  const subject = { cluster, kind: 'user', name, issuedMs: atMs - BACKDATE_MS } as const;
  return { kind: 'certificate', subject };
}

function start(proof: Proof, ...changes: readonly MetadataChange[]) {
  const metadata = new TestMetadata(...changes);
  return { metadata, caller: new Caller(proof, '10.0.0.9:1', metadata.current) };
}

describe('authorize', () => {
  it('gives a recreated namespace none of the old grants', () => {
    const { metadata, caller } = start(certificate('app'), createNamespace('orders'));
    const id = metadata.current().epoch;
    metadata.apply(putUser('app', { grants: [{ role: 'writer', namespaces: [id] }] }));
    expect(authorize(caller, 'write', 'orders')).toBeUndefined();
    metadata.apply({ kind: 'drop-namespace', id }, createNamespace('orders'));
    expect(authorize(caller, 'read', 'orders')?.message).toBe(
      'user app may not read from namespace orders (missing role: reader)',
    );
  });

  it('refuses the old certificates of a user who was deleted and recreated', () => {
    const { metadata, caller } = start(certificate('app', 1_000_000), putUser('app'));
    expect(authorize(caller, 'view-cluster')).toBeUndefined();
    metadata.apply({ kind: 'delete-user', name: 'app', certsSince: 2_000_000 }, putUser('app'));
    expect(authorize(caller, 'view-cluster')?.message).toContain('is revoked');
    const renewed = new Caller(certificate('app', 2_001_000), '', metadata.current);
    expect(authorize(renewed, 'view-cluster')).toBeUndefined();
  });

  it('keeps a revocation when a later one comes from a slower clock', () => {
    const revoke = { kind: 'revoke-certs', holder: 'user', name: 'admin' } as const;
    const { metadata, caller } = start(certificate('admin', 1_000_000));
    metadata.apply({ ...revoke, certsSince: 2_000_000 }, { ...revoke, certsSince: 5 });
    expect(caller.isAccepted()).toBe(false);
  });

  it("refuses another cluster's admin, even if the authority is shared", () => {
    const { caller } = start(certificate('admin', 1, 'staging'));
    expect(authorize(caller, 'describe')?.message).toContain('is for cluster "staging"');
  });

  it('judges a caller again once the node has loaded its metadata', () => {
    const loaded: TestMetadata[] = [];
    const caller = new Caller({ kind: 'none', tls: false }, '', () => loaded[0]?.current());
    expect(authorize(caller, 'change-security')?.code).toBe('KV_NOT_READY');
    loaded.push(new TestMetadata({ kind: 'set-stage', stage: 'required' }));
    expect(authorize(caller, 'read', 'default')?.message).toBe('this node requires TLS');
  });

  it('does not repeat a namespace that is not a name', () => {
    const { caller } = start(certificate('app'), putUser('app'));
    expect(authorize(caller, 'read', '\u001b[2J')?.message).toContain('from that namespace');
  });
});
