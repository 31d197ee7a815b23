import { hashAt, isSameAt, NO_RECORDS, sameHash } from '../../core/hash-tree/leaf-hashes.js';
import { joinRuns, leavesIn, splitRuns, type LeafRun } from '../../core/hash-tree/leaf-runs.js';
import { SlotMap } from '../../core/repair/slot-map.js';
import { assert } from '../../stdx/assert.js';
import { BulkCopy, type BulkCopyParts } from './bulk-copy.js';
import { REPAIR_LIMITS } from './repair-limits.js';
import { askFor } from './repair-partner.js';

/** A piece whose hash differs between partners. */
interface DifferingPiece {
  readonly place: number;
  /** Indexes of the partners that lack most of its data. */
  readonly lacking: readonly number[];
}

/**
 * Finds differing slots by comparing hashes of progressively smaller pieces. Also bulk-copies
 * pieces to partners that are gaining them or have lost them.
 */
export class RangeDiff {
  readonly #parts: BulkCopyParts;
  readonly #bulk: BulkCopy;
  /** Slots that were copied in bulk. */
  readonly #filled = new SlotMap();

  constructor(parts: BulkCopyParts) {
    this.#parts = parts;
    this.#bulk = new BulkCopy(parts);
  }

  /** Returns the slots that currently differ. @throws KvError if a request to a partner fails */
  async slots(runs: readonly LeafRun[]): Promise<readonly number[]> {
    let pieces: readonly (readonly LeafRun[])[] = [runs];
    for (const slots of REPAIR_LIMITS.pieceSlots) pieces = await this.#narrow(pieces, slots);
    return pieces.flatMap(slotsOf);
  }

  /**
   * Splits the runs into `pieces` consecutive pieces and returns those that differ.
   * @throws KvError if a request to a partner fails
   */
  async differing(runs: readonly LeafRun[], pieces: number): Promise<readonly DifferingPiece[]> {
    const { partners, gainers } = this.#parts;
    const replies = await Promise.all(
      partners.map((partner) => askFor(partner, { kind: 'hashes', runs, pieces }, 'hashes')),
    );
    const [first] = replies;
    assert(first !== undefined, 'a repair has at least one partner');
    const leaves = leavesIn(runs);
    const differing = [];
    for (let place = 0; place < pieces; place++) {
      if (replies.every(({ hashes }) => isSameAt(hashes, first.hashes, place))) continue;
      const hashes = replies.map((reply) => hashAt(reply.hashes, place));
      const others = hashes.filter((_, replica) => !gainers.includes(replica));
      const isSlot = pieces === leaves;
      // For a single slot, a gainer holds either only the writes since the move started, or all
      // data, in which case it matches another partner.
      const lacking = gainers.filter((gainer) =>
        isSlot
          ? !others.some((hash) => sameHash(hash, hashes[gainer]!))
          : sameHash(hashes[gainer]!, NO_RECORDS),
      );
      differing.push({ place, lacking });
    }
    return differing;
  }

  /**
   * Whether the runs were already bulk-copied. Any remaining differences are a few records or
   * skipped tombstones, which listing finds.
   */
  #isFilled(runs: readonly LeafRun[]): boolean {
    return runs.every((run) => this.#filled.lowest(run) > 0);
  }

  /** Splits larger pieces into pieces of `slots` slots and returns those that differ. */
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
      // Most pieces match after the copy, so compare again and narrow down only the rest.
      if (isFilled) found = await this.differing(runs, pieces.length);
      differing.push(...found.map(({ place }) => pieces[place]!));
    }
    return differing;
  }
}

function slotsOf(runs: readonly LeafRun[]): readonly number[] {
  return runs.flatMap(({ from, to }) => Array.from({ length: to - from }, (_, i) => from + i));
}
