import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { stateAfter } from '../../../../src/core/rebalance/planned-state.js';
import { bytesOfRing } from '../../../../src/core/ring/bytes-of-ring.js';
import { nodeShares } from '../../../../src/core/ring/node-shares.js';
import { copiesMade, ownerMovements } from '../../../../src/core/ring/owner-movements.js';
import { ownerPieces, type OwnerPiece } from '../../../../src/core/ring/owner-pieces.js';
import { ownershipOf } from '../../../../src/core/ring/ownership.js';
import { movementBetween } from '../../../../src/core/ring/range-movement.js';
import { placedRing, ringOf, type RingLayout } from '../../../../src/core/ring/ring-layout.js';
import { SLOT_COUNT } from '../../../../src/core/ring/token.js';
import { layoutMember, ringLayout } from './test-layout.js';

const QUARTER = SLOT_COUNT / 4;
const NAMES = ['n1', 'n2', 'n3', 'n4', 'n5'];

/** n2 owns the first half of the ring and n1 the second. Then n3 takes half of n2's share. */
const halves = ringLayout([layoutMember('n1', [0]), layoutMember('n2', [2 * QUARTER])], 1);
const joined = ringLayout([...halves.members, layoutMember('n3', [QUARTER])], 1);

function piecesBetween(now: RingLayout, next: RingLayout): readonly OwnerPiece[] {
  return ownerPieces(placedRing(now, now.namespaces[0]!), placedRing(next, next.namespaces[0]!));
}

describe('the pieces of two rings', () => {
  it('are split at the tokens of both and list the owners in each', () => {
    expect(piecesBetween(halves, joined)).toMatchObject([
      {
        ...{ start: 0, end: QUARTER * 4096, share: 0.25 },
        ...{ now: ['id-n2'], next: ['id-n3'] },
      },
      {
        ...{ start: QUARTER * 4096, end: 2 * QUARTER * 4096, share: 0.25 },
        ...{ now: ['id-n2'], next: ['id-n2'] },
      },
      {
        ...{ start: 2 * QUARTER * 4096, end: 0, share: 0.5 },
        ...{ now: ['id-n1'], next: ['id-n1'] },
      },
    ]);
  });

  it('equal the ranges of the first ring if there is no second', () => {
    const pieces = ownerPieces(placedRing(joined, joined.namespaces[0]!));

    expect(pieces.map(({ start }) => start)).toEqual(
      ringOf(joined)
        .ranges()
        .map((one) => one.start),
    );
    expect(pieces.every(({ now, next }) => now === next)).toBe(true);
  });

  it('give the shares that a node owns, gains and loses', () => {
    const sharesOf = nodeShares(piecesBetween(halves, joined));

    expect(sharesOf('id-n2')).toEqual({
      ...{ primary: 0.5, holds: 0.5, primaryNext: 0.25, holdsNext: 0.25, gains: 0, loses: 0.25 },
    });
    expect(sharesOf('id-n3')).toMatchObject({ holds: 0, holdsNext: 0.25, gains: 0.25 });
    expect(sharesOf('nobody').holdsNext).toBe(0);
  });

  it('are grouped into movements by source and destination', () => {
    const movements = ownerMovements(piecesBetween(halves, joined));

    expect(movements).toEqual([{ from: ['id-n2'], to: ['id-n3'], ranges: 1, share: 0.25 }]);
    expect(ownerMovements(piecesBetween(halves, halves))).toEqual([]);
  });

  it('count added replicas but not dropped ones', () => {
    const more = { ...halves, settings: { defaultReplicationFactor: 2 } };

    expect(ownerMovements(piecesBetween(halves, more))).toEqual([
      { from: [], to: ['id-n1'], ranges: 1, share: 0.5 },
      { from: [], to: ['id-n2'], ranges: 1, share: 0.5 },
    ]);
    expect(copiesMade(ownerMovements(piecesBetween(halves, more)))).toBe(1);
    expect(copiesMade(ownerMovements(piecesBetween(more, halves)))).toBe(0);
  });

  it('cover the ring and agree with ownershipOf and movementBetween', async () => {
    const slots = fc.uniqueArray(fc.nat(SLOT_COUNT - 1), { minLength: 10, maxLength: 20 });
    const gone = fc.subarray(NAMES, { maxLength: NAMES.length - 1 });
    await fc.assert(
      fc.property(slots, gone, fc.integer({ min: 1, max: 3 }), (drawn, leavers, copies) => {
        const tokensOf = (at: number): number[] =>
          drawn.filter((_, i) => i % NAMES.length === at).sort((a, b) => a - b);
        const members = NAMES.map((name, at) => layoutMember(name, tokensOf(at)));
        const now = ringLayout(members, copies);
        const next = stateAfter(
          now,
          leavers.map((name) => ({ kind: 'leave', nodeId: `id-${name}`, isDead: false })),
        );
        const pieces = piecesBetween(now, next);
        const sharesOf = nodeShares(pieces);

        expect(pieces.reduce((sum, { share }) => sum + share, 0)).toBeCloseTo(1, 9);
        for (const { member, primary, replicated } of ownershipOf(ringOf(now), { dc1: copies })) {
          const shares = sharesOf(member.nodeId);
          expect(shares.primary).toBeCloseTo(primary, 9);
          expect(shares.holds).toBeCloseTo(replicated, 9);
          expect(shares.holds + shares.gains - shares.loses).toBeCloseTo(shares.holdsNext, 9);
        }
        const { moved } = movementBetween(ringOf(now), ringOf(next), { dc1: copies });
        expect(copiesMade(ownerMovements(pieces))).toBeCloseTo(moved, 9);
      }),
      { numRuns: 50 },
    );
  });
});

describe('the data size of a ring', () => {
  it('is the total load divided by the replica count', () => {
    expect(
      bytesOfRing([
        { holds: 1, loadBytes: 300 },
        { holds: 0.5, loadBytes: 150 },
      ]),
    ).toBe(300);
  });

  it('uses only nodes that own ranges and report their load', () => {
    const nodes = [
      ...[
        { holds: 0.5, loadBytes: 150 },
        { holds: 1, loadBytes: undefined },
      ],
      { holds: 0, loadBytes: 7 },
    ];

    expect(bytesOfRing(nodes)).toBe(300);
    expect(bytesOfRing(nodes.slice(1))).toBeUndefined();
  });
});
