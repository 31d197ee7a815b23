import { hashAt, isSameAt, NO_RECORDS, sameHash } from '../../core/hash-tree/leaf-hashes.js';
import { joinRuns, leavesIn, splitRuns, type LeafRun } from '../../core/hash-tree/leaf-runs.js';
import { SlotMap } from '../../core/repair/slot-map.js';
import { assert } from '../../stdx/assert.js';
import { BulkCopy, type BulkCopyParts } from './bulk-copy.js';
import { REPAIR_LIMITS } from './repair-limits.js';
import { askFor } from './repair-partner.js';

/** A piece whose hashes are not the same everywhere. */
interface DifferingPiece {
  readonly place: number;
  /** Places of the partners that lack most of it. */
  readonly lacking: readonly number[];
}

/** Finds the slots that differ by their hashes: first large pieces, then smaller ones. What somebody gains or has lost is copied to him on the way. */
export class RangeDiff {
  readonly #parts: BulkCopyParts;
  readonly #bulk: BulkCopy;
  /** Slots that were copied in bulk. */
  readonly #filled = new SlotMap();

  constructor(parts: BulkCopyParts) {
    this.#parts = parts;
    this.#bulk = new BulkCopy(parts);
  }

  /** The slots that differ now. @throws KvError when a partner cannot be asked */
  async slots(runs: readonly LeafRun[]): Promise<readonly number[]> {
    let pieces: readonly (readonly LeafRun[])[] = [runs];
    for (const slots of REPAIR_LIMITS.pieceSlots) pieces = await this.#narrow(pieces, slots);
    return pieces.flatMap(slotsOf);
  }

  /** The pieces of so many, cut from the runs in order, that differ. @throws KvError when a partner cannot be asked */
  async differing(runs: readonly LeafRun[], pieces: number): Promise<readonly DifferingPiece[]> {
    const { partners, gainers } = this.#parts;
    const replies = await Promise.all(
      partners.map((partner) => askFor(partner, { kind: 'hashes', runs, pieces }, 'hashes')),
    );
    const [first] = replies;
    assert(first !== undefined, 'somebody takes part');
    const leaves = leavesIn(runs);
    const differing = [];
    for (let place = 0; place < pieces; place++) {
      if (replies.every(({ hashes }) => isSameAt(hashes, first.hashes, place))) continue;
      const hashes = replies.map((reply) => hashAt(reply.hashes, place));
      const others = hashes.filter((_, replica) => !gainers.includes(replica));
      const isSlot = pieces === leaves;
      // Of one slot a gainer has what was written since the move began, or has been given all of it: then it is like one of the others.
      const lacking = gainers.filter((gainer) =>
        isSlot
          ? !others.some((hash) => sameHash(hash, hashes[gainer]!))
          : sameHash(hashes[gainer]!, NO_RECORDS),
      );
      differing.push({ place, lacking });
    }
    return differing;
  }

  /** What was copied and still differs does so for a few records, or for tombstones that stay where they are: they are found by lists. */
  #isFilled(runs: readonly LeafRun[]): boolean {
    return runs.every((run) => this.#filled.lowest(run) > 0);
  }

  /** The pieces of so many slots, out of larger ones, that differ. */
  async #narrow(
    larger: readonly (readonly LeafRun[])[],
    slots: number,
  ): Promise<readonly (readonly LeafRun[])[]> {
    const differing: (readonly LeafRun[])[] = [];
    for (const runs of joinRuns(larger, slots * REPAIR_LIMITS.hashes)) {
      this.#parts.checkpoint();
      const pieces = splitRuns(runs, Math.ceil(leavesIn(runs) / slots));
      let found = await this.differing(runs, pieces.length);
      const lacked = found
        .map(({ place, lacking }) => ({ runs: pieces[place]!, at: lacking }))
        .filter((piece) => piece.at.length > 0 && !this.#isFilled(piece.runs));
      const isFilled = await this.#bulk.fill(lacked);
      for (const run of lacked.flatMap((piece) => piece.runs)) this.#filled.raise(run, 1);
      // Most of them are equal now: what is left is worth a look at its parts.
      if (isFilled) found = await this.differing(runs, pieces.length);
      differing.push(...found.map(({ place }) => pieces[place]!));
    }
    return differing;
  }
}

function slotsOf(runs: readonly LeafRun[]): readonly number[] {
  return runs.flatMap(({ from, to }) => Array.from({ length: to - from }, (_, i) => from + i));
}
