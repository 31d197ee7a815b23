import { describe, expect, it } from 'vitest';
import type {
  ClusterMetadata,
  NodeDescriptor,
} from '../../../../src/core/metadata/cluster-metadata.js';
import { majority, nextVoters, targetVoters } from '../../../../src/core/metadata/voters.js';
import { after, clusterOf, clusterOfSize, idOf, nodeOf } from './states.js';

function votersOf(places: readonly Partial<NodeDescriptor>[]): readonly string[] {
  const { members } = clusterOf(places.map((place, i) => nodeOf(i + 1, place)));
  return targetVoters(members).map((id) => `n${Number.parseInt(id, 16)}`);
}

describe('the voters that a membership asks for', () => {
  it('are one of up to two members, three of up to four, five of more', () => {
    const counts = [1, 2, 3, 4, 5, 6, 9].map((size) => votersOf(Array(size).fill({})).length);
    expect(counts).toEqual([1, 1, 3, 3, 5, 5, 5]);
  });

  it('are the elders where places do not matter', () => {
    expect(votersOf(Array(6).fill({}))).toEqual(['n1', 'n2', 'n3', 'n4', 'n5']);
  });

  it('stand in different racks before anything else inside a data centre', () => {
    const racks = ['a', 'a', 'a', 'b', 'c'].map((rack) => ({ rack }));
    expect(votersOf(racks.slice(0, 4))).toEqual(['n1', 'n2', 'n4']);
    expect(votersOf(racks)).toEqual(['n1', 'n2', 'n3', 'n4', 'n5']);
  });

  it('stand on different hosts of a rack', () => {
    expect(votersOf(['x', 'x', 'y', 'z'].map((host) => ({ host })))).toEqual(['n1', 'n3', 'n4']);
  });

  it('are two and one in two data centres, and never three in one', () => {
    expect(votersOf(['a', 'a', 'a', 'b'].map((dc) => ({ dc })))).toEqual(['n1', 'n2', 'n4']);
    const dcs = ['a', 'a', 'a', 'b', 'b', 'b', 'c'].map((dc) => ({ dc }));
    expect(votersOf(dcs)).toEqual(['n1', 'n2', 'n4', 'n5', 'n7']);
  });
});

describe('the next voters', () => {
  it('are one more at a time while a cluster grows', () => {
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
  /** A cluster of so many nodes whose voters have come to rest, and of which the first leaves. */
  const firstLeaves = (size: number): ClusterMetadata => {
    let state = clusterOfSize(size);
    for (let next = nextVoters(state); next !== undefined; next = nextVoters(state))
      state = after(state, { kind: 'voters', voters: next });
    const [first, ...others] = state.members;
    if (first === undefined) throw new Error('a cluster has a node');
    return { ...state, members: [{ ...first, state: 'leaving' }, ...others] };
  };
  /** Each set of voters on the way to rest, by the numbers of the nodes; a majority of each is up. */
  const wayOf = (begun: ClusterMetadata, down: readonly number[]): readonly string[] => {
    const isUp = (id: string): boolean => !down.includes(Number.parseInt(id, 16));
    const way: string[] = [];
    let state = begun;
    for (let next = nextVoters(state, isUp); next !== undefined; next = nextVoters(state, isUp)) {
      expect(next.filter(isUp).length).toBeGreaterThanOrEqual(majority(next.length));
      state = after(state, { kind: 'voters', voters: next });
      way.push(next.map((id) => Number.parseInt(id, 16)).join(' '));
    }
    return way;
  };

  it('are without one that leaves, though the only node that could vote instead is down', () => {
    expect(wayOf(firstLeaves(6), [6])).toEqual(['2 3 4 5', '2 3 4']);
  });

  it('have another newcomer instead of one that is down, and that one when it is up', () => {
    const state = firstLeaves(7);
    expect(wayOf(state, [6])).toEqual(['2 3 4 5 7']);
    const settled = after(state, { kind: 'voters', voters: [2, 3, 4, 5, 7].map(idOf) });
    expect(wayOf(settled, [])).toEqual(['2 3 4 5 6']);
  });

  it('lose one that is down first, when too few would be up without the one that leaves', () => {
    expect(wayOf(firstLeaves(3), [2])).toEqual(['1 3', '3']);
    expect(wayOf(firstLeaves(6), [2, 3, 6]).at(-1)).not.toContain('1');
  });

  it('keep who is down and does not leave', () => {
    const state = firstLeaves(6);
    const members = state.members.map((member) => ({ ...member, state: 'normal' as const }));
    expect(wayOf({ ...state, members }, [2, 3])).toEqual([]);
  });
});

it('a majority is more than half', () => {
  expect([1, 2, 3, 4, 5].map(majority)).toEqual([1, 2, 2, 3, 3]);
});
