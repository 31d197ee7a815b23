import { describe, expect, it } from 'vitest';
import type {
  ClusterMetadata,
  MetadataChange,
} from '../../../../src/core/metadata/cluster-metadata.js';
import { clusterViewOf } from '../../../../src/core/metadata/cluster-view.js';
import { decodeSnapshot, encodeSnapshot } from '../../../../src/core/metadata/metadata-codec.js';
import { ownedRanges } from '../../../../src/core/rebalance/owner-ranges.js';
import { revisionOf } from '../../../../src/node/rebalance/plan-revision.js';
import { Prng } from '../../../../src/stdx/prng.js';
import { after, clusterOf, clusterOfSize, idOf, nodeOf } from '../../../support/metadata/states.js';

const forgetting = (n: number): MetadataChange => ({
  ...{ kind: 'stage-leave', nodeId: idOf(n), isDead: true, isForgotten: true },
});

function begun(cluster: ClusterMetadata, ...staged: readonly MetadataChange[]): ClusterMetadata {
  return [{ kind: 'open' } as const, ...staged, { kind: 'begin-plan' } as const].reduce(
    after,
    cluster,
  );
}

function step(state: ClusterMetadata, to: 'write-both' | 'cancelled'): ClusterMetadata {
  return after(state, { kind: 'step-plan', plan: state.plan?.id ?? 0, to });
}

function forget(state: ClusterMetadata, ...nodes: readonly number[]): ClusterMetadata {
  return after(state, { kind: 'forget', plan: state.plan?.id ?? 0, nodeIds: nodes.map(idOf) });
}

describe('a plan that forgets nodes', () => {
  const prepared = begun(clusterOfSize(5), forgetting(2), forgetting(3));

  it('still replays from a log in which an older release cancelled it', () => {
    const { members, minFormat } = step(step(prepared, 'write-both'), 'cancelled');
    expect(members.every((one) => one.state === 'normal' && !('isForgotten' in one))).toBe(true);
    expect(minFormat).toBe(4);
  });

  it('stays final in a snapshot', () => {
    const final = decodeSnapshot(encodeSnapshot(forget(prepared, 2, 3)));
    expect(final).toEqual(forget(prepared, 2, 3));
    expect(final.minFormat).toBe(7);
    expect(() => step(final, 'cancelled')).toThrow('can no longer be cancelled');
  });

  it('removes the replaced node if it forgets the replacement', () => {
    const cluster = clusterOfSize(4);
    const { tokens } = cluster.members[1]!;
    const join = { kind: 'stage-join', member: nodeOf(9), tokens, replaces: idOf(2) } as const;
    const revised = revisionOf(clusterViewOf(forget(begun(cluster, join), 9)));
    expect(revised?.view.metadata.plan?.changes).toEqual([
      { kind: 'leave', nodeId: idOf(2), isDead: true },
      { kind: 'leave', nodeId: idOf(9), isDead: true, isForgotten: true },
    ]);
  });

  it('keeps a forgotten node on the ring if it is the last of a home data centre', () => {
    const cluster = clusterOf([nodeOf(1), nodeOf(2), nodeOf(3, { dc: 'dc2' })]);
    const namespace = {
      ...({ name: 'locks', mode: 'serial', home: 'dc2', defaultLevel: 'serial' } as const),
      ...{ replication: undefined, defaultTtlMs: undefined },
    };
    const state = begun(cluster, { kind: 'create-namespace', namespace }, forgetting(2));
    expect(revisionOf(clusterViewOf(forget(state, 2, 3)))).toBeUndefined();
  });

  it('keeps every other next owner in a revision, whatever the racks and hosts', () => {
    const random = Prng.named('revisions');
    const place = (): object => ({
      rack: `r${random.nextU32() % 3}`,
      host: `h${random.nextU32() % 5}`,
    });
    for (let round = 0; round < 200; round++) {
      const cluster = clusterOf(Array.from({ length: 8 }, (_, i) => nodeOf(i + 1, place())));
      const late = 3 + (round % 6);
      const view = clusterViewOf(forget(begun(cluster, forgetting(2)), 2, late));
      const namespace = view.metadata.namespaces[0]!;
      for (const { start, owners } of ownedRanges(view, namespace))
        expect(revisionOf(view)?.view.ownersOf(namespace, start).next).toEqual(
          expect.arrayContaining(owners.next.filter((nodeId) => nodeId !== idOf(late))),
        );
    }
  });
});
