import { describe, expect, it } from 'vitest';
import {
  METADATA_FORMAT,
  type ClusterMetadata,
  type MetadataChange,
  type NamespaceSpec,
} from '../../../../src/core/metadata/cluster-metadata.js';
import { decodeSnapshot, encodeSnapshot } from '../../../../src/core/metadata/metadata-codec.js';
import { namespaceNamed } from '../../../../src/core/metadata/namespaces.js';
import { effectiveReplication } from '../../../../src/core/metadata/replication.js';
import { after, clusterOf, clusterOfSize, nodeOf } from '../../../support/metadata/states.js';

function create(name: string, spec: Partial<NamespaceSpec> = {}): MetadataChange {
  const defaults = { mode: 'lww', replication: undefined, defaultTtlMs: undefined } as const;
  return {
    kind: 'create-namespace',
    namespace: { ...defaults, defaultLevel: 'quorum', name, ...spec },
  };
}

function withOrders(spec: Partial<NamespaceSpec> = {}): ClusterMetadata {
  return after(clusterOfSize(3), create('orders', spec));
}

function refusal(change: MetadataChange, state: ClusterMetadata = withOrders()) {
  return expect(() => after(state, change));
}

describe('a new namespace', () => {
  it('takes its creation epoch as its id and moves no data', () => {
    const state = withOrders({ replication: { dc1: 2 }, defaultTtlMs: 1000 });
    expect(namespaceNamed(state.namespaces, 'orders')).toEqual({
      id: 4,
      name: 'orders',
      mode: 'lww',
      replication: { dc1: 2 },
      defaultTtlMs: 1000,
      defaultLevel: 'quorum',
    });
    expect(state.placementEpoch).toBe(clusterOfSize(3).placementEpoch);
  });

  it('has its own replication, capped by the node count', () => {
    const state = withOrders({ replication: { dc1: 5 } });
    expect(effectiveReplication(state, namespaceNamed(state.namespaces, 'orders'))).toEqual({
      dc1: 3,
    });
  });

  it('needs a unique, valid name', () => {
    refusal(create('orders')).toThrow(expect.objectContaining({ code: 'KV_NAMESPACE_EXISTS' }));
    refusal(create('default')).toThrow(expect.objectContaining({ code: 'KV_NAMESPACE_EXISTS' }));
    for (const name of ['a b', '', '-n', '.', '..', '__proto__', 'x'.repeat(65)])
      refusal(create(name)).toThrow(`namespace ${JSON.stringify(name)} is not a valid name`);
  });

  it.each<[string, Partial<NamespaceSpec>, string]>([
    ['an unknown data centre', { replication: { dc2: 3 } }, 'the cluster has dc1'],
    ['no data centre', { replication: {} }, 'names no data centre'],
    ['no replicas', { replication: { dc1: 0 } }, 'asks for 0 replicas in dc1: use 1 to 9'],
    ['too many replicas', { replication: { dc1: 10 } }, 'asks for 10 replicas'],
    ['a fractional replica count', { replication: { dc1: 1.5 } }, 'asks for 1.5 replicas'],
    ['a TTL of zero', { defaultTtlMs: 0 }, 'a default time to live of 0 ms'],
    ['a TTL of centuries', { defaultTtlMs: 1e14 }, 'a default time to live of'],
    ['an unknown level', { defaultLevel: 'quorom' }, 'did you mean quorum?'],
    [
      'level two and one replica',
      { replication: { dc1: 1 }, defaultLevel: 'two' },
      'other has 1 replica',
    ],
    [
      'level three and two replicas',
      { replication: { dc1: 2 }, defaultLevel: 'three' },
      '2 replicas',
    ],
    ['a write-only level', { defaultLevel: 'any' }, 'any is for writes only'],
  ])('is rejected with %s', (_what, spec, message) => {
    refusal(create('other', spec)).toThrow(message);
  });

  it('can be limited to one data centre', () => {
    const nodes = [nodeOf(1), nodeOf(2, { dc: 'dc2' })];
    const state = after(clusterOf(nodes), create('orders', { replication: { dc2: 1 } }));
    expect(effectiveReplication(state, namespaceNamed(state.namespaces, 'orders'))).toEqual({
      dc1: 0,
      dc2: 1,
    });
  });

  it('is rejected above the limit of 256', () => {
    let state = clusterOfSize(1);
    for (let i = 1; i < 256; i++) state = after(state, create(`n${i}`));
    refusal(create('one-more'), state).toThrow(
      'the cluster has reached the limit of 256 namespaces',
    );
  });
});

