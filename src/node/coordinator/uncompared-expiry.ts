import type { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { unconfirmedClock, type HlcService } from '../../core/version/hlc.js';
import type { RecordHead } from '../../core/version/record.js';

/** The records that a read or a page of a scan found. */
export interface FoundRecords {
  readonly records: readonly Pick<RecordHead, 'tombstone' | 'expiresAtMs'>[];
  /** Whether only the local replica replied. */
  readonly isAlone: boolean;
}

/**
 * Returns the time by which a node that has not compared its clock hides expired values, or the
 * error that asks for a retry.
 *
 * A node that is alone uses its own clock, but neither stores that time nor sends it to peers. A
 * node that reaches peers cannot tell an expired value from a wrong clock, and they may have just
 * restarted, or share its machine, and know no better.
 */
export function uncomparedExpiryMs(
  hlc: Pick<HlcService, 'ownMs' | 'read'>,
  { records, isAlone }: FoundRecords,
): number | KvError {
  const ownMs = hlc.ownMs();
  if (isAlone) return ownMs;
  // A hybrid clock that is far ahead means a slow wall clock, or clocks that were set back.
  const latestMs = Math.max(ownMs, hlc.read().ms - LIMITS.hlcReserveMs);
  if (records.every(({ tombstone, expiresAtMs = Infinity }) => tombstone || expiresAtMs > latestMs))
    return 0;
  return unconfirmedClock('cannot tell whether a value has expired');
}
