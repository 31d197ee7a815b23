import { describe, expect, it } from 'vitest';
import { balanceView, type Balance } from '../../../../src/cli/ring/balance-view.js';
import { diffView } from '../../../../src/cli/ring/diff-view.js';
import { rangesView } from '../../../../src/cli/ring/ranges-view.js';
import { ringSnapshot, type RingResponses } from '../../../../src/cli/ring/ring-snapshot.js';
import { plannedRing } from '../../../../src/cli/ring/show-view.js';
import { simulateView, type Trial } from '../../../../src/cli/ring/simulate-view.js';
import type { KvError } from '../../../../src/core/errors.js';
import { assert } from '../../../../src/stdx/assert.js';
import {
  FEWER,
  JOIN,
  LEAVE,
  plannedResponses,
  REPLACE,
  ringResponses,
  stagedResponses,
} from '../../../support/views/example-ring.js';
import { exampleRing } from '../../../support/views/example-views.js';

const ALL = { node: undefined, namespace: undefined, moving: false };
const both = plannedResponses(JOIN, LEAVE);

function trial(responses: RingResponses, wanted: Partial<Trial>): ReturnType<typeof simulateView> {
  return simulateView(ringSnapshot(responses), {
    ...{ add: { count: 0, dc: undefined, racks: [] }, remove: [] },
    ...{ vnodes: undefined, namespace: undefined },
    ...wanted,
  });
}

function balance(responses: RingResponses): Balance {
  return balanceView(ringSnapshot(responses), undefined);
}

function adding(count: number, racks: readonly string[] = [], dc?: string): Pick<Trial, 'add'> {
  return { add: { count, dc, racks } };
}

function thrownBy(act: () => unknown): Partial<KvError> {
  try {
    act();
  } catch (error) {
    return error as KvError; // callers assert on its code
  }
  return {};
}

describe('the ranges of a node', () => {
  it('are those it owns, each with its role', () => {
    const { ranges, held } = rangesView(ringSnapshot(ringResponses), { ...ALL, node: 'n2' });
    const all = rangesView(ringSnapshot(ringResponses), ALL).ranges;

    expect(ranges.map(({ start }) => start)).toEqual(
      all.filter(({ replicas }) => replicas.includes('n2')).map(({ start }) => start),
    );
    for (const { kind, replicas } of ranges)
      expect(kind).toBe(replicas[0] === 'n2' ? 'primary' : 'replica');
    expect(held?.primary).toBe(ranges.filter(({ kind }) => kind === 'primary').length);
    expect(ranges.every(({ next }) => next === undefined)).toBe(true);
  });

  it('include those it gains in a plan, with the nodes that gain and lose them', () => {
    const { ranges } = rangesView(ringSnapshot(both), { ...ALL, node: 'n6', moving: true });

    expect(ranges.length).toBeGreaterThan(0);
    for (const { kind, next, replicas } of ranges) {
      assert(next !== undefined, 'a plan runs');
      expect(kind).toBe('none');
      expect(next.gained).toContain('n6');
      const after = [...replicas, ...next.gained].filter((name) => !next.lost.includes(name));
      expect(after.sort()).toEqual([...next.replicas].sort());
    }
  });

  it('can be requested by node id, but not for an unknown node or namespace', () => {
    const snapshot = ringSnapshot(ringResponses);
    const node = snapshot.now.members[0]?.nodeId;

    expect(rangesView(snapshot, { ...ALL, node }).node).toBe('n1');
    expect(thrownBy(() => rangesView(snapshot, { ...ALL, node: 'n9' }))).toMatchObject({
      code: 'KV_USAGE',
      message: 'node n9 does not exist: the cluster has n1, n2, n3, n4, n5, n6',
    });
    expect(thrownBy(() => rangesView(snapshot, { ...ALL, namespace: 'order' }))).toMatchObject({
      code: 'KV_NAMESPACE_UNKNOWN',
    });
  });
});