describe('the error for an unknown namespace', () => {
  it('lists a few existing namespaces and truncates a long name', () => {
    let state = clusterOfSize(1);
    for (let i = 1; i < 9; i++) state = after(state, create(`number-${i}`));
    expect(() => namespaceNamed(state.namespaces, 'other')).toThrow(
      'the cluster has default, number-1, number-2, number-3, number-4 and 4 more',
    );
    const long = 'x'.repeat(4 * 1024 * 1024);
    expect(() => namespaceNamed(state.namespaces, long)).toThrow(
      /namespace x{32}\.\.\. does not exist: the cluster has/,
    );
  });
});

describe('altering a namespace', () => {
  const alter = { kind: 'alter-namespace', id: 4, defaultTtlMs: 5, defaultLevel: 'one' } as const;

  it('changes only its defaults', () => {
    const state = after(withOrders({ replication: { dc1: 2 } }), alter);
    expect(namespaceNamed(state.namespaces, 'orders')).toMatchObject({
      id: 4,
      replication: { dc1: 2 },
      defaultTtlMs: 5,
      defaultLevel: 'one',
    });
  });

  it('works for the default namespace', () => {
    const state = after(withOrders(), { ...alter, id: 1 });
    expect(namespaceNamed(state.namespaces, 'default')).toMatchObject({ defaultLevel: 'one' });
  });

  it('requires an existing namespace and valid defaults', () => {
    refusal({ ...alter, id: 9 }).toThrow(expect.objectContaining({ code: 'KV_NAMESPACE_UNKNOWN' }));
    refusal({ ...alter, defaultLevel: 'any' }).toThrow('any is for writes only');
    const few = withOrders({ replication: { dc1: 1 } });
    refusal({ ...alter, defaultLevel: 'two' }, few).toThrow('its default level cannot be two');
    refusal({ ...alter, defaultTtlMs: -1 }).toThrow('a default time to live of -1 ms');
  });
});

describe('dropping a namespace', () => {
  it('removes it, and recreating it assigns a new id', () => {
    const dropped = after(withOrders(), { kind: 'drop-namespace', id: 4 });
    expect(dropped.namespaces.map(({ name }) => name)).toEqual(['default']);
    const again = after(dropped, create('orders'));
    expect(namespaceNamed(again.namespaces, 'orders').id).toBe(6);
  });

  it('fails for the default namespace or a missing one', () => {
    refusal({ kind: 'drop-namespace', id: 1 }).toThrow('the default namespace cannot be dropped');
    refusal({ kind: 'drop-namespace', id: 5 }).toThrow('the namespace with id 5 was dropped');
  });
});

describe('the metadata format', () => {
  it('stays at 1 until a namespace is created', () => {
    const before = clusterOfSize(3);
    expect(before.minFormat).toBe(1);
    expect(withOrders().minFormat).toBe(2);
    expect(JSON.parse(new TextDecoder().decode(encodeSnapshot(before)))).toMatchObject({
      format: 1,
    });
  });

  it('is recorded in snapshots, and a newer one is rejected', () => {
    const state = withOrders({ replication: { dc1: 2 }, defaultTtlMs: 7 });
    expect(decodeSnapshot(encodeSnapshot(state))).toEqual(state);
    const newer = encodeSnapshot({ ...state, minFormat: METADATA_FORMAT + 1 });
    expect(() => decodeSnapshot(newer)).toThrow(
      expect.objectContaining({ code: 'KV_FORMAT_UNKNOWN' }),
    );
  });
});
