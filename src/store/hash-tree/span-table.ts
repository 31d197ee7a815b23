import { NO_RECORDS, xorOf } from '../../core/hash-tree/leaf-hashes.js';
import { depthOfBound, type KeyBounds, type Span } from '../../core/hash-tree/spans.js';
import type { SlotRun } from '../../core/repair/slot-map.js';
import { DATA_KEY_HEADER, DATA_KEYS } from '../../core/version/data-key.js';
import type { BatchOperation, RecordStorage } from '../../env/storage.js';
import { byteText } from '../../stdx/byte-text.js';
import { concatBytes, equalBytes, readU32be, writeU32be } from '../../stdx/bytes.js';
import type { Hash64 } from '../../stdx/hash64.js';
import { seal, unseal } from '../system-keys.js';
import type { LeafChange, Watch } from './page-watch.js';
import { SlotSpans } from './slot-spans.js';
import { dataOfSlot, slotIdOf, slotIdOfData, SPANS, type SlotId } from './tree-keys.js';

/** Sizes that decide how slots are divided. */
export interface SpanLimits {
  /** A slot with more records has spans. It is also the most that one step reads. */
  readonly slotRecords: number;
  /** A span with more records is split. Two neighbours with half as many in all are merged. */
  readonly spanRecords: number;
}

const BODY_BYTES = 12;
/** Small slots whose record count is remembered. */
const COUNTED_SLOTS = 2 ** 18;

/**
 * Keeps the spans of all large slots in memory, and stores each changed span in the batch that
 * changes it.
 *
 * Spans are a cache of the records. A slot's spans count only while their hashes XOR to its leaf,
 * so nothing else needs to keep them right: not a release without spans, nor a reset after data
 * loss, nor the replacement of a record whose hash is unknown.
 */
export class SpanTable implements Watch {
  readonly limits: SpanLimits;
  /** Receives the slots that may need splitting. */
  onGrown: (slot: SlotId) => void = () => undefined;
  readonly #slots = new Map<SlotId, SlotSpans>();
  /** Records in the small slots that have been counted since startup. */
  readonly #counted = new Map<SlotId, number>();
  /** Changes for the next batch, by start. Those without a hash are deletions. */
  readonly #unwritten = new Map<string, Span | Pick<Span, 'start'>>();
  #count = 0;

  constructor(limits: SpanLimits) {
    this.limits = limits;
  }

  /** Spans in all slots. */
  get count(): number {
    return this.#count;
  }

  /** Reads the stored spans, and discards damaged ones. @throws KvError */
  async load(storage: RecordStorage): Promise<void> {
    let spans: Span[] = [];
    for await (const { key, head } of storage.iterateHeads(SPANS)) {
      const start = key.subarray(SPANS.gte.length);
      const body = unseal(key, head.bytes);
      if (body?.length !== BODY_BYTES || start.length < DATA_KEY_HEADER) {
        this.#note({ start });
        continue;
      }
      if (spans.length > 0 && slotIdOfData(start) !== slotIdOfData(spans[0]!.start)) {
        this.#adopt(spans);
        spans = [];
      }
      const hash = { hi: readU32be(body, 4), lo: readU32be(body, 8) };
      spans.push({ start, records: readU32be(body, 0), hash });
    }
    if (spans.length > 0) this.#adopt(spans);
  }

  /** Returns a slot's spans without checking them against its leaf. */
  of(slot: SlotId): SlotSpans | undefined {
    return this.#slots.get(slot);
  }

  slots(): Iterable<SlotId> {
    return this.#slots.keys();
  }

