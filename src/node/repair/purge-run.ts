import { KvError } from '../../core/errors.js';
import { PACE } from '../../core/pace-limits.js';
import { REPAIR_LIMITS } from '../../core/repair/repair-limits.js';
import type { RepairRequestBody } from '../../core/repair/repair-messages.js';
import type { SlotRun } from '../../core/repair/slot-map.js';
import { SLOT_COUNT, slotOf } from '../../core/ring/token.js';
import { tokenOfData } from '../../core/version/data-key.js';
import type { PacerEnv } from '../../pacing/pacer.js';
import { UpkeepPacer } from '../../pacing/upkeep-pacer.js';
import {
  dataOfSlots,
  purgeTombstones,
  takeEntries,
  type ReadLimit,
} from '../../store/api/access.js';
import { tombstoneKey, type TombstoneKind } from '../../store/api/format.js';
import { tokensOf } from './repair-groups.js';
import type { RepairStore } from './repair-store.js';

/** The slots to purge, in ascending order, and the key to resume from. */
export type PurgeRequest = Omit<Extract<RepairRequestBody, { kind: 'settle' }>, 'kind'>;

/** The number of tombstones purged, and the key reached unless the purge is complete. */
export interface PurgeEnd {
  readonly dropped: number;
  readonly until: Uint8Array | undefined;
}

export interface PurgeRunParts extends PacerEnv {
  readonly store: RepairStore;
  readonly limit: ReadLimit;
  readonly pace?: UpkeepPacer;
  /** Up to this version, the index lists expired values among the deletes. */
  readonly mixedUpToMs?: () => number;
}

/** Purges a replica's tombstones for repairs, at a pace that all of them share. */
export class PurgeRuns {
  readonly #parts: PurgeRunParts;
  readonly #pace: UpkeepPacer;
  readonly #stopping: AbortSignal;
  #running = 0;

  constructor(parts: PurgeRunParts, stopping: AbortSignal) {
    this.#parts = parts;
    this.#pace = parts.pace ?? new UpkeepPacer(parts, PACE.purge);
    this.#stopping = stopping;
  }

  /**
   * Purges for as long as one repair request may take, and never above this replica's own cut-offs.
   * Above them, only the tombstone stops a delayed older write.
   * @throws KvError KV_NOT_READY if the node is stopping
   */
  async purge(namespace: number, request: PurgeRequest): Promise<PurgeEnd> {
    const timeUp = new AbortController();
    const abort = (): void => timeUp.abort();
    const timer = this.#parts.clock.after(REPAIR_LIMITS.purgeMs, abort);
    this.#stopping.addEventListener('abort', abort, { once: true });
    this.#running += 1;
    try {
      const end = await this.#purgeUntil(timeUp.signal, namespace, request);
      if (end.until === undefined && this.#running === 1) this.#rest(end);
      return end;
    } finally {
      this.#running -= 1;
      timer.cancel();
      this.#stopping.removeEventListener('abort', abort);
    }
  }

  async #purgeUntil(
    timeUp: AbortSignal,
    namespace: number,
    request: PurgeRequest,
  ): Promise<PurgeEnd> {
    const { store, clock } = this.#parts;
    const pace = this.#pace;
    const onPage = (records: number): void => pace.advance(records);
    const isPurgeable = store.watermarks.isPurgeable.bind(store.watermarks);
    const parts = { store, clock, pace, limit: this.#readLimit(), onPage, isPurgeable };
    let dropped = 0;
    for (const { kind, runs } of this.#scopesOf(namespace, request))
      for await (const run of runsWithTombstones(store, { namespace, kind }, runs)) {
        const scope = { namespace, kind, range: tokensOf(run), upToMs: run.value };
        const done = await purgeTombstones(parts, { from: request.after, ...scope }, timeUp);
        // Fail, or the driver would assume that the remaining tombstones were purged.
        if (this.#stopping.aborted) throw new KvError('KV_NOT_READY', 'the node is stopping');
        dropped += done.purged;
        if (!done.isWhole) return { dropped, until: done.next };
      }
    return { dropped, until: undefined };
  }

  /** Returns the parts of the index in key order, with the time up to which to check each run. */
  #scopesOf(namespace: number, { watermarks, onlyExpired = false }: PurgeRequest) {
    const { store, mixedUpToMs } = this.#parts;
    const own = watermarks.flatMap((run) => store.watermarks.cutOffsWithin(namespace, run));
    const scopeOf = (kind: TombstoneKind, maxExpiredMs: number) => {
      const runs = own.map(({ from, to, deletedMs, expiredMs }) => {
        return { from, to, value: Math.max(deletedMs, Math.min(expiredMs, maxExpiredMs)) };
      });
      return { kind, runs: runs.filter(({ value }) => value > 0) };
    };
    const expired = scopeOf('expired', Infinity);
    return onlyExpired ? [expired] : [scopeOf('deleted', mixedUpToMs?.() ?? 0), expired];
  }

  /** A purge that has fallen far behind the writes no longer waits for repair's read limit. */
  #readLimit(): Pick<ReadLimit, 'read'> {
    return {
      read: (deadlineMs, work) =>
        this.#pace.ignoresClients
          ? work({ entries: 0, bytes: 0 })
          : this.#parts.limit.read(deadlineMs, work),
    };
  }

  /** A range that had tombstones is probably followed by another, so some of the debt stays. */
  #rest({ dropped }: PurgeEnd): void {
    if (dropped > 0) this.#pace.suspend();
    else this.#pace.caughtUp();
  }
}

/**
 * Yields the runs that have an entry in the tombstone index. A purge pauses after each run, even an
 * empty one, and a small namespace has hundreds of those. One seek passes all up to the next entry.
 */
export async function* runsWithTombstones<Run extends SlotRun>(
  store: Pick<RepairStore, 'scan'>,
  { namespace, kind }: { readonly namespace: number; readonly kind: TombstoneKind },
  runs: readonly Run[],
): AsyncGenerator<Run, void, undefined> {
  const end = runs.reduce((max, { to }) => Math.max(max, to), 0);
  let empty: SlotRun = { from: 0, to: 0 };
  for (const run of runs) {
    if (run.from < empty.from || run.from >= empty.to) {
      const { gte, lt } = dataOfSlots(namespace, { from: run.from, to: end });
      const range = { gte: tombstoneKey(gte, kind), lt: tombstoneKey(lt, kind), limit: 1 };
      const [next] = await takeEntries(store, range);
      empty = {
        from: run.from,
        to: next === undefined ? SLOT_COUNT : slotOf(tokenOfData(next.key)),
      };
    }
    if (run.to > empty.to) yield run;
  }
}
