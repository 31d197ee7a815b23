import type { LogLimits } from '../log-limits.js';

/** The time until a sweep has removed a receipt, in steps. */
const STEP_MS = 60_000;
const STEPS = 16;
/** The allowance never exceeds this share of the free disk space. */
const FREE_SHARE = 0.1;

/**
 * The garbage that a log may keep for the sake of its recent receipts.
 *
 * Each serial write leaves a tiny receipt for ten minutes, amid bytes that die at once. With a fixed
 * allowance, a small store would move all receipts in every pass, and slow down as they accumulate.
 */
export class ReceiptAllowance {
  readonly #bytesPerReceipt: number;
  /** Receipts written in each step, newest first. */
  readonly #counts = [0];
  #count = 0;
  #stepEndMs: number | undefined;
  #maxBytes = 0;

  constructor({ garbage }: LogLimits) {
    this.#bytesPerReceipt = garbage.receiptBytes ?? 0;
  }

  get bytes(): number {
    return Math.min(this.#maxBytes, this.#count * this.#bytesPerReceipt);
  }

  noteReceipt(): void {
    this.#counts[0]! += 1;
    this.#count += 1;
  }

  /** Forgets old receipts, and adapts to the free disk space. */
  update(nowMs: number, freeBytes: number): void {
    this.#maxBytes = freeBytes * FREE_SHARE;
    for (this.#stepEndMs ??= nowMs + STEP_MS; this.#stepEndMs <= nowMs; this.#stepEndMs += STEP_MS)
      if (this.#counts.unshift(0) > STEPS) this.#count -= this.#counts.pop() ?? 0;
  }
}
