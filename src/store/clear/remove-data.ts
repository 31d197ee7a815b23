import { KvError } from '../../core/errors.js';
import type { SlotRun } from '../../core/repair/slot-map.js';
import { decodeStateKey, STATE_KIND, stateOfSlots } from '../../core/serial/state-format.js';
import { tokenOfData } from '../../core/version/data-key.js';
import type { Clock } from '../../env/clock.js';
import {
  type HeadEntry,
  type KeyBounds,
  type KeyRange,
  type RemovalGroup,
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
import { TOMBSTONE_KINDS, type TombstoneKind } from '../tombstone-kinds.js';
import type { ApplyOutcome } from '../mutation.js';
import type { Store } from '../store.js';
import { pageOf, walk, type Walk } from '../walk.js';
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
  /** Called when records are durably removed. */
  readonly onRemoved: (records: number, namespace: number) => void;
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

export interface GroupRequest extends RemovalRequest {
  readonly group: RemovalGroup;
}

/** A key range to remove, and how to read and remove a page of it. */
interface Scan<E extends HeadEntry = HeadEntry> {
  readonly range: KeyBounds;
  readonly pageEntries: number;
  readonly scan: (range: KeyRange) => AsyncIterable<E>;
  readonly remove: (entries: readonly E[]) => Promise<readonly ApplyOutcome[]>;
}

/**
 * Removes the Paxos state. Waits for commits in flight, or their state would outlive its records.
 * Like the other scans here, it runs at background priority.
 * @throws KvError KV_NOT_READY when the signal is aborted, KV_STORE_FAILED, or the error from `refuses`
 */
export async function removePaxosState(
  parts: RemovalParts,
  { namespace, runs, refuses }: RemovalRequest,
  signal: AbortSignal,
): Promise<void> {
  const { store } = parts;
  if (!isDone(await writeSystemKeys(store, { operations: [], priority: 'live' })))
    throw new KvError('KV_OVERLOADED', 'the store queue on this node is full');
  const remove = (key: Uint8Array): Promise<ApplyOutcome> =>
    writeSystemKeys(store, {
      operations: [{ type: 'del', key }],
      priority: 'background',
      waitsForTurn: true,
      deadlineMs: backgroundDeadline(parts),
      refuses: () => refuses?.(decodeStateKey(key)?.token ?? 0),
    });
  const scans = Object.values(STATE_KIND).flatMap((kind) =>
    runs.map((run) => keyByKey(store, stateOfSlots(kind, namespace, run), remove)),
  );
  await removeEach(parts, scans, signal);
}

/** Removes the records that one scan finds, with their derived entries, and returns their number. */
export function removeRecords(
  parts: RemovalParts,
  request: GroupRequest,
  signal: AbortSignal,
): Promise<number> {
  const scans = request.runs.map((run): Scan<SeenEntry> => ({
    range: dataOfSlots(request.namespace, run),
    pageEntries: PAGE_RECORDS,
    scan: (range) => parts.store.scanSeen(range),
    remove: (entries) => removePage(parts, { isDiscard: false, ...request }, entries),
  }));
  return removeEach(parts, scans, signal);
}

/** Removes records ahead of the scan. The collector copies any that stay. Never rejects. */
export async function discardRecords(
  parts: RemovalParts,
  request: GroupRequest,
  keys: readonly Uint8Array[],
): Promise<void> {
  await removePage(parts, { isDiscard: true, ...request }, keys);
}

async function removePage(
  parts: RemovalParts,
  { group, namespace, isDiscard, refuses }: GroupRequest & { readonly isDiscard: boolean },
  records: readonly (SeenEntry | Uint8Array)[],
): Promise<readonly ApplyOutcome[]> {
  const deadlineMs = backgroundDeadline(parts);
  const outcomes = await parts.store.remove(records, { group, isDiscard, deadlineMs, refuses });
  const found = outcomes.filter((one) => one.kind === 'written' && one.isNew === true).length;
  if (found > 0) parts.onRemoved(found, namespace);
  return outcomes;
}

/**
 * Removes tombstone index entries orphaned by data loss. All other entries were removed with their
 * records.
 */
export async function removeOrphanedEntries(
  parts: RemovalParts,
  request: RemovalRequest,
  signal: AbortSignal,
): Promise<void> {
  const scans = TOMBSTONE_KINDS.flatMap((kind) =>
    request.runs.map((run) => tombstoneEntriesOf(parts, request, { kind, ...run })),
  );
  await removeEach(parts, scans, signal);
}

function tombstoneEntriesOf(
  parts: RemovalParts,
  { namespace, refuses }: RemovalRequest,
  { kind, ...run }: SlotRun & { readonly kind: TombstoneKind },
): Scan {
  const { store } = parts;
  const { gte, lt } = dataOfSlots(namespace, run);
  return keyByKey(store, { gte: tombstoneKey(gte, kind), lt: tombstoneKey(lt, kind) }, (key) => {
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
): Scan {
  return {
    range,
    pageEntries: PAGE_ENTRIES,
    scan: (page) => store.scanHeads(page),
    remove: (entries) => Promise.all(entries.map(({ key }) => remove(key))),
  };
}

async function removeEach<E extends HeadEntry>(
  parts: RemovalParts,
  scans: readonly Scan<E>[],
  signal: AbortSignal,
): Promise<number> {
  const sorted = scans.toSorted((a, b) => compareBytes(a.range.gte, b.range.gte));
  const end = sorted.reduce<Uint8Array>(
    (max, { range }) => (compareBytes(range.lt, max) > 0 ? range.lt : max),
    new Uint8Array(0),
  );
  let removed = 0;
  /** The key that the last seek found. One seek passes all the empty ranges before it. */
  let next: Uint8Array | undefined;
  for (const scan of sorted) {
    endWhenCutOff(signal);
    const { gte, lt } = scan.range;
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
    removed += await removeAll(parts, { ...scan, range }, signal);
  }
  return removed;
}

async function removeAll<E extends HeadEntry>(
  { pace }: RemovalParts,
  { range, pageEntries, scan, remove }: Scan<E>,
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
