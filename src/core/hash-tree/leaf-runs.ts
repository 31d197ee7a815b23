import { assert } from '../../stdx/assert.js';
import { SLOT_COUNT, SLOT_SIZE, type Token } from '../ring/token.js';
import { leafOf } from './leaf.js';

/** The leaves in [from, to). A run is never empty and never wraps around the ring. */
export interface LeafRun {
  readonly from: number;
  readonly to: number;
}

/**
 * Returns the leaves of the tokens in [start, end), in ring order: one run, or two if the range
 * wraps. Equal bounds mean the whole ring. Both bounds must be multiples of the slot size, as node
 * tokens are.
 */
export function leafRunsOf(start: Token, end: Token): readonly LeafRun[] {
  assert(
    leafOf(start) * SLOT_SIZE === start && leafOf(end) * SLOT_SIZE === end,
    'a range is aligned to leaves',
  );
  const from = leafOf(start);
  const to = leafOf(end);
  if (from < to) return [{ from, to }];
  const head = { from, to: SLOT_COUNT };
  return to === 0 ? [head] : [head, { from: 0, to }];
}

/** Counts the leaves in all runs. */
export function leavesIn(runs: readonly LeafRun[]): number {
  let count = 0;
  for (const { from, to } of runs) count += to - from;
  return count;
}

/**
 * Splits the leaves, in order, into `parts` pieces whose sizes differ by at most one. Returns fewer
 * pieces if there are too few leaves. Two nodes that split the same range get the same pieces.
 */
export function splitRuns(
  runs: readonly LeafRun[],
  parts: number,
): readonly (readonly LeafRun[])[] {
  const total = leavesIn(runs);
  const count = Math.min(parts, total);
  const pieces: LeafRun[][] = [];
  let at = 0;
  let used = 0;
  for (let i = 0; i < count; i++) {
    const piece: LeafRun[] = [];
    let left = Math.floor((total * (i + 1)) / count) - Math.floor((total * i) / count);
    while (left > 0) {
      const { from, to } = runs[at]!;
      const taken = Math.min(left, to - from - used);
      piece.push({ from: from + used, to: from + used + taken });
      left -= taken;
      used += taken;
      if (from + used < to) continue;
      at += 1;
      used = 0;
    }
    pieces.push(piece);
  }
  return pieces;
}

/**
 * Merges consecutive pieces into groups of at most `leavesMax` leaves. A larger piece forms its own
 * group.
 */
export function joinRuns(
  pieces: readonly (readonly LeafRun[])[],
  leavesMax: number,
): readonly (readonly LeafRun[])[] {
  const joined: LeafRun[][] = [];
  let leaves = Infinity;
  for (const piece of pieces) {
    const more = leavesIn(piece);
    if (leaves + more > leavesMax) {
      joined.push([]);
      leaves = 0;
    }
    joined.at(-1)?.push(...piece);
    leaves += more;
  }
  return joined;
}
