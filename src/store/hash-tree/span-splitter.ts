import { sameHash } from '../../core/hash-tree/leaf-hashes.js';
import type { KeyBounds } from '../../core/hash-tree/spans.js';
import { STORE_LIMITS } from '../../core/store-limits.js';
import type { Clock } from '../../env/clock.js';
import { equalBytes } from '../../stdx/bytes.js';
import { LruCache } from '../../stdx/lru-cache.js';
import type { ReadLimit } from '../read-limit.js';
import { requestBatch, type PageScanner, type TreeStore } from './page-scanner.js';
import { RangeScan } from './range-scan.js';
import { hiddenRecordsText, withLeaf, type SlotState } from './slot-check.js';
import { boundsOfSpan, type SpanTable } from './span-table.js';
import { dataOfSlot, type SlotId } from './tree-keys.js';
import type { TreePages } from './tree-pages.js';

export interface SpanParts {
  readonly clock: Clock;
  readonly pages: TreePages;
  readonly table: SpanTable;
  readonly scanner: PageScanner;
  readonly store: TreeStore;
  readonly limit: ReadLimit;
}

/** Divides large slots into spans, and splits spans that have grown. It reads only heads. */
export class SpanSplitter {
  readonly #parts: SpanParts;
  readonly #running = new Map<SlotId, Promise<SlotState>>();
  /** Until when a slot with an unreadable record is not tried again. */
  readonly #corruptUntilMs = new LruCache<SlotId, number>({
    maxEntries: STORE_LIMITS.corruptRemembered,
  });

  constructor(parts: SpanParts) {
    this.#parts = parts;
  }

  get isBusy(): boolean {
    return this.#running.size > 0;
  }

  /**
   * Makes a slot's spans valid and small, or removes them if the slot is small. Any result but
   * `intact` says why that failed. Concurrent calls share the work.
   * @throws KvError when the storage fails or the tree stops
   */
  split(slot: SlotId): Promise<SlotState> {
    return this.#running.getOrInsertComputed(slot, () =>
      this.#split(slot).finally(() => this.#running.delete(slot)),
    );
  }

  /** Resolves when all splits in progress have ended. Their callers receive any errors. */
  async idle(): Promise<void> {
    await Promise.allSettled(this.#running.values());
  }

  async #split(slot: SlotId): Promise<SlotState> {
    const { pages, table, clock } = this.#parts;
    const isValid = await withLeaf(pages, slot, (leaf) => {
      const spans = table.of(slot);
      return spans !== undefined && sameHash(spans.total().hash, leaf);
    });
    if (isValid === undefined) {
      // Healing the unreadable record makes the leaf unknown for a while.
      this.#corruptUntilMs.delete(slot);
      return 'unknown';
    }
    if (clock.monotonicMs() < (this.#corruptUntilMs.get(slot) ?? -Infinity)) return 'corrupt';
    let state = isValid ? await this.#splitGrown(slot) : 'differs';
    // Only the leaf can tell whether the spans or the index are wrong.
    if (state === 'differs') state = await this.#splitWhole(slot);
    if (state === 'corrupt')
      this.#corruptUntilMs.set(slot, clock.monotonicMs() + STORE_LIMITS.spanAgainMs);
    return state;
  }

  /** Splits the spans that are too large now. Later growth is left to the next call. */
  async #splitGrown(slot: SlotId): Promise<SlotState> {
    const { table } = this.#parts;
    const spans = table.of(slot);
    if (spans === undefined) return 'intact';
    const grown: KeyBounds[] = [];
    for (let index = 0; index < spans.length; index++)
      if (spans.recordsAt(index) > table.limits.spanRecords)
        grown.push(boundsOfSpan(slot, spans, index));
    for (const range of grown) {
      const state = await this.#scan(range, (scan) => this.#replaceSpan(slot, range, scan));
      if (state !== 'intact') return state;
    }
    if (grown.length > 0) await requestBatch(this.#parts.store);
    return 'intact';
  }

  #replaceSpan(slot: SlotId, range: KeyBounds, scan: RangeScan): SlotState {
    const { table } = this.#parts;
    const spans = table.of(slot);
    if (spans === undefined) return 'intact';
    const index = spans.indexOf(range.gte);
    const { gte, lt } = boundsOfSpan(slot, spans, index);
    // The span has shrunk and merged in the meantime.
    if (!equalBytes(gte, range.gte) || !equalBytes(lt, range.lt)) return 'intact';
    if (!sameHash(spans.at(index).hash, scan.spans.total().hash)) return 'differs';
    table.replace(slot, scan.spans.slice(), { from: index, to: index + 1 });
    return 'intact';
  }

  async #splitWhole(slot: SlotId): Promise<SlotState> {
    const { pages, table, store } = this.#parts;
    const hadSpans = table.of(slot) !== undefined;
    const state = await this.#scan(dataOfSlot(slot), (scan) =>
      withLeaf(pages, slot, (leaf): SlotState => {
        if (scan.unreliable !== undefined) return scan.unreliable;
        if (!sameHash(scan.spans.total().hash, leaf)) return 'differs';
        table.set(slot, scan.spans);
        return 'intact';
      }),
    );
    if (state === 'differs') store.reportIndexDamage(hiddenRecordsText(slot));
    else if (state === 'intact' && (hadSpans || table.of(slot) !== undefined))
      await requestBatch(store);
    return state;
  }

  /** Reads a range, and calls `use` while the scan still follows the writes. */
  async #scan(
    range: KeyBounds,
    use: (scan: RangeScan) => SlotState | Promise<SlotState | undefined>,
  ): Promise<SlotState> {
    const { pages, table, scanner, limit } = this.#parts;
    const scan = new RangeScan(range, table.limits);
    pages.watch(scan);
    try {
      while (!scan.isDone) await limit.read(Infinity, (cost) => scan.step(scanner, cost));
      return scan.unreliable ?? (await use(scan)) ?? 'unknown';
    } finally {
      pages.unwatch(scan);
    }
  }
}
