import type { KeyBounds } from '../../../env/storage.js';
import { compareBytes } from '../../../stdx/bytes.js';

/** A set of keys, as sorted ranges that do not overlap. */
export class KeyRanges {
  readonly all: readonly KeyBounds[];

  constructor(ranges: readonly KeyBounds[]) {
    const joined: KeyBounds[] = [];
    for (const { gte, lt } of [...ranges].sort((a, b) => compareBytes(a.gte, b.gte))) {
      const last = joined.at(-1);
      if (last === undefined || compareBytes(last.lt, gte) < 0) joined.push({ gte, lt });
      else if (compareBytes(last.lt, lt) < 0) joined[joined.length - 1] = { gte: last.gte, lt };
    }
    this.all = joined;
  }

  /** Whether the set has the key that lies between two offsets of `bytes`. */
  has(bytes: Uint8Array, start = 0, end = bytes.length): boolean {
    let low = 0;
    let high = this.all.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      const { gte, lt } = this.all[middle]!;
      if (isBelow(bytes, { start, end }, gte)) high = middle;
      else if (isBelow(bytes, { start, end }, lt)) return true;
      else low = middle + 1;
    }
    return false;
  }

  overlaps({ gte, lt }: KeyBounds): boolean {
    return this.all.some((one) => compareBytes(one.gte, lt) < 0 && compareBytes(gte, one.lt) < 0);
  }
}

function isBelow(
  bytes: Uint8Array,
  { start, end }: { readonly start: number; readonly end: number },
  bound: Uint8Array,
): boolean {
  const length = Math.min(end - start, bound.length);
  for (let i = 0; i < length; i++)
    if (bytes[start + i] !== bound[i]) return bytes[start + i]! < bound[i]!;
  return end - start < bound.length;
}
