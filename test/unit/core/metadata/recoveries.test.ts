import { describe, expect, it } from 'vitest';
import type { ClusterMetadata } from '../../../../src/core/metadata/cluster-metadata.js';
import { areForked, historyOf } from '../../../../src/core/metadata/recoveries.js';
import { applyEntry } from '../../../../src/core/metadata/transformations.js';
import { after, clusterOfSize, idOf } from '../../../support/metadata/states.js';

/** The state after a recovery. `id` distinguishes recoveries at the same epoch. */
function recovered(state: ClusterMetadata, id: string): ClusterMetadata {
  const change = { kind: 'recover', voters: [idOf(1)] } as const;
  return applyEntry(state, { epoch: state.epoch + 1, id: id.padStart(16, '0'), change });
}

/** The states after 0 to `count` recoveries. */
function afterRecoveries(count: number): readonly ClusterMetadata[] {
  const states = [clusterOfSize(2)];
  for (let i = 1; i <= count; i++)
    states.push(recovered(states.at(-1) ?? clusterOfSize(2), i.toString(16)));
  return states;
}

const forked = (a: ClusterMetadata, b: ClusterMetadata): boolean =>
  areForked(historyOf(a), historyOf(b));

describe('two logs of one cluster', () => {
  it('are not forked if one only lags the other, after any number of recoveries', () => {
    const states = afterRecoveries(20);
    for (const [i, state] of states.entries())
      for (const earlier of states.slice(Math.max(0, i - 7), i + 1)) {
        expect(forked(state, earlier)).toBe(false);
        expect(forked(earlier, state)).toBe(false);
      }
  });

  it("are forked if one has advanced without the other's recovery", () => {
    for (const state of afterRecoveries(12)) {
      const left = recovered(state, 'a1');
      for (const right of [after(state, { kind: 'open' }), recovered(state, 'b1')]) {
        expect(forked(left, right)).toBe(true);
        expect(forked(right, left)).toBe(true);
        expect(forked(recovered(left, 'a2'), right)).toBe(true);
      }
    }
  });
});
