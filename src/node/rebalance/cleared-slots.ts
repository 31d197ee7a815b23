import { SlotMap, type SlotRun } from '../../core/repair/slot-map.js';
import type { Clock } from '../../env/clock.js';
import { takeEntries, writeWithRetry, type BackgroundStore } from '../../store/api/access.js';
import { clearedSlotsKey, sealRuns, unsealRuns } from '../../store/api/format.js';

export interface ClearedSlotsParts {
  readonly store: Pick<BackgroundStore, 'scan' | 'writeSystem'>;
  readonly clock: Pick<Clock, 'after'>;
  /** Durably deletes this node's data in the given slots. */
  readonly clear: (
    namespace: number,
    runs: readonly SlotRun[],
    signal: AbortSignal,
  ) => Promise<unknown>;
}

/** The slots that a node gains in one namespace. */
export interface GainedSlots {
  readonly namespace: number;
  readonly runs: readonly SlotRun[];
  /**
   * The id that a plan shares with the plans that interrupt it. If it is undefined, the slots are
   * always cleared.
   */
  readonly origin: number | undefined;
}

/**
 * Clears gained slots, but only once for a plan and the plans that interrupt it, so that the slots
 * keep the data already streamed to them. A note in the store lists the cleared slots. If it is
 * lost or damaged, they are cleared and streamed again.
 * @throws KvError KV_STORE_FAILED, KV_OVERLOADED, or any error from `clear`
 */
export async function clearOnce(
  { store, clock, clear }: ClearedSlotsParts,
  { namespace, runs, origin }: GainedSlots,
  signal: AbortSignal,
): Promise<void> {
  if (origin === undefined) {
    await clear(namespace, runs, signal);
    return;
  }
  const key = clearedSlotsKey(namespace);
  const [entry] = await takeEntries(store, { gte: key, lt: Uint8Array.of(...key, 0), limit: 1 });
  const noted = (entry && unsealRuns(key, entry.value)) ?? [];
  const cleared = new SlotMap(noted.filter(({ value }) => value === origin));
  const stale = runs
    .flatMap((run) => cleared.within(run))
    .flatMap(({ from, to, value }) => (value === 0 ? [{ from, to }] : []));
  if (stale.length === 0) return;
  await clear(namespace, stale, signal);
  if (signal.aborted) return;
  for (const run of stale) cleared.set(run, origin);
  const value = sealRuns(key, cleared.runs());
  await writeWithRetry(store, () => [{ type: 'put', key, value }], clock);
}
