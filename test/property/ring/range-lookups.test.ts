import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { leafRunsOf } from '../../../src/core/hash-tree/leaf-runs.js';
import { DEFAULT_NAMESPACE } from '../../../src/core/metadata/namespaces.js';
import {
  movingRanges,
  ownedRanges,
  rangesOfOwner,
  type RangeView,
} from '../../../src/core/rebalance/owner-ranges.js';
import { isMovingToken, OwnerMap } from '../../../src/core/rebalance/owners.js';
import { Placement } from '../../../src/core/ring/placement.js';
import { Ring } from '../../../src/core/ring/ring.js';
import { distanceBetween, RING_SIZE, SLOT_SIZE } from '../../../src/core/ring/token.js';
import { repairGroups, type RepairGroup } from '../../../src/node/repair/repair-groups.js';
import { ringCase } from '../arbitrary-rings.js';

const RUNS = { numRuns: 200 };
const NAMESPACE = DEFAULT_NAMESPACE;

/** A plan that adds one node, removes another and may change the replication. */
const planned = fc
  .tuple(ringCase, fc.nat(9), fc.nat(9), fc.nat(1), fc.constantFrom('prepare', 'write-both'))
  .map(([{ members, replication }, joins, leaves, more, step]) => {
    const without = (n: number): Ring => Ring.of(members.filter((_, i) => i === 0 || i !== n));
    const now = Placement.of(without(joins), replication);
    const east = (replication.east ?? 0) + more;
    const placement = Placement.of(without(leaves), { ...replication, east });
    const map = OwnerMap.of(now, { placement, step });
    const view: RangeView = { ownerMapOf: () => map };
    return { view, map, nodeIds: members.map(({ nodeId }) => nodeId) };
  });

async function forEachPlan(
  check: (plan: typeof planned extends fc.Arbitrary<infer T> ? T : never) => void,
): Promise<void> {
  await fc.assert(fc.property(planned, check), RUNS);
}

describe('range lookups agree with a walk of the whole ring', () => {
  it('for the pieces of two rings', async () => {
    await forEachPlan(({ view, map }) => {
      const ranges = ownedRanges(view, NAMESPACE);
      const sizes = ranges.map(({ start, end }) => distanceBetween(start, end));
      expect(sizes.reduce((sum, size) => sum + size)).toBe(RING_SIZE);
      for (const { end, owners } of ranges) expect(map.ownersOf((end - 1) >>> 0)).toBe(owners);
    });
  });

  it('for the moving ranges', async () => {
    await forEachPlan(({ view }) => {
      const moving = ownedRanges(view, NAMESPACE).filter(({ owners }) => isMovingToken(owners));
      expect(movingRanges(view, NAMESPACE).get()).toEqual(moving);
    });
  });

  it("for a node's ranges and its share", async () => {
    await forEachPlan(({ view, map, nodeIds }) => {
      const all = ownedRanges(view, NAMESPACE);
      for (const nodeId of nodeIds) {
        const own = all.filter(({ owners }) => owners.write.includes(nodeId));
        expect(rangesOfOwner(view, NAMESPACE, nodeId)).toEqual(own);
        const held = own.filter(({ owners }) => owners.old.includes(nodeId));
        const tokens = held.reduce((sum, { start, end }) => sum + distanceBetween(start, end), 0);
        expect(map.now.shares().holds.get(nodeId) ?? 0).toBe(tokens / RING_SIZE);
      }
    });
  });

  it("for a node's repair groups", async () => {
    await forEachPlan(({ view, nodeIds }) => {
      const all = repairGroups(view, NAMESPACE, {});
      for (const owner of nodeIds)
        expect(repairGroups(view, NAMESPACE, { owner })).toEqual(
          all.filter(({ owners }) => owners.includes(owner)),
        );
    });
  });

  it('for the repair groups of given slots', async () => {
    await forEachPlan(({ view, map }) => {
      for (const group of repairGroups(view, NAMESPACE, {})) {
        expect(repairGroups(view, NAMESPACE, { within: group.runs })).toEqual([group]);
        for (const { from } of group.runs)
          expect(map.ownersOf(from * SLOT_SIZE).write.toSorted()).toEqual(group.owners);
      }
      const whole = repairGroups(view, NAMESPACE, { within: leafRunsOf(0, 0) });
      expect(whole.map(runsOf)).toEqual(repairGroups(view, NAMESPACE, {}).map(runsOf));
    });
  });
});

function runsOf({ runs }: RepairGroup): RepairGroup['runs'] {
  return runs;
}
