import { STORE_LIMITS } from '../../core/store-limits.js';
import { namespaceOfData } from '../../core/version/data-key.js';
import { copyBytes } from '../../stdx/bytes.js';
import type { RecordChange } from '../record-change.js';

/** The last durable batch, and the changes of the next one if that is being synced. */
export interface WriterPosition {
  readonly sequence: number;
  readonly syncingChanges: readonly RecordChange[];
}

/**
 * Lists the keys that have lately got a tombstone or an expiry. A serial page reads its keys twice,
 * and must notice a key that was written and deleted in between. Other namespaces pay nothing.
 */
export class RecentDeaths {
  readonly #writer: () => WriterPosition;
  /** The batch from which each namespace is watched. */
  readonly #watched = new Map<number, number>();
  readonly #deaths: { readonly sequence: number; readonly dataKey: Uint8Array }[] = [];
  /** The last batch of which a key was forgotten. */
  #forgotten = 0;

  constructor(writer: () => WriterPosition) {
    this.#writer = writer;
  }

  /** Returns the last durable batch, and notes the namespace's keys from then on. */
  watch(namespace: number): number {
    const { sequence } = this.#writer();
    if (!this.#watched.has(namespace)) {
      this.#watched.set(namespace, sequence);
      this.note(this.#writer().syncingChanges, sequence + 1);
    }
    return sequence;
  }

  /** Returns the data keys from after a batch, or undefined if some may be missing. */
  since(namespace: number, sequence: number): readonly Uint8Array[] | undefined {
    if (sequence < Math.max(this.#forgotten, this.#watched.get(namespace) ?? Infinity))
      return undefined;
    const first = this.#deaths.findLastIndex((death) => death.sequence <= sequence) + 1;
    return this.#deaths.slice(first).map(({ dataKey }) => dataKey);
  }

  note(changes: readonly RecordChange[], sequence: number): void {
    if (this.#watched.size === 0) return;
    for (const { dataKey, after } of changes) {
      const mayBeDead = after?.tombstone === true || after?.expiresAtMs !== undefined;
      if (mayBeDead && this.#watched.has(namespaceOfData(dataKey)))
        this.#deaths.push({ sequence, dataKey: copyBytes(dataKey) });
    }
    const surplus = this.#deaths.length - STORE_LIMITS.recentDeaths;
    if (surplus <= STORE_LIMITS.recentDeaths) return;
    this.#forgotten = this.#deaths[surplus - 1]!.sequence;
    this.#deaths.splice(0, surplus);
  }
}
