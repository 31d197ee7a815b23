import { KvError } from '../../core/errors.js';
import { NO_RECORDS, sameHash, xorOf } from '../../core/hash-tree/leaf-hashes.js';
import type { KeyBounds, Span } from '../../core/hash-tree/spans.js';
import { within } from '../../env/within.js';
import { equalBytes } from '../../stdx/bytes.js';
import type { Hash64 } from '../../stdx/hash64.js';
import { keyAfter } from '../background-store.js';
import type { ReadCost } from '../read-limit.js';
import { hashHeads, RangeScan, type HashedHead } from './range-scan.js';
import { hiddenRecordsText, withLeaf, type SlotState } from './slot-check.js';
import { SlotSpans } from './slot-spans.js';
import type { SpanParts, SpanSplitter } from './span-splitter.js';
import { boundsOfSpan } from './span-table.js';
import { dataOfSlot, slotIdOfData, type SlotId } from './tree-keys.js';

export interface SpanReaderParts extends SpanParts {
  readonly splitter: SpanSplitter;
}

/** The heads from a requested key, or from before it, up to `end`. */
export interface CheckedHeads {
  readonly heads: readonly HashedHead[];
  readonly end: Uint8Array;
  /** Only `intact` proves that no record is missing. */
  readonly state: SlotState;
}

/** The smallest part of the tree that covers a key: its span, or else its slot. */
interface Cover extends KeyBounds {
  readonly hash: Hash64;
  /** It is too large to read at once, or the spans of its slot are invalid. */
  readonly needsSplit: boolean;
}

/** Reads heads and spans for repair, within the node's read limit. */
export class SpanReader {
  readonly #parts: SpanReaderParts;

  constructor(parts: SpanReaderParts) {
    this.#parts = parts;
  }

