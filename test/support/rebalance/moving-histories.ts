import * as fc from 'fast-check';
import type { MoveEvent } from './moving-model.js';
import { arbitraryLevels, arbitraryMove } from './moving-plans.js';

/**
 * Histories of a moving key: reads and writes under old and new plans, and steps and repairs that
 * reach only some nodes.
 */
export const movingHistories = arbitraryMove.chain((move) => {
  const nodes = [...move.dcs.keys()];
  const by = fc.nat(nodes.length - 1);
  // Shuffled, because nodes are queried in this order.
  const reached = fc.shuffledSubarray(nodes);
  // Steps and repairs often reach all nodes. Otherwise histories would rarely get to the later
  // steps.
  const max = fc.oneof(fc.constant(nodes), reached);
  const event = fc.oneof(
    { weight: 4, arbitrary: fc.record({ kind: fc.constant('write' as const), by, reached }) },
    { weight: 4, arbitrary: fc.record({ kind: fc.constant('read' as const), by, reached }) },
    { weight: 2, arbitrary: fc.record({ kind: fc.constant('apply' as const), reached: max }) },
    { weight: 2, arbitrary: fc.record({ kind: fc.constant('repair' as const), reached: max }) },
    { weight: 2, arbitrary: fc.constant<MoveEvent>({ kind: 'step' }) },
  );
  // Half of the histories start with the data already moved, to cover the window after the
  // transfer.
  const begun: readonly MoveEvent[] = [
    { kind: 'step' },
    { kind: 'apply', reached: nodes },
    { kind: 'repair', reached: nodes },
  ];
  return fc.record({
    move: fc.constant(move),
    levels: arbitraryLevels,
    events: fc
      .record({
        isBegun: fc.boolean(),
        events: fc.array<MoveEvent>(event, { minLength: 10, maxLength: 30, size: 'max' }),
      })
      .map(({ isBegun, events }) => (isBegun ? [...begun, ...events] : events)),
  });
});
