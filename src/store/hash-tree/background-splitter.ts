import { KvError } from '../../core/errors.js';
import { STORE_LIMITS } from '../../core/store-limits.js';
import { DATA_KEYS } from '../../core/version/data-key.js';
import type { Logger } from '../../env/log.js';
import { pause } from '../../env/pause.js';
import type { BatchOperation, RecordStorage } from '../../env/storage.js';
import { concatBytes, readU48be, writeU48be } from '../../stdx/bytes.js';
import { seal, unseal } from '../system-keys.js';
import { requestBatch } from './page-scanner.js';
import type { SpanParts, SpanSplitter } from './span-splitter.js';
import { dataOfSlot, SEARCH_KEY, slotIdOfData, type SlotId } from './tree-keys.js';

const SINCE_BYTES = 6;
/** Slots that wait to be split. A slot that does not fit is split when a repair needs it. */
const WAITING_SLOTS = 2 ** 18;
/** Steps of the search between writes of its position. */
const STEPS_PER_WRITE = 256;

/** The position of the search for large slots among records that predate the spans. */
export class SpanSearch {
  readonly #since: number;
  #cursor: Uint8Array | undefined;
  #isStored: boolean;

  private constructor(since: number, cursor: Uint8Array | undefined, isStored: boolean) {
    this.#since = since;
    this.#cursor = cursor;
    this.#isStored = isStored;
  }

  /** Reads the position. A hash tree with another `since` starts over. @throws KvError */
  static async open(storage: RecordStorage, since: number): Promise<SpanSearch> {
    const stored = await storage.get(SEARCH_KEY);
    const body = stored && unseal(SEARCH_KEY, stored);
    if (body !== undefined && body.length >= SINCE_BYTES && readU48be(body, 0) === since) {
      const cursor = body.length > SINCE_BYTES ? body.subarray(SINCE_BYTES) : undefined;
      return new SpanSearch(since, cursor, true);
    }
    let cursor: Uint8Array | undefined;
    for await (const { key } of storage.iterateHeads({ limit: 1, ...DATA_KEYS })) cursor = key;
    return new SpanSearch(since, cursor, false);
  }

  /** The data key at which the search continues; undefined once it has finished. */
  get cursor(): Uint8Array | undefined {
    return this.#cursor;
  }

  advance(cursor: Uint8Array | undefined): void {
    this.#cursor = cursor;
    this.#isStored = false;
  }

  /** Returns the operation that stores the position, if it has changed. */
  takeOperations(): readonly BatchOperation[] {
    if (this.#isStored) return [];
    this.#isStored = true;
    const since = new Uint8Array(SINCE_BYTES);
    writeU48be(since, 0, this.#since);
    const body = this.#cursor === undefined ? since : concatBytes(since, this.#cursor);
    return [{ type: 'put', key: SEARCH_KEY, value: seal(SEARCH_KEY, body) }];
  }
}

export interface BackgroundSplitterParts extends SpanParts {
  readonly splitter: SpanSplitter;
  readonly search: SpanSearch;
  readonly log: Logger;
  readonly signal: AbortSignal;
}

/**
 * Splits slots in the background, before a repair needs their spans: those that writes have grown,
 * those that had spans at startup, and those that the search finds.
 */
export class BackgroundSplitter {
  readonly #parts: BackgroundSplitterParts;
  readonly #waiting: Set<SlotId>;
  #woken = Promise.withResolvers<void>();
  #steps = 0;

  constructor(parts: BackgroundSplitterParts) {
    this.#parts = parts;
    this.#waiting = new Set(parts.table.slots());
    parts.table.onGrown = (slot) => {
      if (this.#waiting.size < WAITING_SLOTS) this.#waiting.add(slot);
      this.#woken.resolve();
    };
  }

  get hasWork(): boolean {
    return this.#waiting.size > 0 || this.#parts.search.cursor !== undefined;
  }

  /** Runs until the signal is aborted. Never rejects with a KvError. */
  async run(): Promise<void> {
    const { clock, signal } = this.#parts;
    signal.addEventListener('abort', () => this.#woken.resolve(), { once: true });
    while (!signal.aborted) {
      if (!this.hasWork) {
        this.#woken = Promise.withResolvers<void>();
        await this.#woken.promise;
      }
      // Pausing first also keeps the work out of the writer's turn that woke it.
      await pause(clock, 1, signal);
      if (!(await this.#work())) await pause(clock, STORE_LIMITS.treeAgainMs, signal);
    }
  }

  /** Splits or searches for one step. Returns false if some of that work has to wait. */
  async #work(): Promise<boolean> {
    const { pages, log, signal } = this.#parts;
    if (pages.next !== Infinity || signal.aborted) return false;
    try {
      await this.#search();
      return await this.#splitNext();
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      if (!this.#parts.signal.aborted)
        log.warn('could not divide a large slot of the hash tree', { error });
      return false;
    }
  }

  async #splitNext(): Promise<boolean> {
    const [slot] = this.#waiting;
    if (slot === undefined) return true;
    this.#waiting.delete(slot);
    if ((await this.#parts.splitter.split(slot)) !== 'unknown') return true;
    this.#waiting.add(slot);
    return false;
  }

  /** Reads one more key than a small slot can have. If all are in one slot, that slot is large. */
  async #search(): Promise<void> {
    const { search, table, limit, splitter, store } = this.#parts;
    const gte = search.cursor;
    if (gte === undefined) return;
    const range = { gte, lt: DATA_KEYS.lt, limit: table.limits.slotRecords + 1 };
    const slots: SlotId[] = [];
    await limit.read(Infinity, async (cost) => {
      for await (const { key, head } of store.scanHeads(range)) {
        slots.push(slotIdOfData(key));
        cost.entries += 1;
        cost.bytes += key.length + head.bytes.length;
      }
    });
    const last = slots[range.limit - 1];
    if (last === undefined) search.advance(undefined);
    else if (last !== slots[0]) search.advance(dataOfSlot(last).gte);
    else {
      if ((await splitter.split(last)) === 'unknown') this.#waiting.add(last);
      search.advance(dataOfSlot(last).lt);
    }
    this.#steps += 1;
    // Do not store the end of a one-step search: repeating it costs less than a synced batch.
    const isDue = last === undefined ? this.#steps > 1 : this.#steps % STEPS_PER_WRITE === 0;
    if (isDue) await requestBatch(store);
  }
}
