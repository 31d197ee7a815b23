import * as fc from 'fast-check';
import { afterEach, describe, expect, it, vi } from 'vitest';
import type * as FencingModule from '../../../src/core/rebalance/fencing.js';
import type * as RequirementModule from '../../../src/node/routing/requirement.js';
import { movingHistories } from '../../support/rebalance/moving-histories.js';
import { MovingModel, type MoveEvent } from '../../support/rebalance/moving-model.js';
import { arbitraryLevels, arbitraryMove } from '../../support/rebalance/moving-plans.js';

/** Planted bugs in quorum counting. Each one loses a write or makes a read go back in time. */
type Mistake =
  | 'one old owner is enough to move from'
  | 'the barrier counts the union of old and next owners'
  | 'a level counts the union of old and next owners'
  | 'a read asks the old owners only, and writes back to them';

const planted = vi.hoisted((): { mistake: Mistake | undefined } => ({ mistake: undefined }));

vi.mock('../../../src/core/rebalance/fencing.js', async (importOriginal) => {
  const original = await importOriginal<typeof FencingModule>();
  const isCovered: typeof original.isCovered = (owners, facts) => {
    const { old, next, write } = owners;
    const hasGainers = next.every((nodeId) => old.includes(nodeId) || facts.does(nodeId));
    if (planted.mistake === 'one old owner is enough to move from')
      return hasGainers && old.some(facts.does);
    if (planted.mistake === 'the barrier counts the union of old and next owners')
      return hasGainers && write.filter(facts.does).length > write.length / 2;
    return original.isCovered(owners, facts);
  };
  return { ...original, isCovered };
});

vi.mock('../../../src/node/routing/requirement.js', async (importOriginal) => {
  const original = await importOriginal<typeof RequirementModule>();
  type RequirementOf = typeof original.requirementOf;
  /** Computes the requirement as if only the replicas at `places` existed. */
  const among = (places: readonly number[], [level, plan, query]: Parameters<RequirementOf>) => {
    const replicas = plan.replicas.filter((_, at) => places.includes(at));
    const requirement = original.requirementOf(
      level,
      { ...plan, replicas, move: undefined },
      query,
    );
    if (!('groups' in requirement)) return requirement;
    const at = plan.replicas.map((_, place) => place).filter((place) => places.includes(place));
    const groups = requirement.groups.map((group) => ({
      ...group,
      members: group.members.map((member) => at[member]!),
    }));
    return { ...requirement, groups };
  };
  const requirementOf: RequirementOf = (level, plan, query) => {
    const { replicas, move } = plan;
    if (move === undefined) return original.requirementOf(level, plan, query);
    if (planted.mistake === 'a level counts the union of old and next owners')
      return among([...replicas.keys()], [level, plan, query]);
    const needsOld = query.use !== 'write' && move.reads === 'old';
    if (planted.mistake === 'a read asks the old owners only, and writes back to them' && needsOld)
      return among(move.old, [level, plan, query]);
    return original.requirementOf(level, plan, query);
  };
  return { ...original, requirementOf };
});

afterEach(() => {
  planted.mistake = undefined;
});

/** A write, a move in which only some nodes take part, and then a read. */
const shortHistories = arbitraryMove.chain((move) => {
  const nodes = [...move.dcs.keys()];
  const some = fc.shuffledSubarray(nodes);
  return fc
    .record({ by: fc.nat(nodes.length - 1), written: some, applied: some, moved: some, read: some })
    .map(({ by, written, applied, moved, read }) => {
      const events: readonly MoveEvent[] = [
        { kind: 'write', by, reached: written },
        { kind: 'step' },
        { kind: 'apply', reached: applied },
        { kind: 'repair', reached: moved },
        { kind: 'step' },
        { kind: 'apply', reached: nodes },
        { kind: 'read', by, reached: read },
      ];
      return { move, events };
    })
    .chain((history) => arbitraryLevels.map((levels) => ({ ...history, levels })));
});

/** Whether any of `runs` histories loses a write or reads an older version after a newer one. */
function isCaught(runs: number): Promise<boolean> {
  const checked = fc.assert(
    fc.property(fc.oneof(shortHistories, movingHistories), ({ move, levels, events }) => {
      const model = new MovingModel(move, levels);
      return events.every((event) => model.run(event) === undefined);
    }),
    { numRuns: runs, seed: 7, endOnFailure: true },
  );
  return checked.then(
    () => false,
    () => true,
  );
}

describe('the model of a moving key detects a stale read when', () => {
  it.each<Mistake>([
    'one old owner is enough to move from',
    'the barrier counts the union of old and next owners',
    'a level counts the union of old and next owners',
    'a read asks the old owners only, and writes back to them',
  ])('%s', async (mistake) => {
    planted.mistake = mistake;
    expect(await isCaught(20_000)).toBe(true);
    planted.mistake = undefined;
    expect(await isCaught(1_000)).toBe(false);
  });
});
