import { describe, expect, it } from 'vitest';
import type { MetadataChange } from '../../../../src/core/metadata/cluster-metadata.js';
import {
  checkReplicasRemain,
  checkReplicasExist,
} from '../../../../src/node/rebalance/check-replicas-remain.js';
import { after, clusterOf, idOf, nodeOf } from '../../../support/metadata/states.js';

const ORDERS = {
  name: 'orders',
  mode: 'lww',
  replication: { dc2: 1 },
  defaultTtlMs: undefined,
  defaultLevel: 'one',
} as const;
const LEAVE: MetadataChange = { kind: 'stage-leave', nodeId: idOf(3), isDead: false };

/** Two nodes in dc1, one in dc2, and a namespace that is stored only in dc2. */
const cluster = after(
  after(clusterOf([nodeOf(1), nodeOf(2), nodeOf(3, { dc: 'dc2' })]), { kind: 'open' }),
  { kind: 'create-namespace', namespace: ORDERS },
);

describe('a plan that leaves a namespace without replicas', () => {
  it('is rejected with the name of the namespace', () => {
    const message = 'namespace orders would have no replicas: no nodes remain in its data centres';
    const staged = after(cluster, LEAVE);
    expect(() => {
      checkReplicasRemain(staged);
    }).toThrow(message);
    expect(() => {
      checkReplicasRemain(after(staged, { kind: 'begin-plan' }));
    }).toThrow(message);
  });

  it('is rejected with advice to alter the namespace only if it already exists', () => {
    const staged = after(cluster, LEAVE);
    const alter = ['kv namespace show orders', 'kv help namespace alter'];
    expect(() => {
      checkReplicasRemain(staged);
    }).toThrow(expect.objectContaining({ hints: [...alter, 'kv cluster plan'] }));
    expect(() => {
      checkReplicasExist(staged, { name: 'audit', replication: { dc2: 1 } });
    }).toThrow(expect.objectContaining({ hints: ['kv cluster plan'] }));
  });

  it('is allowed once the namespace is replicated elsewhere', () => {
    const id = cluster.namespaces[1]?.id ?? 0;
    const moved = [
      { kind: 'stage-replication', namespace: id, replication: { dc1: 2 } } as const,
      LEAVE,
    ].reduce((before, change) => after(before, change), cluster);
    expect(() => {
      checkReplicasRemain(moved);
    }).not.toThrow();
  });
});
