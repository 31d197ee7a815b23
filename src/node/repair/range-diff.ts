import { KvError } from '../../core/errors.js';
import {
  hashAt,
  isSameAt,
  NO_RECORDS,
  sameHash,
  type LeafHashes,
} from '../../core/hash-tree/leaf-hashes.js';
import { joinRuns, leavesIn, splitRuns, type LeafRun } from '../../core/hash-tree/leaf-runs.js';
import { PACE } from '../../core/pace-limits.js';
import { REPAIR_LIMITS } from '../../core/repair/repair-limits.js';
import type { RepairReply } from '../../core/repair/repair-messages.js';
import { SlotMap } from '../../core/repair/slot-map.js';
import { BulkCopy, type BulkCopyParts, type LackedPiece } from './bulk-copy.js';
import { callPartner } from './repair-partner.js';
import { spansOf } from './slot-comparison.js';

export interface RangeDiffParts extends BulkCopyParts {
  /** Slots that were copied in bulk before the repair began. */
  readonly filled?: readonly LeafRun[] | undefined;
}

type HashesReply = Extract<RepairReply, { readonly kind: 'hashes' }>;

/** A piece whose hash differs between partners. */
interface DifferingPiece {
  readonly index: number;
  /** Indexes of the gainers that match no other partner. */
  readonly behind: readonly number[];
  /** Indexes of the gainers that have no record in it. */
  readonly empty: readonly number[];
  /** The most records that any partner has in its large slots. */
  readonly records: number;
}

/** A sample takes the first slots of evenly spaced pieces. Fewer pieces are cheap to narrow down. */
const SAMPLE = { minPieces: 8, runs: 32, runSlots: 32 };

/**
 * Finds differing slots by comparing hashes of progressively smaller pieces. Also bulk-copies
 * pieces to partners that are gaining them or have lost them.
 */
export class RangeDiff {
  readonly #parts: RangeDiffParts;
  readonly #bulk: BulkCopy;
  /** Slots that were copied in bulk. */
  readonly #filled = new SlotMap();

  constructor(parts: RangeDiffParts) {
    this.#parts = parts;
    this.#bulk = new BulkCopy(parts);
    for (const run of parts.filled ?? []) this.#filled.raise(run, 1);
  }

  /**
   * Returns the slots that currently differ.
   * @throws KvError if a request to a partner fails, or there are any although it `expectsEqual`
   */
  async slots(runs: readonly LeafRun[], expectsEqual = false): Promise<readonly number[]> {
    if (expectsEqual) {
      const found = await this.differing(runs, Math.ceil(leavesIn(runs) / PACE.hashes.leaves));
      if (found.length === 0) return [];
      throw new KvError('KV_NOT_READY', 'the owners differ');
    }
    let pieces: readonly (readonly LeafRun[])[] = [runs];
    for (const slots of REPAIR_LIMITS.pieceSlots) pieces = await this.#narrow(pieces, slots);
    return pieces.flatMap(slotsOf);
  }