  /**
   * Returns a slot's spans, or one span without a count for a slot that has none. Returns undefined
   * if the slot is still being split at `deadlineMs`.
   * @throws KvError KV_NOT_READY while the leaf is unknown
   */
  async spans(slot: SlotId, deadlineMs: number): Promise<SlotSpans | undefined> {
    const { pages, table } = this.#parts;
    const read = (): Promise<SlotSpans | undefined> =>
      withLeaf(pages, slot, (hash) => {
        const whole: Span = { start: dataOfSlot(slot).gte, records: 0, hash };
        return this.#validSpans(slot, hash) ?? new SlotSpans([whole]);
      });
    let spans = await read();
    if (spans !== table.of(slot) || (spans?.firstAbove(table.limits.slotRecords) ?? 0) >= 0) {
      if ((await this.#split(slot, deadlineMs)) === undefined) return undefined;
      spans = await read();
    }
    if (spans !== undefined) return spans;
    throw new KvError('KV_NOT_READY', 'this node is still building its hash tree');
  }

  /** Reads and checks all heads of a slot. Returns undefined if it is large. @throws KvError */
  async smallSlot(slot: SlotId, deadlineMs: number): Promise<readonly HashedHead[] | undefined> {
    const { table, limit } = this.#parts;
    if (table.of(slot) !== undefined) return undefined;
    const range = dataOfSlot(slot);
    const checked = await limit.read(deadlineMs, (cost) => this.#check(range.gte, cost));
    if (checked === 'split') return undefined;
    // The slot may have been split while the read waited.
    if (checked !== 'unknown') return equalBytes(checked.end, range.lt) ? checked.heads : undefined;
    const heads = await limit.read(deadlineMs, (cost) => this.#readPage(range, cost));
    return heads.length > table.limits.slotRecords ? undefined : heads;
  }

  /**
   * Reads the heads of the span or small slot around a key, and checks them against its hash. It
   * splits a large slot first. If that is impossible, it reads a page from the key on, unchecked.
   * @throws KvError KV_OVERLOADED if that takes until `deadlineMs`
   */
  async around(key: Uint8Array, deadlineMs: number): Promise<CheckedHeads> {
    const { limit, table } = this.#parts;
    const slot = slotIdOfData(key);
    for (let tries = 0; tries < TRIES; tries++) {
      const checked = await limit.read(deadlineMs, (cost) => this.#check(key, cost));
      if (typeof checked === 'object') return checked;
      const state = checked === 'split' ? await this.#split(slot, deadlineMs) : checked;
      if (state === undefined) break;
      if (state === 'intact') continue;
      const range = { gte: key, lt: dataOfSlot(slot).lt };
      const heads = await limit.read(deadlineMs, (cost) => this.#readPage(range, cost));
      const last = heads[table.limits.slotRecords];
      return { heads, end: last === undefined ? range.lt : keyAfter(last.key), state };
    }
    throw new KvError(
      'KV_OVERLOADED',
      'this node is still preparing a large part of its data for repair',
    );
  }

  /** Compares a cover's heads with its hash. It waits for the writer only if they seem to differ. */
  async #check(key: Uint8Array, cost: ReadCost): Promise<CheckedHeads | 'split' | 'unknown'> {
    const cover = await this.#withCover(key, (found) => found);
    if (cover === undefined) return 'unknown';
    if (cover.needsSplit) return 'split';
    const heads = await this.#readPage(cover, cost);
    if (heads.length > this.#parts.table.limits.slotRecords) return 'split';
    if (heads.some(({ record }) => typeof record === 'string'))
      return { heads, end: cover.lt, state: 'corrupt' };
    const shown = heads.reduce((sum, { hash }) => xorOf(sum, hash), NO_RECORDS);
    if (sameHash(shown, cover.hash)) return { heads, end: cover.lt, state: 'intact' };
    // A write may have landed between reading the hash and the heads.
    return await this.#checkExactly(cover, cost);
  }

  async #checkExactly(cover: Cover, cost: ReadCost): Promise<CheckedHeads | 'split' | 'unknown'> {
    const { pages, table, scanner, store } = this.#parts;
    const slot = slotIdOfData(cover.gte);
    const scan = new RangeScan(cover, table.limits);
    pages.watch(scan);
    try {
      const heads = await scan.step(scanner, cost);
      const result = await this.#withCover(cover.gte, (now) => {
        const isSame = equalBytes(now.gte, cover.gte) && equalBytes(now.lt, cover.lt);
        if (!isSame || heads.length > table.limits.slotRecords) return 'split';
        if (scan.unreliable !== undefined) return { heads, end: cover.lt, state: scan.unreliable };
        if (sameHash(scan.spans.total().hash, now.hash))
          return { heads, end: cover.lt, state: 'intact' as const };
        if (table.of(slot) === undefined) {
          store.reportIndexDamage(hiddenRecordsText(slot));
          return 'unknown';
        }
        // The spans may be wrong instead. The split compares the whole slot with its leaf.
        table.replace(slot, []);
        return 'split';
      });
      return result ?? 'unknown';
    } finally {
      pages.unwatch(scan);
    }
  }

  #withCover<T>(key: Uint8Array, use: (cover: Cover) => T): Promise<T | undefined> {
    const { pages, table } = this.#parts;
    const slot = slotIdOfData(key);
    return withLeaf(pages, slot, (leaf) => {
      const spans = this.#validSpans(slot, leaf);
      if (spans === undefined)
        return use({ hash: leaf, needsSplit: table.of(slot) !== undefined, ...dataOfSlot(slot) });
      const index = spans.indexOf(key);
      const { hash, records } = spans.at(index);
      const needsSplit = records > table.limits.slotRecords;
      return use({ hash, needsSplit, ...boundsOfSpan(slot, spans, index) });
    });
  }

  #validSpans(slot: SlotId, leaf: Hash64): SlotSpans | undefined {
    const spans = this.#parts.table.of(slot);
    return spans !== undefined && sameHash(spans.total().hash, leaf) ? spans : undefined;
  }

  /** Reads up to one head more than a small slot can have. */
  #readPage({ gte, lt }: KeyBounds, cost: ReadCost): Promise<readonly HashedHead[]> {
    const { store, table } = this.#parts;
    return hashHeads(store.scanHeads({ gte, lt, limit: table.limits.slotRecords + 1 }), cost);
  }

  #split(slot: SlotId, deadlineMs: number): Promise<SlotState | undefined> {
    const { clock, splitter } = this.#parts;
    return within(clock, deadlineMs - clock.monotonicMs(), splitter.split(slot));
  }
}

/** A read starts again after a split, and when a concurrent split has moved its bounds. */
const TRIES = 4;