describe('the planned ring', () => {
  it('is the same for staged changes and a running plan', () => {
    const ranges = (responses: RingResponses) => rangesView(ringSnapshot(responses), ALL).ranges;

    expect(ranges(stagedResponses(JOIN, LEAVE))).toEqual(ranges(both));
  });

  it('gives a replacement the place of the replaced node', () => {
    const snapshot = ringSnapshot(plannedResponses(REPLACE));
    const owners = snapshot.pending?.layout.members.filter(({ tokens }) => tokens.length > 0);

    expect(owners?.map(({ name }) => name)).toEqual(['n1', 'n2', 'n3', 'n5', 'n6']);
  });

  it('shows the changes in one namespace and names other affected namespaces', () => {
    const snapshot = ringSnapshot(stagedResponses(FEWER));

    expect(diffView(snapshot, undefined)).toMatchObject({
      moves: { movingRanges: 0 },
      otherNamespaces: ['orders'],
    });
    expect(diffView(snapshot, 'orders')).toMatchObject({
      moves: { copiedShare: 0, bytes: undefined },
      otherNamespaces: [],
    });
    expect(diffView(ringSnapshot(ringResponses), undefined).moves).toBeUndefined();
  });

  it("has movements that add up to the nodes' gains, in shares and in bytes", () => {
    const { moves } = diffView(ringSnapshot(both), undefined);
    const { nodes } = balance(both);
    assert(moves !== undefined, 'a plan runs');
    const sum = (of: (node: Balance['nodes'][number]) => number | undefined): number =>
      nodes.reduce((total, node) => total + (of(node) ?? Number.NaN), 0);
    const copied = moves.movements.reduce((total, { share, to }) => total + share * to.length, 0);
    const bytes = moves.movements.reduce((total, one) => total + (one.bytes ?? Number.NaN), 0);

    expect(sum(({ next }) => next?.gains)).toBeCloseTo(copied, 9);
    expect(sum(({ holds }) => holds)).toBeCloseTo(3, 9);
    expect(sum(({ next }) => next?.holds)).toBeCloseTo(3, 9);
    expect(moves.copiedShare).toBeCloseTo(copied / 3, 9);
    expect(bytes / (moves.bytes ?? Number.NaN)).toBeCloseTo(1, 6);
  });

  it("lists joining and leaving nodes and each node's future share", () => {
    const planned = plannedRing(ringSnapshot(both), exampleRing);

    expect(planned).toMatchObject({ job: 'p-43', step: 'write-both', ranges: [] });
    expect(planned?.nodes.map(({ becomes }) => becomes)).toEqual([
      ...[undefined, undefined, undefined, undefined],
      ...['leaving', 'joining'],
    ]);
    expect(planned?.nodes[4]?.holds).toBe(0);
    expect(plannedRing(ringSnapshot(ringResponses), exampleRing)).toBeUndefined();
  });
});

describe('the balance of a ring', () => {
  it('is reported overall, and per rack if there are several', () => {
    const { groups, nodes } = balance(ringResponses);

    expect(groups.map(({ rack, now }) => [rack, now.nodes])).toEqual([
      ...[
        [undefined, 5],
        ['a', 2],
      ],
      ...[
        ['b', 2],
        ['c', 1],
      ],
    ]);
    expect(groups.find(({ rack }) => rack === 'c')?.now).toMatchObject({ maxOverMean: 1, most: 1 });
    expect(nodes.find(({ node }) => node === 'n6')).toMatchObject({
      vnodes: 0,
      overMean: undefined,
    });
  });
});

