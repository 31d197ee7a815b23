import type { KvError } from '../../core/errors.js';
import type { SendTask } from '../../core/repair/compare-copies.js';
import type { CutOffMap } from '../../core/repair/cut-off-map.js';
import { REPAIR_LIMITS } from '../../core/repair/repair-limits.js';
import type { SentCopy } from '../../core/repair/repair-messages.js';
import { slotOf } from '../../core/ring/token.js';
import { tokenOfData } from '../../core/version/data-key.js';
import { isTombstoneRecord } from '../../core/version/record-codec.js';
import type { Stamp } from '../../core/version/version.js';

/**
 * Tracks the partners that refuse records because their disk is full, and what they miss.
 *
 * All owners are still complete below the oldest missed record. The cut-offs may rise that far, so
 * the purge that frees the disk need not wait for free space.
 */
export class FullPartners {
  /** By partner index. */
  readonly #refusals = new Map<number, KvError>();
  /** The indexes of those that have no room for tombstones either. */
  readonly #refusingAll = new Set<number>();
  /** The version of the oldest missed record, by piece of the ring. */
  readonly #missedMs = new Map<number, number>();

  /** The first refusal, if there was any. */
  get refusal(): KvError | undefined {
    return this.#refusals.values().next().value;
  }

  /** Notes that a partner refused these records, and returns the tombstones that it may still take. */
  refused(replica: number, copies: readonly SentCopy[], refusal: KvError): readonly SentCopy[] {
    this.#refusals.set(replica, refusal);
    const tombstones = copies.filter(({ record }) => isTombstoneRecord(record));
    if (tombstones.length < copies.length) return tombstones;
    this.#refusingAll.add(replica);
    return [];
  }

  takes(replica: number, { digest }: SendTask): boolean {
    return !(digest.tombstone ? this.#refusingAll : this.#refusals).has(replica);
  }

  /** Whether a partner may have missed a task's record. Ask after the task is done. */
  misses(task: SendTask): boolean {
    return !task.to.every((replica) => this.takes(replica, task));
  }

  /** Notes that a partner lacks a write of this key. */
  hold(dataKey: Uint8Array, { ms }: Stamp): void {
    const piece = Math.floor(slotOf(tokenOfData(dataKey)) / REPAIR_LIMITS.heldSlots);
    this.#missedMs.set(piece, Math.min(ms, this.#missedMs.get(piece) ?? Infinity));
  }

  /** Keeps the cut-offs below every missed record, or a missed value would count as deleted. */
  holdBack(cutOffs: CutOffMap): void {
    const { heldSlots } = REPAIR_LIMITS;
    for (const [piece, ms] of this.#missedMs)
      cutOffs.cap({ from: piece * heldSlots, to: (piece + 1) * heldSlots }, Math.max(0, ms - 1));
  }
}
