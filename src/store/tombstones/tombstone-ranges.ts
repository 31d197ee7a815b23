import type { TokenRange } from '../../core/ring/ring.js';
import { encodeDataKey } from '../../core/version/data-key.js';
import type { KeyRange } from '../../env/storage.js';
import { assert } from '../../stdx/assert.js';
import { tombstoneKey } from '../indexes/index-keys.js';

/**
 * The tokens from `start` (inclusive) to `end` (exclusive) in one namespace. The range may wrap,
 * and equal bounds mean the whole ring.
 */
export interface TombstoneScope {
  readonly namespace: number;
  readonly range: Pick<TokenRange, 'start' | 'end'>;
}

/**
 * Returns a scope's key ranges in the tombstone index: one, or two if the scope wraps around the
 * ring.
 */
export function tombstoneRanges({ namespace, range }: TombstoneScope): readonly KeyRange[] {
  assert(namespace < 0xffff_ffff, 'a namespace id is an epoch, so it is below the maximum');
  const start = bound(namespace, range.start);
  const end = bound(namespace, range.end);
  if (range.start < range.end) return [{ gte: start, lt: end }];
  return [
    { gte: bound(namespace, 0), lt: end },
    { gte: start, lt: bound(namespace + 1, 0) },
  ];
}

const NO_KEY = new Uint8Array(0);

function bound(namespace: number, token: number): Uint8Array {
  return tombstoneKey(encodeDataKey({ namespace, token, key: NO_KEY }));
}
