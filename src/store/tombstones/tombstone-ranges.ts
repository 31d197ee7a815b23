import type { TokenRange } from '../../core/ring/ring.js';
import { encodeDataKey } from '../../core/version/data-key.js';
import type { KeyRange } from '../../env/storage.js';
import { assert } from '../../stdx/assert.js';
import { tombstoneKey } from '../indexes/index-keys.js';
import type { TombstoneKind } from '../tombstone-kinds.js';

/**
 * The tokens from `start` (inclusive) to `end` (exclusive) in one namespace. The range may wrap,
 * and equal bounds mean the whole ring.
 */
export interface TombstoneScope {
  readonly namespace: number;
  /** The part of the index. By default, that of the deletes. */
  readonly kind?: TombstoneKind;
  readonly range: Pick<TokenRange, 'start' | 'end'>;
}

const NO_KEY = new Uint8Array(0);

/**
 * Returns a scope's key ranges in the tombstone index: one, or two if the scope wraps around the
 * ring.
 */
export function tombstoneRanges({ namespace, kind, range }: TombstoneScope): readonly KeyRange[] {
  assert(namespace < 0xffff_ffff, 'a namespace id is an epoch, so it is below the maximum');
  const bound = (id: number, token: number): Uint8Array =>
    tombstoneKey(encodeDataKey({ namespace: id, token, key: NO_KEY }), kind);
  const start = bound(namespace, range.start);
  const end = bound(namespace, range.end);
  if (range.start < range.end) return [{ gte: start, lt: end }];
  return [
    { gte: bound(namespace, 0), lt: end },
    { gte: start, lt: bound(namespace + 1, 0) },
  ];
}
