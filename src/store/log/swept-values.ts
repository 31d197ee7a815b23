import { generatedIdMs, isReceiptKey } from '../../core/serial/state-format.js';
import { expiryOfRecord } from '../../core/version/record-codec.js';
import type { Place, SweptKind } from '../../env/storage.js';
import { isDataKey } from './record-keys.js';

/** How far the sweeps have come. The collector needs no lookup for what they have removed. */
export class SweptValues {
  readonly #beforeMs: Record<SweptKind, number> = { values: 0, receipts: 0 };

  note(kind: SweptKind, beforeMs: number): void {
    this.#beforeMs[kind] = beforeMs;
  }

  covers(key: Uint8Array, { head }: Place): boolean {
    if (isReceiptKey(key)) return (generatedIdMs(key) ?? Infinity) < this.#beforeMs.receipts;
    const expiresAtMs = isDataKey(key) ? head && expiryOfRecord(head) : undefined;
    return (expiresAtMs ?? Infinity) < this.#beforeMs.values;
  }
}
