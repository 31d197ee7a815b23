import { assert } from '../../stdx/assert.js';
import type { Hash64 } from '../../stdx/hash64.js';
import {
  emptyLeaves,
  foldLeaves,
  hashAt,
  sameHash,
  xorAt,
  type LeafHashes,
} from '../hash-tree/leaf-hashes.js';
import { SLOT_SIZE } from '../ring/token.js';

/**
 * Parts per slot, each covering a few consecutive tokens. A slot has this many sums, or this
 * divided by a power of two.
 */
export const SLOT_PARTS = 1024;
const PART_TOKENS = SLOT_SIZE / SLOT_PARTS;

/**
 * Target number of records per sum. A sum takes 8 bytes and a listed record about 60. If 1% of
 * records differ, fewer sums would cost more in listings than they save.
 */
const COPIES_PER_SUM = 4;

/** The parts of one slot in [from, to). */
export interface PartRun {
  readonly from: number;
  readonly to: number;
}

/** Whether one of the parts contains a token, which must be in their slot. */
export function isInParts(parts: readonly PartRun[], token: number): boolean {
  const part = partOf(token);
  return parts.some(({ from, to }) => from <= part && part < to);
}

/** Accumulates record hashes for each part of a slot. Parts with equal contents have equal sums. */
export class PartSums {
  readonly #sums = emptyLeaves(SLOT_PARTS);
  #copies = 0;

  add(token: number, hash: Hash64): void {
    this.#copies += 1;
    xorAt(this.#sums, partOf(token), hash);
  }

  /** Returns a power-of-two number of sums, scaled to the record count. */
  sums(): LeafHashes {
    let count = 1;
    while (count < SLOT_PARTS && count * COPIES_PER_SUM < this.#copies) count *= 2;
    return folded(this.#sums, count);
  }
}

/** Whether the number of sums is valid for a slot. */
export function areSums(sums: LeafHashes): boolean {
  const count = sums.length / 2;
  return count >= 1 && count <= SLOT_PARTS && SLOT_PARTS % count === 0;
}

/** Returns the parts in which the replicas' sums differ, in order, with adjacent parts merged. */
export function differingParts(replicas: readonly LeafHashes[]): readonly PartRun[] {
  const count = Math.min(...replicas.map((sums) => sums.length / 2));
  const [first, ...rest] = replicas.map((sums) => folded(sums, count));
  assert(first !== undefined, 'at least one replica takes part');
  const width = SLOT_PARTS / count;
  const runs: PartRun[] = [];
  for (let i = 0; i < count; i++) {
    if (rest.every((sums) => sameHash(hashAt(sums, i), hashAt(first, i)))) continue;
    const last = runs.at(-1);
    const from = i * width;
    const to = (i + 1) * width;
    if (last?.to === from) runs[runs.length - 1] = { from: last.from, to };
    else runs.push({ from, to });
  }
  return runs;
}

/** Folds the sums down to `count` sums. */
function folded(sums: LeafHashes, count: number): LeafHashes {
  const each = sums.length / 2 / count;
  if (each === 1) return sums;
  const fewer = emptyLeaves(count);
  for (let i = 0; i < count; i++) xorAt(fewer, i, foldLeaves(sums, i * each, (i + 1) * each));
  return fewer;
}

function partOf(token: number): number {
  return Math.floor((token % SLOT_SIZE) / PART_TOKENS);
}