  /**
   * Splits the runs into `pieces` consecutive pieces and returns those that differ.
   * @throws KvError if a request to a partner fails
   */
  async differing(runs: readonly LeafRun[], pieces: number): Promise<readonly DifferingPiece[]> {
    const { gainers } = this.#parts;
    const hashed = await this.#fetchHashes(runs, pieces);
    const replies = hashed.map(({ hashes }) => hashes);
    const differing = [];
    for (let index = 0; index < pieces; index++) {
      if (replies.every((hashes) => isSameAt(hashes, replies[0]!, index))) continue;
      const behind = gainers.filter((gainer) => this.#isBehind(replies, gainer, index));
      const empty = gainers.filter((gainer) => isEmptyAt(replies[gainer]!, index));
      differing.push({ index, behind, empty, records: recordsAt(hashed, index) });
    }
    return differing;
  }

  /** Returns each partner's hashes of the pieces. */
  async #fetchHashes(runs: readonly LeafRun[], pieces: number): Promise<readonly HashesReply[]> {
    return await Promise.all(
      this.#parts.partners.map((one) =>
        callPartner(one, { kind: 'hashes', runs, pieces }, 'hashes'),
      ),
    );
  }

  /** Whether a gainer's piece matches that of no complete partner. */
  #isBehind(replies: readonly LeafHashes[], gainer: number, index: number): boolean {
    return replies.every(
      (hashes, other) =>
        this.#parts.gainers.includes(other) || !isSameAt(hashes, replies[gainer]!, index),
    );
  }

  /**
   * Returns the gainers that are behind in most of the occupied slots of these pieces, judging by a
   * sample. Under load, live writes soon reach every piece of a gainer, so a piece that is not empty
   * may still lack nearly everything. Copying such pieces whole sends about twice the differing
   * slots at most, and saves a comparison and a scan for each slot. Large slots save too little, and
   * are evaluated one by one.
   */
  async #findFarBehind(pieces: readonly (readonly LeafRun[])[]): Promise<readonly number[]> {
    if (pieces.length < SAMPLE.minPieces) return [];
    const step = Math.ceil(pieces.length / SAMPLE.runs);
    const runs = pieces
      .filter((_, index) => index % step === 0)
      .map((piece) => piece[0]!)
      .map(({ from, to }) => ({ from, to: Math.min(to, from + SAMPLE.runSlots) }));
    const slots = leavesIn(runs);
    const hashed = await this.#fetchHashes(runs, slots);
    const replies = hashed.map(({ hashes }) => hashes);
    const occupied = Array.from({ length: slots }, (_, index) => index).filter((index) =>
      replies.some((hashes) => !isEmptyAt(hashes, index)),
    );
    return this.#parts.gainers.filter((gainer) => {
      const behind = occupied.filter(
        (index) => recordsAt(hashed, index) === 0 && this.#isBehind(replies, gainer, index),
      );
      return 2 * behind.length > occupied.length;
    });
  }

  /**
   * Whether the runs were already bulk-copied. Any remaining differences are a few records or
   * skipped tombstones, which listing finds.
   */
  #isFilled(runs: readonly LeafRun[]): boolean {
    return runs.every((run) => this.#filled.lowest(run) > 0);
  }

  /** Returns the pieces to copy in bulk, with the gainers that lack most of each. */
  async #findLackedPieces(
    pieces: readonly (readonly LeafRun[])[],
    found: readonly DifferingPiece[],
    slots: number,
  ): Promise<readonly LackedPiece[]> {
    const open = found.filter(({ index }) => !this.#isFilled(pieces[index]!));
    const unclear = open
      .filter(({ behind, empty }) => behind.some((gainer) => !empty.includes(gainer)))
      .map(({ index }) => pieces[index]!);
    const far = slots === REPAIR_LIMITS.pieceSlots[0] ? await this.#findFarBehind(unclear) : [];
    const lacked: LackedPiece[] = [];
    for (const piece of open) {
      const runs = pieces[piece.index]!;
      const isFar = (one: number): boolean =>
        piece.records === 0 && piece.behind.includes(one) && far.includes(one);
      const at =
        slots === 1
          ? await this.#findLackingGainers(runs[0]!.from, piece)
          : this.#parts.gainers.filter((one) => piece.empty.includes(one) || isFar(one));
      if (at.length > 0) lacked.push({ runs, at });
    }
    return lacked;
  }

  /**
   * Returns the gainers that need a copy of a whole slot. A gainer that has most of a large slot,
   * after an interrupted copy or a small data loss, gets only the records that it lacks.
   */
  async #findLackingGainers(
    slot: number,
    { behind, empty, records }: DifferingPiece,
  ): Promise<readonly number[]> {
    const { partners, checkpoint } = this.#parts;
    if (records === 0) return behind;
    const lacking: number[] = [];
    for (const gainer of behind) {
      const spans = empty.includes(gainer)
        ? []
        : await spansOf(partners[gainer]!, slot, checkpoint);
      const held = spans?.reduce((sum, span) => sum + span.records, 0) ?? records;
      if (2 * held <= records) lacking.push(gainer);
    }
    return lacking;
  }

  /** Splits larger pieces into pieces of `slots` slots and returns those that differ. */
  async #narrow(
    larger: readonly (readonly LeafRun[])[],
    slots: number,
  ): Promise<readonly (readonly LeafRun[])[]> {
    const differing: (readonly LeafRun[])[] = [];
    const isBusy = (this.#parts.minRecordBytes?.() ?? 0) > 0;
    const hashes = isBusy ? 2 * PACE.hashes.pieces : REPAIR_LIMITS.hashes;
    for (const runs of joinRuns(larger, slots * hashes)) {
      this.#parts.checkpoint();
      const pieces = splitRuns(runs, Math.ceil(leavesIn(runs) / slots));
      let found = await this.differing(runs, pieces.length);
      const lacked = await this.#findLackedPieces(pieces, found, slots);
      const isFilled = await this.#bulk.fill(lacked);
      for (const run of lacked.flatMap((piece) => piece.runs)) this.#filled.raise(run, 1);
      // Most pieces match after the copy, so compare again and narrow down only the rest.
      if (isFilled) found = await this.differing(runs, pieces.length);
      differing.push(...found.map(({ index }) => pieces[index]!));
    }
    return differing;
  }
}

function recordsAt(replies: readonly HashesReply[], index: number): number {
  return Math.max(...replies.map(({ records }) => records[index] ?? 0));
}

function isEmptyAt(hashes: LeafHashes, index: number): boolean {
  return sameHash(hashAt(hashes, index), NO_RECORDS);
}

function slotsOf(runs: readonly LeafRun[]): readonly number[] {
  return runs.flatMap(({ from, to }) => Array.from({ length: to - from }, (_, i) => from + i));
}
