import { afterPrefix } from '../../core/range-condition.js';
import type { SlotRun } from '../../core/repair/slot-map.js';
import { RING_SIZE, SLOT_SIZE, slotOf, tokenOf } from '../../core/ring/token.js';
import type { ScanFilter } from '../../core/scan/scan-messages.js';
import {
  DATA_KEY_HEADER,
  encodeDataKey,
  namespaceOfData,
  tokenOfData,
} from '../../core/version/data-key.js';
import { compareBytes } from '../../stdx/bytes.js';
import { dataBound } from '../../store/api/access.js';

/** The data keys in [gte, lt). */
export interface DataRange {
  readonly gte: Uint8Array;
  readonly lt: Uint8Array;
  /** A scan passes them from the highest down. Only for the keys of one token. */
  readonly reverse?: boolean | undefined;
}

/** Returns the data keys that can match a checked filter. Only a hash tag narrows them. */
export function rangeOf(namespace: number, { tag, prefix, from, to }: ScanFilter): DataRange {
  if (tag.length === 0)
    return { gte: dataBound(namespace, 0), lt: dataBound(namespace, RING_SIZE) };
  const token = tokenOf(tag);
  const at = (key: Uint8Array): Uint8Array => encodeDataKey({ namespace, token, key });
  const ends = [to, afterPrefix(prefix)].filter(({ length }) => length > 0).map(at);
  return { gte: at(higher(prefix, from)), lt: ends.reduce(lower, dataBound(namespace, token + 1)) };
}

/** The result has the direction of `a`. */
export function intersect(a: DataRange, b: DataRange): DataRange {
  return { gte: higher(a.gte, b.gte), lt: lower(a.lt, b.lt), reverse: a.reverse };
}

export function dataOfToken(namespace: number, token: number): DataRange {
  return { gte: dataBound(namespace, token), lt: dataBound(namespace, token + 1) };
}

export function hasToken(runs: readonly SlotRun[], token: number): boolean {
  const slot = slotOf(token);
  return runs.some(({ from, to }) => from <= slot && slot < to);
}

export function isBelow(a: Uint8Array, b: Uint8Array): boolean {
  return compareBytes(a, b) < 0;
}

export function lower(a: Uint8Array, b: Uint8Array): Uint8Array {
  return isBelow(a, b) ? a : b;
}

export function higher(a: Uint8Array, b: Uint8Array): Uint8Array {
  return isBelow(a, b) ? b : a;
}

/** Returns the bound before all keys of this bound's token. */
export function startOfToken(bound: Uint8Array): Uint8Array {
  return dataBound(namespaceOfData(bound), tokenOfData(bound));
}

/** Returns the token of a bound, or `RING_SIZE` for the end of the namespace. */
function tokenAt(namespace: number, bound: Uint8Array): number {
  return namespaceOfData(bound) === namespace ? tokenOfData(bound) : RING_SIZE;
}

/** Returns the slots that a non-empty range touches. */
export function slotsOf({ gte, lt }: DataRange): SlotRun {
  const end = tokenAt(namespaceOfData(gte), lt) + (lt.length > DATA_KEY_HEADER ? 1 : 0);
  return { from: slotOf(tokenOfData(gte)), to: Math.ceil(end / SLOT_SIZE) };
}
