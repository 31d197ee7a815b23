import { KvError } from '../../core/errors.js';
import { expiredTwin } from '../../core/repair/cut-offs.js';
import type { SlotRun } from '../../core/repair/slot-map.js';
import { decodeStateKey, STATE_KIND, stateOfSlots } from '../../core/serial/state-format.js';
import { tokenOfData } from '../../core/version/data-key.js';
import type { Clock } from '../../env/clock.js';
import {
  UNOWNED_GROUP,
  type HeadEntry,
  type KeyBounds,
  type KeyRange,
  type RemovedRanges,
  type SeenEntry,
} from '../../env/storage.js';
import type { Pacer } from '../../pacing/pacer.js';
import { compareBytes } from '../../stdx/bytes.js';
import {
  backgroundDeadline,
  dropEntry,
  takeHeads,
  writeSystemKeys,
  type BackgroundStore,
} from '../background-store.js';
import { dataOfSlots } from '../data-range.js';
import { readTombstoneKey, tombstoneKey } from '../indexes/index-keys.js';
import type { ApplyOutcome } from '../mutation.js';
import type { Store } from '../store.js';
import { pageOf, walk, type Walk } from '../walk.js';
import { compactRemoved } from './compact-removed.js';
import { endWhenCutOff } from './cut-off.js';

/** Maximum records, other entries and index bytes per page. A record needs no lookup. */
const PAGE_RECORDS = 1024;
const PAGE_ENTRIES = 256;
const PAGE_BYTES = 256 * 1024;

export type RemovalStore = BackgroundStore & Pick<Store, 'scanSeen' | 'remove' | 'engine'>;

export interface RemovalParts {
  readonly store: RemovalStore;
  readonly clock: Clock;
  readonly pace: Pacer;
  /**
   * Called after each page of records is durably removed. The removal has then passed `token`.
   */
  readonly onRemoved: (records: number, at: { namespace: number; token: number }) => void;
}

/** A request to empty some slots of one namespace. */
export interface RemovalRequest {
  readonly namespace: number;
  readonly runs: readonly SlotRun[];
  /** The namespace is gone for good, and the runs cover the ring. */
  readonly isDropped?: boolean | undefined;
  /** Whether to remove the Paxos state of a serial namespace too. */
  readonly isSerial?: boolean | undefined;
  /**
   * Returns an error if data at this token must no longer be removed. The writer calls it when it
   * decides each removal.
   */
  readonly refuses?: ((token: number) => KvError | undefined) | undefined;
}

/** A key range to remove, and how to read and remove a page of it. */
interface Removal<E extends HeadEntry = HeadEntry> {
  readonly range: KeyBounds;
  readonly pageEntries: number;
  readonly scan: (range: KeyRange) => AsyncIterable<E>;
  readonly remove: (entries: readonly E[]) => Promise<readonly ApplyOutcome[]>;
}

/**
 * Tells the log that these records will be removed, until the returned function is called. The
 * collector may then remove any of them, so call it only when `removeData` could begin.
 */
export function announceRemoval(parts: RemovalParts, request: RemovalRequest): () => void {
  return parts.store.engine
    .logUpkeep()
    .removals()
    .announce(rangesOf(request), async (keys) => {
      // The collector tries again if a record stays.
      await removeRecords(parts, request, keys);
    });
}

/**
 * Durably removes every record in the given slots, with its derived entries, and returns the record
 * count. Runs at background priority and rescans until it finds nothing, so it also removes writes
 * that were in flight. After a crash, call it again to continue.
 *
 * The expiry index entry of an unreadable record stays, because its key is unknown. The sweeper
 * removes it when it is due.
 * @throws KvError KV_NOT_READY when the signal is aborted, KV_STORE_FAILED, or the error from
 * `request.refuses`
 */
export async function removeData(
  parts: RemovalParts,
  request: RemovalRequest,
  signal: AbortSignal,
): Promise<number> {
  const { engine } = parts.store;
  if (request.isSerial === true)
    await removeEach(parts, await paxosStateOf(parts, request), signal);
  const records = request.runs.map((run) => recordsOf(parts, request, run));
  let total = await removeEach(parts, records, signal);
  await compactRemoved({ engine, ...parts }, { records: total, ...request }, signal);
  for (let removed = total; removed > 0; total += removed)
    removed = await removeEach(parts, records, signal);
  const entries = [request.namespace, expiredTwin(request.namespace)].flatMap((namespace) =>
    request.runs.map((run) => tombstoneEntriesOf(parts, { ...request, namespace }, run)),
  );
  await removeEach(parts, entries, signal);
  await engine.logUpkeep().removals().finish(rangesOf(request));
  return total;
}

function groupOf({ isDropped, namespace }: RemovalRequest): number {
  return isDropped === true ? namespace : UNOWNED_GROUP;
}

function rangesOf(request: RemovalRequest): RemovedRanges {
  const { namespace, runs } = request;
  const ranges = runs.map((run) => dataOfSlots(namespace, run));
  return { group: groupOf(request), namespace, ranges };
}

