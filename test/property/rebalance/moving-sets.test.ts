import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { CountedLevel } from '../../../src/core/consistency-level.js';
import type { RequirementUse } from '../../../src/node/routing/requirement.js';
import {
  arbitraryLevels,
  arbitraryMove,
  requestedIn,
  isMetBy,
  planIn,
  type Move,
  type Step,
} from '../../support/rebalance/moving-plans.js';

/** Identifies the requirement of a request in one step. */
interface ReceivedRequest {
  readonly step: Step;
  readonly level: CountedLevel;
  readonly use: RequirementUse;
}

/** Whether `nodes` meet the requirement. */
function isEnough(
  move: Move,
  nodes: ReadonlySet<number>,
  { step, ...query }: ReceivedRequest,
): boolean {
  return isMetBy(planIn(move, step), requestedIn(move, step, query), (node) => nodes.has(node));
}

/**
 * Checks quorum intersection: if `nodes` satisfy `one`, the remaining nodes must not satisfy
 * `other`.
 */
function checkMeets(
  { move, nodes }: { readonly move: Move; readonly nodes: ReadonlySet<number> },
  one: ReceivedRequest,
  other: ReceivedRequest,
): void {
  if (!isEnough(move, nodes, one)) return;
  const left = new Set([...move.dcs.keys()].filter((node) => !nodes.has(node)));
  expect(isEnough(move, left, other), `${one.step} ${one.use}, ${other.step} ${other.use}`).toBe(
    false,
  );
}

const cases = arbitraryMove.chain((move) =>
  fc.record({
    move: fc.constant(move),
    levels: arbitraryLevels,
    nodes: fc.subarray([...move.dcs.keys()]).map((nodes) => new Set(nodes)),
  }),
);

/** Checks that every quorum for `use` in `firsts` intersects every read quorum in `seconds`. */
async function meets(
  firsts: readonly Step[],
  seconds: readonly Step[],
  use: RequirementUse,
): Promise<void> {
  await fc.assert(
    fc.property(cases, ({ move, levels, nodes }) => {
      // Reads and their write-backs both use the read level.
      const level = use === 'write' ? levels.write : levels.read;
      for (const first of firsts)
        for (const second of seconds)
          checkMeets(
            { move, nodes },
            { step: first, level, use },
            { step: second, level: levels.read, use: 'read' },
          );
    }),
    { numRuns: 800 },
  );
}

describe('while a key moves', () => {
  it('a write in either step intersects every read before, during and after the move', async () => {
    await meets(['write-both', 'read-new'], ['old', 'write-both', 'read-new', 'new'], 'write');
  });

  it('an old-ring write intersects write-both reads, and a new-ring write intersects read-new reads', async () => {
    await meets(['old'], ['old', 'write-both'], 'write');
    await meets(['new'], ['read-new', 'new'], 'write');
  });

  it('a write-both read intersects every read during the move, after it and after a cancellation', async () => {
    await meets(['write-both'], ['old', 'write-both', 'read-new', 'new'], 'read');
  });

  it('a read-new read intersects every read that is still possible', async () => {
    await meets(['read-new'], ['write-both', 'read-new', 'new'], 'read');
  });

  it('a write-back intersects every read in every step', async () => {
    await meets(['write-both', 'read-new'], ['old', 'write-both', 'read-new', 'new'], 'repair');
  });
});
