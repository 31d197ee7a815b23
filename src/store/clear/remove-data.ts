import { KvError } from '../../core/errors.js';
import type { SlotRun } from '../../core/repair/slot-map.js';
import { decodeStateKey, STATE_KIND, stateOfSlots } from '../../core/serial/state-format.js';
import { STORE_LIMITS } from '../../core/store-limits.js';
import { decodeDataKey, tokenOfData } from '../../core/version/data-key.js';
import type { Clock } from '../../env/clock.js';
import type { Pacer } from '../../env/pacer.js';
import type { HeadEntry, KeyRange } from '../../env/storage.js';
import {
  dropEntry,
  swapCopy,
  takeHeads,
  writeSystemKeys,
  type BackgroundStore,
} from '../background-store.js';
import { dataOfSlots } from '../data-range.js';
import { readTombstoneKey, tombstoneKey } from '../indexes/index-keys.js';
import type { ApplyOutcome } from '../mutation.js';
import { pageOf, walk, type Walk } from '../walk.js';
import { endWhenCutOff } from './cut-off.js';

/** Maximum records (or index entries) and index bytes per page. */
const PAGE_ENTRIES = 64;
const PAGE_BYTES = 256 * 1024;

export interface RemovalParts {
  readonly store: BackgroundStore;
  readonly clock: Clock;
  readonly pace: Pacer;
  /** Called after each page of records is durably removed. */
  readonly onRemoved: (records: number) => void;
}

/** A request to empty some slots of one namespace. */
export interface RemovalRequest {
  readonly namespace: number;
  readonly runs: readonly SlotRun[];
  /** Whether to remove the Paxos state of a serial namespace too. */
  readonly isSerial?: boolean | undefined;
  /**
   * Returns an error if data at this token must no longer be removed. The writer calls it when it
   * decides each removal.
   */
  readonly refuses?: ((token: number) => KvError | undefined) | undefined;
}

/** A key range to remove, and the function that removes one key. */
interface Removal {
  readonly range: Pick<KeyRange, 'gte' | 'lt'>;
  readonly remove: (key: Uint8Array, deadlineMs: number) => Promise<ApplyOutcome>;
  readonly onRemoved?: RemovalParts['onRemoved'] | undefined;
}

/**
 * Durably removes every record in the given slots, with its derived entries, and returns the record
 * count. Runs at background priority and rescans until it finds nothing, so it also removes writes
 * that were in flight. After a crash, call it again to continue.
 *
 * The expiry index entry of an unreadable record stays, because its key is unknown. The sweeper
 * removes it when it is due.
 * @throws KvError KV_NOT_READY when the signal is aborted, KV_STORE_FAILED, or the error from
 * `order.refuses`
 */
export async function removeData(
  parts: RemovalParts,
  request: RemovalRequest,
  signal: AbortSignal,
): Promise<number> {
  if (request.isSerial === true)
    await removeEach(parts, await paxosStateOf(parts, request), signal);
  const records = request.runs.map((run) => recordsOf(parts, request, run));
  let total = 0;
  for (;;) {
    const removed = await removeEach(parts, records, signal);
    total += removed;
    if (removed === 0) break;
  }
  const entries = request.runs.map((run) => tombstoneEntriesOf(parts, request, run));
  await removeEach(parts, entries, signal);
  return total;
}

/** Selects the Paxos state. Waits for commits in flight, or their state would outlive its records. */
async function paxosStateOf(
  { store }: RemovalParts,
  { namespace, runs, refuses }: RemovalRequest,
): Promise<readonly Removal[]> {
  if (!isDone(await writeSystemKeys(store, { operations: [], priority: 'live' })))
    throw new KvError('KV_OVERLOADED', 'the store queue on this node is full');
  const remove: Removal['remove'] = (key, deadlineMs) =>
    writeSystemKeys(store, {
      operations: [{ type: 'del', key }],
      priority: 'background',
      deadlineMs,
      refuses: () => refuses?.(decodeStateKey(key)?.token ?? 0),
    });
  return Object.values(STATE_KIND).flatMap((kind) =>
    runs.map((run) => ({ range: stateOfSlots(kind, namespace, run), remove })),
  );
}

function recordsOf(
  { store, onRemoved }: RemovalParts,
  { namespace, refuses }: RemovalRequest,
  run: SlotRun,
): Removal {
  return {
    range: dataOfSlots(namespace, run),
    remove: (dataKey, deadlineMs) => {
      const key = decodeDataKey(dataKey);
      const about = { deadlineMs, refuses: refuses && (() => refuses(key.token)) };
      return swapCopy(store, { expected: 'any', by: undefined, ...about, ...key });
    },
    onRemoved,
  };
}

/**
 * Removes tombstone index entries orphaned by data loss. All other entries were removed with their
 * records.
 */
function tombstoneEntriesOf(
  { store }: RemovalParts,
  { namespace, refuses }: RemovalRequest,
  run: SlotRun,
): Removal {
  const { gte, lt } = dataOfSlots(namespace, run);
  return {
    range: { gte: tombstoneKey(gte), lt: tombstoneKey(lt) },
    remove: (key, deadlineMs) => {
      const token = tokenOfData(key);
      const about = { deadlineMs, refuses: refuses && (() => refuses(token)) };
      const dataKey = readTombstoneKey(key);
      if (dataKey !== undefined) {
        // A tombstone written after the record scan keeps its entry, because the writer checks for
        // a record first.
        return dropEntry(store, dataKey, { entry: key, belongsTo: () => true, ...about });
      }
      const operations = [{ type: 'del', key }] as const;
      return writeSystemKeys(store, { operations, priority: 'background', ...about });
    },
  };
}

async function removeEach(
  parts: RemovalParts,
  removals: readonly Removal[],
  signal: AbortSignal,
): Promise<number> {
  let removed = 0;
  for (const removal of removals) {
    endWhenCutOff(signal);
    // Most ranges are empty, so a lookup pauses only beside clients.
    const start = parts.pace.begin();
    const [first] = await takeHeads(parts.store, { ...removal.range, limit: 1 });
    await parts.pace.rest({ sizeBytes: 0, start }, signal);
    if (first !== undefined) removed += await removeAll(parts, removal, signal);
  }
  return removed;
}

async function removeAll(
  { store, clock, pace }: RemovalParts,
  { range, remove, onRemoved }: Removal,
  signal: AbortSignal,
): Promise<number> {
  let total = 0;
  const pages: Walk<HeadEntry> = {
    range: { limit: PAGE_ENTRIES, ...range },
    read: (page) => pageOf(store.scanHeads(page), page, PAGE_BYTES),
    visit: async (entries) => {
      const deadlineMs = clock.monotonicMs() + STORE_LIMITS.backgroundSwapMs;
      const outcomes = await Promise.all(entries.map(({ key }) => remove(key, deadlineMs)));
      const removed = outcomes.filter(isDone).length;
      total += removed;
      if (removed > 0) onRemoved?.(removed);
      return outcomes.map(isDone).indexOf(false);
    },
  };
  if ((await walk(pace, pages, signal)) !== undefined) endWhenCutOff(signal);
  return total;
}

/**
 * Returns false if the removal must be retried.
 * @throws KvError when `refuses` rejects the removal, or the store is closing or has failed
 */
function isDone(outcome: ApplyOutcome): boolean {
  if (outcome.kind === 'failed' && outcome.error.code !== 'KV_WRITE_TIMEOUT') throw outcome.error;
  return outcome.kind === 'written';
}