/** Selects the Paxos state. Waits for commits in flight, or their state would outlive its records. */
async function paxosStateOf(
  parts: RemovalParts,
  { namespace, runs, refuses }: RemovalRequest,
): Promise<readonly Removal[]> {
  const { store } = parts;
  if (!isDone(await writeSystemKeys(store, { operations: [], priority: 'live' })))
    throw new KvError('KV_OVERLOADED', 'the store queue on this node is full');
  const remove = (key: Uint8Array): Promise<ApplyOutcome> =>
    writeSystemKeys(store, {
      operations: [{ type: 'del', key }],
      priority: 'background',
      deadlineMs: backgroundDeadline(parts),
      refuses: () => refuses?.(decodeStateKey(key)?.token ?? 0),
    });
  return Object.values(STATE_KIND).flatMap((kind) =>
    runs.map((run) => keyByKey(store, stateOfSlots(kind, namespace, run), remove)),
  );
}

function recordsOf(parts: RemovalParts, request: RemovalRequest, run: SlotRun): Removal<SeenEntry> {
  const { namespace } = request;
  return {
    range: dataOfSlots(namespace, run),
    pageEntries: PAGE_RECORDS,
    scan: (range) => parts.store.scanSeen(range),
    remove: async (entries) => {
      const outcomes = await removeRecords(parts, request, entries);
      const records = outcomes.filter(({ kind }) => kind === 'written').length;
      const last = entries.at(-1);
      if (last !== undefined && records > 0)
        parts.onRemoved(records, { namespace, token: tokenOfData(last.key) });
      return outcomes;
    },
  };
}

function removeRecords(
  parts: RemovalParts,
  request: RemovalRequest,
  records: readonly (SeenEntry | Uint8Array)[],
): Promise<readonly ApplyOutcome[]> {
  const deadlineMs = backgroundDeadline(parts);
  return parts.store.remove(records, {
    group: groupOf(request),
    deadlineMs,
    refuses: request.refuses,
  });
}

/**
 * Removes tombstone index entries orphaned by data loss. All other entries were removed with their
 * records.
 */
function tombstoneEntriesOf(
  parts: RemovalParts,
  { namespace, refuses }: RemovalRequest,
  run: SlotRun,
): Removal {
  const { store } = parts;
  const { gte, lt } = dataOfSlots(namespace, run);
  return keyByKey(store, { gte: tombstoneKey(gte), lt: tombstoneKey(lt) }, (key) => {
    const token = tokenOfData(key);
    const deadlineMs = backgroundDeadline(parts);
    const about = { deadlineMs, refuses: refuses && (() => refuses(token)) };
    const dataKey = readTombstoneKey(key);
    if (dataKey !== undefined) {
      // A tombstone written after the record scan keeps its entry, because the writer checks for
      // a record first.
      return dropEntry(store, dataKey, { entry: key, belongsTo: () => true, ...about });
    }
    const operations = [{ type: 'del', key }] as const;
    return writeSystemKeys(store, { operations, priority: 'background', ...about });
  });
}

function keyByKey(
  store: RemovalStore,
  range: KeyBounds,
  remove: (key: Uint8Array) => Promise<ApplyOutcome>,
): Removal {
  return {
    range,
    pageEntries: PAGE_ENTRIES,
    scan: (page) => store.scanHeads(page),
    remove: (entries) => Promise.all(entries.map(({ key }) => remove(key))),
  };
}

async function removeEach<E extends HeadEntry>(
  parts: RemovalParts,
  removals: readonly Removal<E>[],
  signal: AbortSignal,
): Promise<number> {
  const sorted = removals.toSorted((a, b) => compareBytes(a.range.gte, b.range.gte));
  const end = sorted.reduce<Uint8Array>(
    (max, { range }) => (compareBytes(range.lt, max) > 0 ? range.lt : max),
    new Uint8Array(0),
  );
  let removed = 0;
  /** The key that the last seek found. One seek passes all the empty ranges before it. */
  let next: Uint8Array | undefined;
  for (const removal of sorted) {
    endWhenCutOff(signal);
    const { gte, lt } = removal.range;
    if (next === undefined || compareBytes(next, gte) < 0) {
      // A seek pauses only beside clients.
      const start = parts.pace.begin();
      const [first] = await takeHeads(parts.store, { gte, lt: end, limit: 1 });
      await parts.pace.rest({ sizeBytes: 0, start }, signal);
      if (first === undefined) break;
      next = first.key;
    }
    if (compareBytes(next, lt) >= 0) continue;
    // After a restart, the deleted entries before it may be many.
    const range = { gte: next, lt };
    removed += await removeAll(parts, { ...removal, range }, signal);
  }
  return removed;
}

async function removeAll<E extends HeadEntry>(
  { pace }: RemovalParts,
  { range, pageEntries, scan, remove }: Removal<E>,
  signal: AbortSignal,
): Promise<number> {
  let total = 0;
  const pages: Walk<E> = {
    range: { limit: pageEntries, ...range },
    read: (page) => pageOf(scan(page), page, PAGE_BYTES),
    visit: async (entries) => {
      const done = (await remove(entries)).map(isDone);
      total += done.filter(Boolean).length;
      return done.indexOf(false);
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
