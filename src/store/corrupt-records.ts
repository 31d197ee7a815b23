import { STORE_LIMITS } from '../core/store-limits.js';
import type { CorruptionReport } from '../core/views/damage-views.js';
import type { Clock } from '../env/clock.js';
import type { BatchOperation } from '../env/storage.js';
import type { Derivation, RecordChange } from './record-change.js';

/** A record that could not be read. */
interface CorruptRecord {
  /** When the corruption was last seen. */
  readonly atMs: number;
  readonly isHealed: boolean;
}

/**
 * Tracks the distinct records of a shard that failed their checksum in the last day, and whether
 * each has since been replaced. An unhealed record stays listed, because the scrub rereads it every
 * minute.
 */
export class CorruptRecords implements Derivation {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** The corrupt records by data key, with the most recently seen last. */
  readonly #copies = new Map<string, CorruptRecord>();

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** Notes that a record could not be read. */
  note(dataKey: Uint8Array): void {
    const name = dataKey.toHex();
    this.#copies.delete(name);
    this.#forgetOld();
    if (this.#copies.size < STORE_LIMITS.corruptRemembered)
      this.#copies.set(name, { atMs: this.#clock.monotonicMs(), isHealed: false });
  }

  /** Whether a record was corrupt when it was last read. A live write may since have replaced it. */
  isSuspect(dataKey: Uint8Array): boolean {
    return this.#copies.size > 0 && this.#copies.get(dataKey.toHex())?.isHealed === false;
  }

  /** Marks a corrupt record as healed when a batch replaces it. */
  derive(changes: readonly RecordChange[]): readonly BatchOperation[] {
    if (this.#copies.size === 0) return [];
    for (const { dataKey, before } of changes) {
      const name = before === 'corrupt' ? dataKey.toHex() : '';
      const known = this.#copies.get(name);
      if (known !== undefined) this.#copies.set(name, { ...known, isHealed: true });
    }
    return [];
  }

  report(): CorruptionReport {
    this.#forgetOld();
    let unhealed = 0;
    for (const { isHealed } of this.#copies.values()) if (!isHealed) unhealed += 1;
    return { rotten: this.#copies.size, unhealed };
  }

  #forgetOld(): void {
    const sinceMs = this.#clock.monotonicMs() - STORE_LIMITS.corruptReportMs;
    for (const [name, { atMs }] of this.#copies) {
      if (atMs >= sinceMs) return;
      this.#copies.delete(name);
    }
  }
}
