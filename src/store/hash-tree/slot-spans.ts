import type { Span } from '../../core/hash-tree/spans.js';
import type { Hash64 } from '../../stdx/hash64.js';

/** The words of a span: where its start ends in the bytes, its record count, and its hash. */
const END = 0;
const RECORDS = 1;
const HI = 2;
const LO = 3;
const WORDS = 4;

/** The spans of one slot, in order. They are packed, because a node may hold over a million. */
export class SlotSpans {
  #words = new Uint32Array(0);
  #starts = new Uint8Array(0);

  constructor(spans: readonly Span[] = []) {
    this.splice(0, 0, spans);
  }

  get length(): number {
    return this.#words.length / WORDS;
  }

  at(index: number): Span {
    return {
      start: this.startAt(index),
      records: this.recordsAt(index),
      hash: { hi: this.#words[index * WORDS + HI]!, lo: this.#words[index * WORDS + LO]! },
    };
  }

  startAt(index: number): Uint8Array {
    return this.#starts.subarray(this.#offsetOf(index), this.#offsetOf(index + 1));
  }

  recordsAt(index: number): number {
    return this.#words[index * WORDS + RECORDS]!;
  }

  /** Returns the spans in [from, to). */
  slice(from = 0, to = this.length): readonly Span[] {
    return Array.from({ length: Math.min(to, this.length) - from }, (_, i) => this.at(from + i));
  }

  /** Returns the slot's record count and leaf, as its spans give them. */
  total(): Omit<Span, 'start'> {
    const words = this.#words;
    let records = 0;
    let hi = 0;
    let lo = 0;
    for (let at = 0; at < words.length; at += WORDS) {
      records += words[at + RECORDS]!;
      hi ^= words[at + HI]!;
      lo ^= words[at + LO]!;
    }
    return { records, hash: { hi: hi >>> 0, lo: lo >>> 0 } };
  }

  /** Returns the index of the span that contains a key of this slot. */
  indexOf(key: Uint8Array): number {
    let low = 0;
    let high = this.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      if (this.#startsAfter(middle, key)) high = middle - 1;
      else low = middle;
    }
    return low;
  }

  /** Returns the index of the first span with more than `records` records, or -1. */
  firstAbove(records: number): number {
    for (let index = 0; index < this.length; index++)
      if (this.recordsAt(index) > records) return index;
    return -1;
  }

  /** XORs a hash into a span, and adds to its record count. */
  change(index: number, hash: Hash64, records: number): void {
    const at = index * WORDS;
    this.#words[at + RECORDS] = Math.max(0, this.recordsAt(index) + records);
    this.#words[at + HI]! ^= hash.hi;
    this.#words[at + LO]! ^= hash.lo;
  }

  /** Replaces the spans in [from, to). Starts that were returned earlier stay valid. */
  splice(from: number, to: number, spans: readonly Span[]): void {
    const head = this.#offsetOf(from);
    const tail = this.#offsetOf(to);
    const growth = spans.reduce((sum, { start }) => sum + start.length, head - tail);
    const starts = new Uint8Array(this.#starts.length + growth);
    const words = new Uint32Array((this.length + from - to + spans.length) * WORDS);
    starts.set(this.#starts.subarray(0, head));
    words.set(this.#words.subarray(0, from * WORDS));
    let offset = head;
    let at = from * WORDS;
    for (const { start, records, hash } of spans) {
      starts.set(start, offset);
      offset += start.length;
      words.set([offset, records, hash.hi, hash.lo], at);
      at += WORDS;
    }
    starts.set(this.#starts.subarray(tail), offset);
    words.set(this.#words.subarray(to * WORDS), at);
    for (; at < words.length; at += WORDS) words[at + END]! += growth;
    this.#starts = starts;
    this.#words = words;
  }

  #offsetOf(index: number): number {
    return index === 0 ? 0 : this.#words[(index - 1) * WORDS + END]!;
  }

  /** Compares in place, because every write to the slot searches its span. */
  #startsAfter(index: number, key: Uint8Array): boolean {
    const offset = this.#offsetOf(index);
    const length = this.#offsetOf(index + 1) - offset;
    for (let i = 0; i < length && i < key.length; i++) {
      const order = this.#starts[offset + i]! - key[i]!;
      if (order !== 0) return order > 0;
    }
    return length > key.length;
  }
}