  /** Counts the records of the slots that have spans. */
  recordsIn(namespace: number, runs: readonly SlotRun[]): number {
    let records = 0;
    if (this.#slots.size === 0) return records;
    for (const { from, to } of runs)
      for (let slot = from; slot < to; slot++)
        records += this.#slots.get(slotIdOf(namespace, slot))?.total().records ?? 0;
    return records;
  }

  observe({ dataKey, hash, records, isUnreadable }: LeafChange): void {
    const slot = slotIdOfData(dataKey);
    const spans = this.#slots.get(slot);
    if (spans === undefined) {
      if (records !== 0) this.#observeSmall(slot, hash, records);
      return;
    }
    const index = spans.indexOf(dataKey);
    spans.change(index, hash, records);
    this.#note(spans.at(index));
    if (isUnreadable || spans.recordsAt(index) > this.limits.spanRecords) this.onGrown(slot);
    else if (records < 0) this.#mergeAround(slot, spans, index);
  }

  /** Sets all spans of a slot, which keeps only its record count if it is small. */
  set(slot: SlotId, spans: SlotSpans): void {
    const { records } = spans.total();
    const isLarge = records > this.limits.slotRecords;
    this.replace(slot, isLarge ? spans.slice() : []);
    this.#counted.delete(slot);
    if (!isLarge && this.#counted.size < COUNTED_SLOTS) this.#counted.set(slot, records);
  }

  /** Replaces the spans of a slot in [from, to), by default all of them. */
  replace(slot: SlotId, by: readonly Span[], place?: { from: number; to: number }): void {
    const spans = this.#slots.get(slot) ?? new SlotSpans();
    const { from, to } = place ?? { from: 0, to: spans.length };
    for (const { start } of spans.slice(from, to)) this.#note({ start });
    for (const span of by) this.#note(span);
    spans.splice(from, to, by);
    this.#count += by.length - (to - from);
    if (spans.length === 0) this.#slots.delete(slot);
    else this.#slots.set(slot, spans);
  }

  /** Returns the operations that store all changes so far. */
  takeOperations(): readonly BatchOperation[] {
    if (this.#unwritten.size === 0) return [];
    const operations = [...this.#unwritten.values()].map(operationOf);
    this.#unwritten.clear();
    return operations;
  }

  /** No count is stored for a small slot, so a sample of its new records prompts counting it. */
  #observeSmall(slot: SlotId, hash: Hash64, records: number): void {
    const { slotRecords, spanRecords } = this.limits;
    const before = this.#counted.get(slot);
    if (before === undefined) {
      if (records > 0 && hash.lo % spanRecords === 0) this.onGrown(slot);
    } else if (before + records <= 0) this.#counted.delete(slot);
    else {
      this.#counted.set(slot, before + records);
      if (before + records > slotRecords) this.onGrown(slot);
    }
  }

  #note(change: Span | Pick<Span, 'start'>): void {
    this.#unwritten.set(byteText(change.start), change);
  }

  #adopt(spans: Span[]): void {
    const { start } = spans[0]!;
    if (start[0] !== DATA_KEYS.gte[0]) return;
    const slot = slotIdOfData(start);
    const { gte } = dataOfSlot(slot);
    if (!equalBytes(start, gte)) spans.unshift({ start: gte, records: 0, hash: NO_RECORDS });
    this.#slots.set(slot, new SlotSpans(spans));
    this.#count += spans.length;
  }

  /** Merges a shrunken span with its neighbours, and forgets a slot that has become small. */
  #mergeAround(slot: SlotId, spans: SlotSpans, shrunken: number): void {
    for (let index = shrunken; ;) {
      const second = [index, index + 1].find((one) => this.#joinsPrevious(spans, one));
      if (second === undefined) break;
      index = second - 1;
      const a = spans.at(index);
      const b = spans.at(second);
      const both = { start: a.start, records: a.records + b.records, hash: xorOf(a.hash, b.hash) };
      this.replace(slot, [both], { from: index, to: second + 1 });
    }
    if (spans.length === 1) this.replace(slot, []);
  }

  /**
   * Whether a small span should merge into the one before it. The deepest bounds are removed first,
   * because other replicas share the shallow ones, and repair can only compare equal spans.
   */
  #joinsPrevious(spans: SlotSpans, index: number): boolean {
    if (index === 0 || index === spans.length) return false;
    if (spans.recordsAt(index - 1) + spans.recordsAt(index) > this.limits.spanRecords / 2)
      return false;
    const depthAt = (one: number): number =>
      one === 0 || one === spans.length ? 0 : depthOfBound(spans.startAt(one));
    return depthAt(index) >= Math.max(depthAt(index - 1), depthAt(index + 1));
  }
}

/** Returns the data keys of one span. */
export function boundsOfSpan(slot: SlotId, spans: SlotSpans, index: number): KeyBounds {
  const lt = index + 1 < spans.length ? spans.startAt(index + 1) : dataOfSlot(slot).lt;
  return { gte: spans.startAt(index), lt };
}

/** A span is stored under `g | k | start`, as `records u32be | hash u64be`, sealed. */
function operationOf(change: Span | Pick<Span, 'start'>): BatchOperation {
  const key = concatBytes(SPANS.gte, change.start);
  if (!('hash' in change)) return { type: 'del', key };
  const body = new Uint8Array(BODY_BYTES);
  writeU32be(body, 0, change.records);
  writeU32be(body, 4, change.hash.hi);
  writeU32be(body, 8, change.hash.lo);
  return { type: 'put', key, value: seal(key, body) };
}
