import { compareBytes, concatBytes } from '../../stdx/bytes.js';
import type { DataRange } from './scan-range.js';

/**
 * The direction in which a scan passes the data keys. A bound lies just below the key with its
 * bytes, so a page that ends at `until` covers [gte, until), or in reverse [until, lt).
 */
export class ScanOrder {
  readonly #isReverse: boolean;

  constructor(isReverse: boolean) {
    this.#isReverse = isReverse;
  }

  /** Compares two keys, or two bounds. */
  readonly compare = (a: Uint8Array, b: Uint8Array): number =>
    this.#isReverse ? compareBytes(b, a) : compareBytes(a, b);

  readonly earlier = (a: Uint8Array, b: Uint8Array): Uint8Array => (this.isBefore(a, b) ? a : b);

  /** Like `compare`, it takes two keys or two bounds. */
  isBefore(a: Uint8Array, b: Uint8Array): boolean {
    return this.compare(a, b) < 0;
  }

  /** Whether a scan has passed the key when it reaches the bound. */
  covers(bound: Uint8Array, key: Uint8Array): boolean {
    return compareBytes(key, bound) < 0 !== this.#isReverse;
  }

  /** Returns the last bound that does not cover the key. */
  boundBefore(key: Uint8Array): Uint8Array {
    return this.#isReverse ? concatBytes(key, Uint8Array.of(0)) : key;
  }

  startOf({ gte, lt }: DataRange): Uint8Array {
    return this.#isReverse ? lt : gte;
  }

  endOf({ gte, lt }: DataRange): Uint8Array {
    return this.#isReverse ? gte : lt;
  }

  between(start: Uint8Array, end: Uint8Array): Pick<DataRange, 'gte' | 'lt'> {
    return this.#isReverse ? { gte: end, lt: start } : { gte: start, lt: end };
  }
}

const FORWARDS = new ScanOrder(false);
const REVERSE = new ScanOrder(true);

export function orderOf({ reverse }: Pick<DataRange, 'reverse'>): ScanOrder {
  return reverse === true ? REVERSE : FORWARDS;
}

/** Returns the part of a range that a scan has passed at the bound. */
export function upTo<R extends DataRange>(range: R, bound: Uint8Array): R {
  const order = orderOf(range);
  return { ...range, ...order.between(order.startOf(range), bound) };
}

/** Returns the part of a range that is left at the bound. */
export function restOf<R extends DataRange>(range: R, bound: Uint8Array): R {
  const order = orderOf(range);
  return { ...range, ...order.between(bound, order.endOf(range)) };
}

/** Whether a scan of the range ends at the bound. */
export function endsAt(range: DataRange, bound: Uint8Array): boolean {
  const order = orderOf(range);
  return !order.isBefore(bound, order.endOf(range));
}
