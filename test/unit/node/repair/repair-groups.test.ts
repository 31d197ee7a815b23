import { describe, expect, it } from 'vitest';
import { leavesIn } from '../../../../src/core/hash-tree/leaf-runs.js';
import { LEAF_COUNT } from '../../../../src/core/hash-tree/leaf.js';
import type { MetadataChange } from '../../../../src/core/metadata/cluster-metadata.js';
import { clusterViewOf, type ClusterView } from '../../../../src/core/metadata/cluster-view.js';
import { SLOT_SIZE } from '../../../../src/core/ring/token.js';
import {
  driverOf,
  repairGroups,
  type RepairGroup,
} from '../../../../src/node/repair/repair-groups.js';
import { after, clusterOfSize, idOf, nodeOf } from '../../../support/metadata/states.js';

function groupsOf(node: number, nodes: number): readonly RepairGroup[] {
  const view = clusterViewOf(clusterOfSize(nodes));
  return view.metadata.namespaces.flatMap((namespace) =>
    repairGroups(view, namespace, { owner: idOf(node) }),
  );
}

describe('range groups', () => {
  it("cover each of a node's slots once, grouped by owner set", () => {
    const nodes = 5;
    const all = Array.from({ length: nodes }, (_, i) => groupsOf(i + 1, nodes)).flat();
    const slots = all.reduce((sum, { runs }) => sum + leavesIn(runs), 0);
    expect(slots).toBe(3 * LEAF_COUNT);
    for (const { owners } of all) expect(owners).toEqual([...new Set(owners)].sort());
  });

  it('are the same for all of their owners', () => {
    const nodes = 5;
    const texts = new Map<string, number>();
    for (let node = 1; node <= nodes; node++)
      for (const group of groupsOf(node, nodes)) {
        const text = JSON.stringify(group);
        texts.set(text, (texts.get(text) ?? 0) + 1);
      }
    expect([...new Set(texts.values())]).toEqual([3]);
  });
});

describe.each(['leaves', 'joins'] as const)('range groups while a node %s', (what) => {
  const before = after(clusterOfSize(5), { kind: 'open' });
  const mover = what === 'leaves' ? idOf(5) : idOf(6);
  const staged: MetadataChange =
    what === 'leaves'
      ? { kind: 'stage-leave', nodeId: mover, isDead: false }
      : {
          kind: 'stage-join',
          member: nodeOf(6),
          // Both tokens split the range that wraps around the ring.
          tokens: [0, 4096 * 500_000],
          replaces: undefined,
        };

  /** Returns the view at the given step of the plan. */
  function viewIn(to: 'prepare' | 'write-both' | 'read-new' | 'done'): ClusterView {
    const plan = before.epoch + 2;
    const steps = ['write-both', 'read-new', 'done'] as const;
    const changes: MetadataChange[] = [
      staged,
      { kind: 'begin-plan' },
      ...steps
        .slice(0, to === 'prepare' ? 0 : steps.indexOf(to) + 1)
        .map((step) => ({ kind: 'step-plan', plan, to: step }) as const),
    ];
    return clusterViewOf(changes.reduce((state, change) => after(state, change), before));
  }

  function allIn(view: ClusterView): readonly RepairGroup[] {
    return view.metadata.namespaces.flatMap((namespace) => repairGroups(view, namespace, {}));
  }

  it('are unchanged in the prepare step', () => {
    const typical = JSON.stringify(allIn(clusterViewOf(before)));
    expect(JSON.stringify(allIn(viewIn('prepare')))).toBe(typical);
    expect(typical).not.toContain('isMoving');
  });

  it.each(['write-both', 'read-new'] as const)(
    'cover the whole ring, each with all its write owners, in step %s',
    (step) => {
      const view = viewIn(step);
      const [namespace] = view.metadata.namespaces;
      if (namespace === undefined) throw new Error('the cluster has no namespace');
      const groups = allIn(view);
      expect(groups.reduce((sum, { runs }) => sum + leavesIn(runs), 0)).toBe(LEAF_COUNT);
      for (const { owners, runs, isMoving = false } of groups)
        for (const { from, to } of runs)
          for (const slot of [from, to - 1]) {
            const held = view.ownersOf(namespace, slot * SLOT_SIZE);
            expect(owners).toEqual(held.write.toSorted());
            expect(isMoving).toBe(held.old !== held.next);
          }
      const moving = groups.filter(({ isMoving }) => isMoving === true);
      expect(moving.length).toBeGreaterThan(0);
      expect(moving.length).toBeLessThan(groups.length);
      expect(moving.every(({ owners }) => owners.includes(mover))).toBe(true);
    },
  );

  it('do not split ranges that are not moving', () => {
    const typical = new Set(
      clusterViewOf(before)
        .ring.ranges()
        .map(({ start }) => start),
    );
    const still = allIn(viewIn('write-both')).filter(({ isMoving }) => isMoving !== true);
    for (const { runs } of still)
      for (const { from } of runs) expect(from === 0 || typical.has(from * SLOT_SIZE)).toBe(true);
  });

  it('match the new ring once the plan is done', () => {
    const done = viewIn('done');
    const bare = clusterViewOf({ ...done.metadata, plan: undefined });
    expect(allIn(done)).toEqual(allIn(bare));
    expect(JSON.stringify(allIn(done)).includes(mover)).toBe(what === 'joins');
  });
});

describe('the driver of a group', () => {
  it('is a live owner, or undefined if none is alive', () => {
    for (const group of groupsOf(1, 5)) {
      const driver = driverOf(group, () => true);
      expect(group.owners).toContain(driver);
      const other = driverOf(group, (nodeId) => nodeId !== driver);
      expect(group.owners).toContain(other);
      expect(other).not.toBe(driver);
      expect(driverOf(group, () => false)).toBeUndefined();
    }
  });

  it('varies between groups, so that the work is shared', () => {
    const drivers = new Set(groupsOf(1, 5).map((group) => driverOf(group, () => true)));
    expect(drivers.size).toBeGreaterThan(1);
  });
});
