import { describe, expect, it } from 'vitest';
import { largeCluster } from '../../../bench/size/large-cluster.js';
import { clusterViewOf } from '../../../src/core/metadata/cluster-view.js';
import { cursorAfter, cursorAt, keptCursor } from '../../../src/node/repair/repair-cursor.js';
import { groupsInScope, planOf } from '../../../src/node/repair/repair-scope.js';
import type { Steps } from '../../../src/stdx/steps.js';

function run<T>(steps: Steps<T>): { readonly result: T; readonly turns: number } {
  for (let turns = 1; ; turns++) {
    const next = steps.next();
    if (next.done === true) return { result: next.value, turns };
  }
}

describe('a repair of every range of 1,200 members', () => {
  const view = clusterViewOf(largeCluster(1_200, 16));
  const { result: groups, turns } = run(groupsInScope(view, { namespace: 'default' }));

  it('is planned in batches, and looks at each owner of a group once', () => {
    let reads = 0;
    const counted = groups.map(({ owners, ...rest }) => ({
      ...rest,
      get owners() {
        reads += 1;
        return owners;
      },
    }));
    const plan = run(planOf(counted, () => true, String));

    expect(plan.result).toMatchObject({ ranges: 19_200, slots: 2 ** 20, partial: 0 });
    expect(plan.result.owners).toHaveLength(1_200);
    expect(reads).toBe(groups.length);
    expect(Math.min(turns, plan.turns)).toBeGreaterThan(3);
  });

  it('counts a slot once, however many namespaces use it', () => {
    const slotsOf = (...runs: (readonly [number, number])[]): number => {
      const each = runs.map(([from, to], namespace) => ({
        ...groups[0]!,
        namespace,
        runs: [{ from, to }],
      }));
      return run(planOf(each, () => true, String)).result.slots;
    };
    expect(slotsOf([0, 2 ** 20], [0, 2 ** 20], [0, 2 ** 20])).toBe(2 ** 20);
    expect(slotsOf([100, 101], [5, 20], [0, 10], [0, 2], [6, 7])).toBe(21);
  });

  it('starts over if the owners or slots of any group have changed', () => {
    const group = groups[9_000]!;
    const changed = [
      group,
      { ...group, owners: groups[0]!.owners },
      { ...group, runs: groups[0]!.runs },
      { ...group, namespace: 2 },
      { ...group, isMoving: true },
    ].map((one) => cursorAt(groups.with(9_000, one)).plan);

    expect(changed[0]).toBe(cursorAt(groups).plan);
    expect(new Set(changed).size).toBe(changed.length);
  });

  it('stops listing failed groups once it would start over anyway', () => {
    let cursor = cursorAt(groups);
    for (let index = 0; index < 4_200; index++) cursor = cursorAfter(cursor, index, false);

    expect(cursor.again).toHaveLength(4_097);
    expect(keptCursor(cursor)).toMatchObject({ next: 0, again: [] });
  });
});
