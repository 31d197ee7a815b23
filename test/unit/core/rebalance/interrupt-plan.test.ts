import { describe, expect, it } from 'vitest';
import type {
  ClusterMetadata,
  MetadataChange,
} from '../../../../src/core/metadata/cluster-metadata.js';
import { membersOfHost } from '../../../../src/core/metadata/members-of-host.js';
import {
  decodeEntry,
  decodeSnapshot,
  encodeEntry,
  encodeSnapshot,
} from '../../../../src/core/metadata/metadata-codec.js';
import { applyEntry } from '../../../../src/core/metadata/transformations.js';
import { describePlan } from '../../../../src/core/rebalance/describe-plan.js';
import { clusterOfSize, idOf, nextEntry, nodeOf } from '../../../support/metadata/states.js';

/** Applies changes as a peer would, with the entries and the result through their codecs. */
function after(state: ClusterMetadata, ...changes: readonly MetadataChange[]): ClusterMetadata {
  return changes.reduce((before, change) => {
    const next = applyEntry(before, decodeEntry(encodeEntry(nextEntry(before, change))));
    return decodeSnapshot(encodeSnapshot(next));
  }, state);
}

function begun(size: number, ...changes: readonly MetadataChange[]): ClusterMetadata {
  return after(clusterOfSize(size), { kind: 'open' }, ...changes, { kind: 'begin-plan' });
}

function stepped(
  state: ClusterMetadata,
  ...steps: readonly ('write-both' | 'read-new' | 'done')[]
) {
  const plan = state.plan?.id ?? 0;
  return after(state, ...steps.map((to) => ({ kind: 'step-plan', plan, to }) as const));
}

function finished(state: ClusterMetadata): ClusterMetadata {
  return stepped(state, 'write-both', 'read-new', 'done');
}

function removal(node: number): MetadataChange {
  return { kind: 'stage-leave', nodeId: idOf(node), isDead: true, duringPlan: true };
}

function interrupted(state: ClusterMetadata, node: number): ClusterMetadata {
  return after(state, removal(node), { kind: 'interrupt-plan', plan: state.plan?.id ?? 0 });
}

const LEAVE_2 = { kind: 'stage-leave', nodeId: idOf(2), isDead: false } as const;

describe('an interrupted plan', () => {
  it('resumes under its id, and needs format 7', () => {
    const first = begun(4, LEAVE_2);
    const urgent = interrupted(stepped(first, 'write-both'), 3);
    expect(urgent).toMatchObject({ minFormat: 7, placementEpoch: urgent.epoch });
    expect(urgent.members.map(({ state }) => state)).toEqual([
      'normal',
      'normal',
      'leaving',
      'normal',
    ]);
    const resumed = finished(urgent);
    const id = first.plan?.id;
    expect(resumed.plan).toMatchObject({ id, origin: id, step: 'prepare' });
    expect(resumed.members.map(({ state }) => state)).toEqual([
      'normal',
      'leaving',
      'removed',
      'normal',
    ]);
  });

  it('leaves its own removals to the urgent plan', () => {
    const first = begun(5, LEAVE_2, { kind: 'stage-leave', nodeId: idOf(4), isDead: true });
    const urgent = interrupted(first, 3);
    expect(describePlan(urgent)).toBe('n4 is removed, n3 is removed');
    expect(describePlan(finished(urgent))).toBe('n2 leaves');
  });

  it('drops the vnode moves from and to the dead node', () => {
    const tokens = [1, 2, 3].map((i) => i * 2 ** 28);
    const member = nodeOf(4);
    const rich = after(clusterOfSize(3), { kind: 'join', member, tokens }, { kind: 'open' });
    const moves = [2, 3].map((node, i) => ({ token: tokens[i]!, to: idOf(node) }));
    const first = after(rich, { kind: 'stage-rebalance', moves }, { kind: 'begin-plan' });
    expect(finished(interrupted(first, 3)).plan?.changes).toEqual([
      { kind: 'rebalance', moves: moves.slice(0, 1) },
    ]);
    expect(finished(interrupted(first, 4)).plan).toBeUndefined();
  });

  it('is cancelled if its namespace would be left without nodes', () => {
    const members = [4, 5].map((n) => nodeOf(n, { dc: 'dc2' }));
    const joins = members.map(
      (member, i) => ({ kind: 'join', member, tokens: [(i + 1) * 2 ** 28] }) as const,
    );
    const replication = { dc2: 1 };
    const first = after(
      clusterOfSize(3),
      ...joins,
      { kind: 'open' },
      { kind: 'stage-replication', namespace: 1, replication },
      { kind: 'begin-plan' },
    );
    const end = finished(interrupted(after(first, removal(4)), 5));
    expect(end.plan).toBeUndefined();
    expect(end.ended?.map((one) => one.end)).toEqual(['done', 'cancelled']);
  });
});

describe('a plan', () => {
  it('is not interrupted once reads have switched, or once it is final', () => {
    const moving = stepped(begun(5, LEAVE_2), 'write-both');
    expect(() => interrupted(stepped(moving, 'read-new'), 3)).toThrow('about to finish');
    const final = after(moving, { kind: 'forget', plan: moving.plan?.id ?? 0, nodeIds: [idOf(4)] });
    expect(() => interrupted(final, 3)).toThrow('forgets nodes');
  });

  it('drops a staged removal of the node that it has taken out', () => {
    expect(finished(after(begun(4, LEAVE_2), removal(2))).staged).toBeUndefined();
  });
});

it('a host name that two data centres share needs its data centre', () => {
  const nodes = ['dc1', 'dc2', 'dc2'].map((dc) => ({ host: 'm1', dc }));
  expect(() => membersOfHost(nodes, 'm1')).toThrow('use dc1/m1 or dc2/m1');
  expect(membersOfHost(nodes, 'dc2/m1')).toHaveLength(2);
});
