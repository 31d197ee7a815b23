import { KvError } from '../../core/errors.js';
import { PACE } from '../../core/pace-limits.js';
import { REPAIR_LIMITS } from '../../core/repair/repair-limits.js';
import type { ValuedRun } from '../../core/repair/slot-map.js';
import { RING_SIZE, SLOT_SIZE } from '../../core/ring/token.js';
import { Pacer, type PacerEnv } from '../../env/pacer.js';
import { assert } from '../../stdx/assert.js';
import { purgeTombstones, type ReadLimit } from '../../store/api/access.js';
import type { RepairStore } from './repair-store.js';

/** The slots to purge with their watermarks, in ascending order, and the key to resume from. */
export interface PurgeRequest {
  readonly watermarks: readonly ValuedRun[];
  readonly after: Uint8Array | undefined;
}

/**
 * The number of tombstones purged and the key reached. `until` is undefined when the purge is
 * complete.
 */
export interface PurgeEnd {
  readonly dropped: number;
  readonly until: Uint8Array | undefined;
}

export interface PurgeRunParts extends PacerEnv {
  readonly store: RepairStore;
  readonly limit: ReadLimit;
}

export type PurgeRuns = (namespace: number, request: PurgeRequest) => Promise<PurgeEnd>;

/**
 * Creates a throttled function that purges tombstones up to the given watermarks. Each call is
 * limited to fit in one repair request, and fails if the node is stopping.
 */
export function purgeOf(
  { store, clock, background, limit }: PurgeRunParts,
  stopping: AbortSignal,
): PurgeRuns {
  const pace = new Pacer({ clock, background }, PACE.purge);
  return async (namespace, { watermarks, after }) => {
    for (const run of watermarks)
      assert(
        store.watermarks.within(namespace, run).every(({ value }) => value >= run.value),
        'tombstones are purged only up to the purge watermark',
      );
    const pressed = new AbortController();
    const press = (): void => {
      pressed.abort();
    };
    const timer = clock.after(REPAIR_LIMITS.purgeMs, press);
    stopping.addEventListener('abort', press, { once: true });
    try {
      let dropped = 0;
      for (const run of watermarks.filter(({ value }) => value > 0)) {
        const purge = { namespace, range: tokensOf(run), upToMs: run.value, from: after };
        const done = await purgeTombstones({ store, clock, pace, limit }, purge, pressed.signal);
        // Fail, or the driver would assume that the remaining tombstones were purged.
        if (stopping.aborted) throw new KvError('KV_NOT_READY', 'the node is stopping');
        dropped += done.purged;
        if (!done.isWhole) return { dropped, until: done.next };
      }
      return { dropped, until: undefined };
    } finally {
      timer.cancel();
      stopping.removeEventListener('abort', press);
    }
  };
}

function tokensOf({ from, to }: ValuedRun): { readonly start: number; readonly end: number } {
  return { start: from * SLOT_SIZE, end: (to * SLOT_SIZE) % RING_SIZE };
}
