import { KvError } from '../../core/errors.js';
import { REPAIR_LIMITS } from '../../core/repair/repair-limits.js';
import type { ValuedRun } from '../../core/repair/slot-map.js';
import { slotOf } from '../../core/ring/token.js';
import { tokenOfData } from '../../core/version/data-key.js';
import { PACE } from '../../pacing/pace-limits.js';
import type { PacerEnv } from '../../pacing/pacer.js';
import { UpkeepPacer } from '../../pacing/upkeep-pacer.js';
import { assert } from '../../stdx/assert.js';
import {
  dataOfSlots,
  purgeTombstones,
  takeEntries,
  type ReadLimit,
} from '../../store/api/access.js';
import { tombstoneKey } from '../../store/api/format.js';
import { tokensOf } from './repair-groups.js';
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
  readonly pace?: UpkeepPacer;
}

export type PurgeRuns = (namespace: number, request: PurgeRequest) => Promise<PurgeEnd>;

/**
 * Creates a throttled function that purges tombstones up to the given watermarks. Each call is
 * limited to fit in one repair request, and fails if the node is stopping.
 */
export function purgeOf(parts: PurgeRunParts, stopping: AbortSignal): PurgeRuns {
  const { store, clock, pace = new UpkeepPacer(parts, PACE.purge) } = parts;
  const limit: Pick<ReadLimit, 'read'> = {
    read: (deadlineMs, work) =>
      pace.ignoresClients ? work({ entries: 0, bytes: 0 }) : parts.limit.read(deadlineMs, work),
  };
  const purging = { store, clock, pace, limit, onPage: (records: number) => pace.advance(records) };
  let running = 0;
  return async (namespace, { watermarks, after }) => {
    for (const run of watermarks)
      assert(
        store.watermarks.within(namespace, run).every(({ value }) => value >= run.value),
        'tombstones are purged only up to the purge watermark',
      );
    const ending = new AbortController();
    const end = (): void => {
      ending.abort();
    };
    const timer = clock.after(REPAIR_LIMITS.purgeMs, end);
    stopping.addEventListener('abort', end, { once: true });
    running += 1;
    try {
      let dropped = 0;
      for await (const run of runsWithTombstones(store, namespace, watermarks)) {
        const purge = { namespace, range: tokensOf(run), upToMs: run.value, from: after };
        const done = await purgeTombstones(purging, purge, ending.signal);
        // Fail, or the driver would assume that the remaining tombstones were purged.
        if (stopping.aborted) throw new KvError('KV_NOT_READY', 'the node is stopping');
        dropped += done.purged;
        if (!done.isWhole) return { dropped, until: done.next };
      }
      // A repair purges range by range, and one range ends before its debt would speed it up.
      if (running === 1 && dropped > 0) pace.suspend();
      else if (running === 1) pace.caughtUp();
      return { dropped, until: undefined };
    } finally {
      running -= 1;
      timer.cancel();
      stopping.removeEventListener('abort', end);
    }
  };
}

/**
 * Yields the runs that have a watermark and a tombstone. A purge pauses after each run, even an empty one, and
 * a small namespace has hundreds of those. One seek passes all up to the next tombstone.
 */
async function* runsWithTombstones(
  store: Pick<RepairStore, 'scan'>,
  namespace: number,
  watermarks: readonly ValuedRun[],
): AsyncGenerator<ValuedRun, void, undefined> {
  const runs = watermarks.filter(({ value }) => value > 0);
  const end = runs.reduce((max, { to }) => Math.max(max, to), 0);
  let empty = { from: 0, to: 0 };
  for (const run of runs) {
    if (run.from < empty.from || run.from >= empty.to) {
      const { gte, lt } = dataOfSlots(namespace, { from: run.from, to: end });
      const range = { gte: tombstoneKey(gte), lt: tombstoneKey(lt), limit: 1 };
      const [next] = await takeEntries(store, range);
      empty = { from: run.from, to: next === undefined ? end : slotOf(tokenOfData(next.key)) };
    }
    if (run.to > empty.to) yield run;
  }
}