describe('a ring simulation', () => {
  it('adds nodes to the smallest racks, with the most common token count', () => {
    const { add } = trial(ringResponses, { ...adding(3), remove: ['n4'] });

    expect(add.map(({ node, rack, vnodes }) => [node, rack, vnodes])).toEqual([
      ['new1', 'a', 8],
      ['new2', 'c', 8],
      ['new3', 'a', 8],
    ]);
  });

  it('treats the id of a removed node like its name', () => {
    const { nodeId, name } = ringResponses.described.nodes[3]!;

    expect(trial(ringResponses, { remove: [nodeId] }).nodes).toEqual(
      trial(ringResponses, { remove: [name] }).nodes,
    );
  });

  it('uses the given racks and token count', () => {
    const { add, nodes } = trial(ringResponses, { ...adding(3, ['x', 'y'], 'dc1'), vnodes: 16 });

    expect(add.map(({ rack }) => rack)).toEqual(['x', 'y', 'x']);
    expect(nodes.find(({ node }) => node === 'new3')?.next?.vnodes).toBe(16);
  });

  it('adds nodes on the shared host if there is only one, and on new hosts otherwise', () => {
    const sharing = (host: (name: string) => string): RingResponses => {
      const { described } = ringResponses;
      const nodes = described.nodes.map((node) => ({ ...node, rack: 'a', host: host(node.name) }));
      return { ...ringResponses, described: { ...described, nodes } };
    };
    const held = (responses: RingResponses): number =>
      trial(responses, adding(1)).nodes.find(({ node }) => node === 'new1')?.next?.holds ?? 0;

    expect(held(sharing(() => 'h1'))).toBeLessThan(0.75);
    // That makes three hosts, each with one of the three replicas.
    expect(held(sharing((name) => (name === 'n1' ? 'h2' : 'h1')))).toBe(1);
  });

  it("is deterministic, moves only the new node's share and reports the cost", () => {
    const view = trial(ringResponses, adding(1));
    const held = view.nodes.find(({ node }) => node === 'new1')?.next?.holds ?? 0;

    expect(trial(ringResponses, adding(1))).toEqual(view);
    expect(view.moves.copiedShare * 3).toBeCloseTo(held, 9);
    expect(view.moves.bytes).toBeGreaterThan(0);
    expect(view.copiesNext).toEqual({ dc1: 3 });
  });

  it('marks joining and leaving nodes, as the balance view does', () => {
    const transitions = ({ nodes }: Balance) =>
      nodes.flatMap(({ node, becomes }) => (becomes === undefined ? [] : [[node, becomes]]));

    expect(transitions(trial(ringResponses, { ...adding(1), remove: ['n4'] }))).toEqual([
      ['n4', 'leaving'],
      ['new1', 'joining'],
    ]);
    expect(transitions(balance(stagedResponses(REPLACE, LEAVE)))).toEqual([
      ['n4', 'leaving'],
      ['n5', 'leaving'],
      ['n6', 'joining'],
    ]);
  });

  it('starts from the ring after the planned changes', () => {
    const { nodes } = trial(both, adding(1));

    expect(nodes.map(({ node }) => node)).toEqual(['n1', 'n2', 'n3', 'n4', 'n6', 'new1']);
    expect(thrownBy(() => trial(both, { remove: ['n5'] })).code).toBe('KV_USAGE');
  });

  it('reports the achievable replica count', () => {
    const { copiesNext } = trial(ringResponses, { remove: ['n1', 'n2', 'n3'] });

    expect(copiesNext).toEqual({ dc1: 2 });
  });

  it('is refused if no node would remain or the data centre is unknown', () => {
    const remove = ['n1', 'n2', 'n3', 'n4', 'n5'];

    expect(thrownBy(() => trial(ringResponses, { remove }))).toMatchObject({
      code: 'KV_PLAN_REFUSED',
    });
    expect(trial(ringResponses, { ...adding(2), remove }).copiesNext).toEqual({ dc1: 2 });
    expect(thrownBy(() => trial(ringResponses, adding(1, [], 'dc9')))).toMatchObject({
      code: 'KV_USAGE',
      message: '--dc: dc9 has no nodes: choose from dc1',
    });
  });
});
