import { describe, expect, it } from 'vitest';
import type {
  ClusterMetadata,
  NodeDescriptor,
} from '../../../../src/core/metadata/cluster-metadata.js';
import { majority, nextVoters, targetVoters } from '../../../../src/core/metadata/voters.js';
import { after, clusterOf, clusterOfSize, idOf, nodeOf } from '../../../support/metadata/states.js';

function votersOf(places: readonly Partial<NodeDescriptor>[]): readonly string[] {
  const { members } = clusterOf(places.map((place, i) => nodeOf(i + 1, place)));
  return targetVoters(members).map((id) => `n${Number.parseInt(id, 16)}`);
}

describe('the target voters', () => {
  it('number one for up to two members, three for up to four, and five above that', () => {
    const counts = [1, 2, 3, 4, 5, 6, 9].map((size) => votersOf(Array(size).fill({})).length);
    expect(counts).toEqual([1, 1, 3, 3, 5, 5, 5]);
  });

  it('are the oldest members when locations are equivalent', () => {
    expect(votersOf(Array(6).fill({}))).toEqual(['n1', 'n2', 'n3', 'n4', 'n5']);
  });

  it('are spread across racks first within a data centre', () => {
    const racks = ['a', 'a', 'a', 'b', 'c'].map((rack) => ({ rack }));
    expect(votersOf(racks.slice(0, 4))).toEqual(['n1', 'n2', 'n4']);
    expect(votersOf(racks)).toEqual(['n1', 'n2', 'n3', 'n4', 'n5']);
  });

  it('are spread across hosts within a rack', () => {
    expect(votersOf(['x', 'x', 'y', 'z'].map((host) => ({ host })))).toEqual(['n1', 'n3', 'n4']);
  });

  it('are spread across data centres', () => {
    expect(votersOf(['a', 'a', 'a', 'b'].map((dc) => ({ dc })))).toEqual(['n1', 'n2', 'n4']);
    const dcs = ['a', 'a', 'a', 'b', 'b', 'b', 'c'].map((dc) => ({ dc }));
    expect(votersOf(dcs)).toEqual(['n1', 'n2', 'n4', 'n5', 'n7']);
  });
});

describe('the next voters', () => {
  it('grow by one node at a time', () => {
    const three = clusterOfSize(3);
    expect(nextVoters(clusterOfSize(2))).toBeUndefined();
    expect(nextVoters(three)).toEqual([idOf(1), idOf(2)]);
    const two = after(three, { kind: 'voters', voters: [idOf(1), idOf(2)] });
    expect(nextVoters(two)).toEqual([idOf(1), idOf(2), idOf(3)]);
  });

  it('replace a removed voter first, in one step', () => {
    let state = clusterOfSize(4);
    for (let next = nextVoters(state); next !== undefined; next = nextVoters(state))
      state = after(state, { kind: 'voters', voters: next });
    state = after(state, { kind: 'remove', nodeId: idOf(2) });
    expect(nextVoters(state)).toEqual([idOf(1), idOf(3), idOf(4)]);
  });
});

describe('the next voters while nodes are down', () => {
  /** A cluster of `size` nodes with stable voters, whose first node is leaving. */
  const firstLeaves = (size: number): ClusterMetadata => {
    let state = clusterOfSize(size);
    for (let next = nextVoters(state); next !== undefined; next = nextVoters(state))
      state = after(state, { kind: 'voters', voters: next });
    const [first, ...others] = state.members;
    if (first === undefined) throw new Error('a cluster has a node');
    return { ...state, members: [{ ...first, state: 'leaving' }, ...others] };
  };
  /**
   * Returns each voter set, as node numbers, until the set is stable. Checks that a majority of
   * each is up.
   */
  const pathOf = (begun: ClusterMetadata, down: readonly number[]): readonly string[] => {
    const isUp = (id: string): boolean => !down.includes(Number.parseInt(id, 16));
    const path: string[] = [];
    let state = begun;
    for (let next = nextVoters(state, isUp); next !== undefined; next = nextVoters(state, isUp)) {
      expect(next.filter(isUp).length).toBeGreaterThanOrEqual(majority(next.length));
      state = after(state, { kind: 'voters', voters: next });
      path.push(next.map((id) => Number.parseInt(id, 16)).join(' '));
    }
    return path;
  };

  it('exclude a leaving node even if its only replacement is down', () => {
    expect(pathOf(firstLeaves(6), [6])).toEqual(['2 3 4 5', '2 3 4']);
  });

  it('use a substitute until the preferred node is up', () => {
    const state = firstLeaves(7);
    expect(pathOf(state, [6])).toEqual(['2 3 4 5 7']);
    const settled = after(state, { kind: 'voters', voters: [2, 3, 4, 5, 7].map(idOf) });
    expect(pathOf(settled, [])).toEqual(['2 3 4 5 6']);
  });

  it('drop a down node first if the majority depends on the leaving node', () => {
    expect(pathOf(firstLeaves(3), [2])).toEqual(['1 3', '3']);
    expect(pathOf(firstLeaves(6), [2, 3, 6]).at(-1)).not.toContain('1');
  });

  it('keep a down node that is not leaving', () => {
    const state = firstLeaves(6);
    const members = state.members.map((member) => ({ ...member, state: 'normal' as const }));
    expect(pathOf({ ...state, members }, [2, 3])).toEqual([]);
  });
});

it('a majority is more than half', () => {
  expect([1, 2, 3, 4, 5].map(majority)).toEqual([1, 2, 2, 3, 3]);
});
