import { describe, expect, it } from 'vitest';
import {
  copiesByCentre,
  effectiveReplication,
  sameCopies,
} from '../../../../src/core/metadata/replication.js';

describe.each(['constructor', 'toString', 'valueOf'])('a data centre named %s', (dc) => {
  const east = { state: 'normal', dc: 'east' } as const;
  const settings = { defaultReplicationFactor: 3 };
  const state = { members: [east, { ...east, dc }], settings };

  it('keeps no replicas of a namespace that does not name it', () => {
    const namespace = { replication: { east: 1 } };
    expect(effectiveReplication(state, namespace)).toEqual({ east: 1, [dc]: 0 });
    expect(copiesByCentre(state, namespace)).toContainEqual({ dc, wanted: 0, kept: 0 });
  });

  it('keeps no replicas while it has no nodes', () => {
    const copies = copiesByCentre({ members: [east], settings }, { replication: { [dc]: 2 } });
    expect(copies).toContainEqual({ dc, wanted: 2, kept: 0 });
  });

  it('has the same count whether it is absent or zero', () => {
    expect(sameCopies({ east: 1 }, { east: 1, [dc]: 0 })).toBe(true);
  });
});
