import { describe, expect, it } from 'vitest';
import type { LeafHashes } from '../../../../src/core/hash-tree/leaf-hashes.js';
import {
  areSums,
  differingParts,
  isInParts,
  PartSums,
  SLOT_PARTS,
} from '../../../../src/core/repair/slot-parts.js';
import { SLOT_SIZE } from '../../../../src/core/ring/token.js';

/** Sums of distinct records spread evenly over a slot, omitting the indexes in `without`. */
function sumsOf(copies: number, without: readonly number[] = []): LeafHashes {
  const sums = new PartSums();
  for (let i = 0; i < copies; i++)
    if (!without.includes(i)) sums.add(tokenAt(i, copies), { hi: i + 1, lo: 7 });
  return sums.sums();
}

function tokenAt(i: number, copies: number): number {
  return 9 * SLOT_SIZE + Math.floor((i * SLOT_SIZE) / copies);
}

describe('the sums of a slot', () => {
  it('grow in number with the record count', () => {
    expect([0, 1, 4, 5, 100, 4096, 100_000].map((copies) => sumsOf(copies).length / 2)).toEqual([
      1,
      1,
      1,
      2,
      32,
      SLOT_PARTS,
      SLOT_PARTS,
    ]);
  });

  it('match for identical replicas', () => {
    expect(differingParts([sumsOf(100), sumsOf(100), sumsOf(100)])).toEqual([]);
    expect(differingParts([sumsOf(0), sumsOf(0)])).toEqual([]);
  });

  it('identify the part that contains a missing record', () => {
    const parts = differingParts([sumsOf(100), sumsOf(100, [50]), sumsOf(100)]);
    expect(parts).toEqual([{ from: 512, to: 544 }]);
    expect(isInParts(parts, tokenAt(50, 100))).toBe(true);
    expect(isInParts(parts, tokenAt(49, 100))).toBe(false);
    expect(isInParts(parts, tokenAt(56, 100))).toBe(false);
  });

  it('merge only adjacent differing parts', () => {
    const parts = differingParts([sumsOf(100), sumsOf(100, [0, 4, 99])]);
    expect(parts).toEqual([
      { from: 0, to: 64 },
      { from: 992, to: 1024 },
    ]);
  });

  it('can be compared at different resolutions', () => {
    const many = sumsOf(4096);
    const few = sumsOf(
      4096,
      Array.from({ length: 4000 }, (_, i) => i),
    );
    expect(many.length).toBeGreaterThan(few.length);
    expect(differingParts([many, few])).toEqual([{ from: 0, to: 1024 }]);
    const half = Array.from({ length: 2048 }, (_, i) => i);
    expect(differingParts([many, sumsOf(4096, half)])).toEqual([{ from: 0, to: 512 }]);
  });

  it('must divide the parts evenly', () => {
    expect([0, 1, 2, 3, 512, 1024, 2048].filter((n) => areSums(new Uint32Array(2 * n)))).toEqual([
      1, 2, 512, 1024,
    ]);
  });
});
