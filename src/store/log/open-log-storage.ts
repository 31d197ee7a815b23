import { KvError } from '../../core/errors.js';
import type { NodeEnv } from '../../env/env.js';
import type { KeyBounds, LogFolder, Storage, StorageOptions } from '../../env/storage.js';
import { StoreDamage } from '../../env/store-damage.js';
import { isEmpty } from '../is-empty.js';
import { sealU48, unsealU48 } from '../system-keys.js';
import { applyOperation } from './apply-operation.js';
import { CarriedKeys } from './carried-keys.js';
import { Compression } from './compression.js';
import { logBytesOf, type Frame } from './frame.js';
import { IndexBatch } from './index-batch.js';
import { decodeIndexEntry } from './index-entry.js';
import { KeyFiles } from './key-files.js';
import { LOG_LIMITS, type LogLimits } from './log-limits.js';
import { LogStorage } from './log-storage.js';
import { SegmentFiles, walkLog } from './log-walk.js';
import {
  APPLIED_KEY,
  CHECKPOINT_KEY,
  decodeCheckpoint,
  GAP_KEY,
  REBUILD_KEY,
  SAVED_KEY,
  STORE_KEYS,
  type Checkpoint,
} from './own-keys.js';
import { findNewest, rebuildIndex, rebuildRanges, type RebuiltIndex } from './rebuild-index.js';
import type { ProgressEnv } from './rebuild/progress.js';
import type { RebuildParts } from './rebuild/rebuild.js';
import { RECORD_RANGES } from './record-keys.js';
import { createSegment, RecordLog, type LogEnd, type RecordLogParts } from './record-log.js';
import type { SegmentReader } from './segment-reader.js';
import { SegmentTable } from './segment-table.js';
import { SEGMENT_HEADER } from './segment.js';
import { isWholeInLog } from './value-reader.js';

export interface OpenLogParts {
  readonly env: Pick<NodeEnv, 'disk' | 'random' | 'background'> &
    Pick<RecordLogParts, 'costlyChecks'> &
    ProgressEnv;
  /** The folders of the index and of the segments. */
  readonly folder: string;
  readonly logFolder: string;
  readonly options: StorageOptions;
  /** Whether the store must already have a log. False for a new or format 1 store. */
  readonly hasLog: boolean;
  readonly limits?: LogLimits | undefined;
  /** Whether to open the store even if it has lost data. */
  readonly acceptsLoss?: boolean | undefined;
  /** Why the index, or part of it, was deleted for a rebuild. */
  readonly rebuilt?: string | undefined;
  /** The keys that the index may have lost or reverted. They are rebuilt from the log. */
  readonly lost?: readonly KeyBounds[] | undefined;
}

interface OpenFolders {
  readonly index: Storage;
  readonly segments: SegmentFiles;
}

/**
 * Opens a log-backed storage, adding a log to a format 1 store. Call `start` to run its background
 * work.
 * @throws StoreDamage when data is damaged or missing; KvError KV_STORE_FAILED, KV_DATA_DIR_LOCKED
 */
export async function openLogStorage(parts: OpenLogParts): Promise<LogStorage> {
  const { disk } = parts.env;
  const index = await openIndex(parts);
  let files: LogFolder | undefined;
  try {
    files = await disk.openLog(parts.logFolder);
    const segments = new SegmentFiles(files, await files.list(), parts.acceptsLoss);
    return await openFolders(parts, { index, segments });
  } catch (error) {
    await files?.close();
    await index.close();
    throw error;
  }
}

/** The index is damaged, but may be rebuildable from the log. */
export class IndexDamage extends StoreDamage {}

async function openIndex({ env, folder, options }: OpenLogParts): Promise<Storage> {
  try {
    return await env.disk.openStorage(folder, options);
  } catch (error) {
    throw error instanceof StoreDamage
      ? new IndexDamage(error.message, error.cause, error.file)
      : error;
  }
}

/** Whether the index can be rebuilt from the log, according to the newest segment. */
export async function isRebuildable(
  disk: Pick<NodeEnv['disk'], 'openLog'>,
  logFolder: string,
): Promise<boolean> {
  const files = await disk.openLog(logFolder);
  try {
    await findNewest(new SegmentFiles(files, await files.list()));
    return true;
  } catch (error) {
    if (error instanceof StoreDamage) return false;
    throw error;
  } finally {
    await files.close();
  }
}

async function openFolders(parts: OpenLogParts, folders: OpenFolders): Promise<LogStorage> {
  const { index, segments } = folders;
  if (!parts.hasLog) {
    await refuseUsedLog(segments, parts.logFolder);
    return await beginLog(parts, folders);
  }
  const [sealed, applied] = await index.getMany([CHECKPOINT_KEY, APPLIED_KEY]);
  const checkpoint = sealed && decodeCheckpoint(sealed);
  const knownNumber = applied === undefined ? 0 : unsealU48(APPLIED_KEY, applied);
  if (checkpoint !== undefined && knownNumber !== undefined)
    return await recover(parts, folders, { checkpoint, knownNumber });
  if ((sealed !== undefined || parts.lost !== undefined) && parts.acceptsLoss !== true)
    throw new IndexDamage('The log position stored in the index is damaged');
  if (await hasFrames(segments)) return await rebuild(parts, folders);
  if (parts.acceptsLoss !== true && !(await isEmpty(index, STORE_KEYS)))
    throw new StoreDamage('The log is missing');
  return await beginLog(parts, folders);
}

/** An interrupted upgrade leaves one frame at most. A longer log holds records that the index does not have. */
async function refuseUsedLog(segments: SegmentFiles, folder: string): Promise<void> {
  for (const [number, bytes] of segments.lengths) {
    const reader = await segments.open(number);
    const isUsed =
      number === 1
        ? (await reader?.findFrame(SEGMENT_HEADER + 1)) !== undefined
        : bytes > SEGMENT_HEADER;
    if (isUsed)
      throw new KvError(
        'KV_DATA_DIR_UNUSABLE',
        `${folder}/ holds records, but the file FORMAT does not say "kv-data 2": write that line into it. An upgrade cannot be undone`,
      );
  }
}

async function hasFrames(segments: SegmentFiles): Promise<boolean> {
  for (const number of [...segments.lengths.keys()].sort((a, b) => b - a))
    if ((await (await segments.open(number))?.findFrame(SEGMENT_HEADER)) !== undefined) return true;
  return false;
}

/** Creates the first segment for a store that has no log. */
async function beginLog(parts: OpenLogParts, folders: OpenFolders): Promise<LogStorage> {
  const { index, segments } = folders;
  await segments.keepHolds(0);
  for (const number of [...segments.lengths.keys()]) await segments.remove(number);
  const isWhole = await isEmpty(index, STORE_KEYS);
  const id = await createSegment({ files: segments.files, random: parts.env.random }, 1);
  const table = new SegmentTable();
  table.add(id, SEGMENT_HEADER);
  const end = { segment: id.number, position: SEGMENT_HEADER, number: 0 };
  const storage = await storageOf(parts, folders, { table, end });
  await storage.begin(isWhole);
  return storage;
}

async function rebuild(parts: OpenLogParts, folders: OpenFolders): Promise<LogStorage> {
  const { acceptsLoss } = parts;
  const rebuilt = await rebuildIndex(rebuildParts(parts, folders));
  await settleFiles(folders.segments, rebuilt.table, acceptsLoss);
  if (acceptsLoss === true) return await goOnWithoutLost(parts, folders, rebuilt);
  return await finishRebuild(parts, folders, rebuilt);
}

function rebuildParts(parts: OpenLogParts, folders: OpenFolders): RebuildParts {
  const { env, acceptsLoss, options } = parts;
  // The cache is nearly empty until the store serves.
  return { ...folders, env, acceptsLoss, memoryBytes: options.cacheBytes };
}

async function finishRebuild(
  parts: OpenLogParts,
  folders: OpenFolders,
  rebuilt: RebuiltIndex,
): Promise<LogStorage> {
  const why = parts.rebuilt ?? 'The index was missing or incomplete';
  const storage = await storageOf(parts, folders, { ...rebuilt, why });
  await storage.checkpoint();
  await folders.index.write([{ type: 'del', key: REBUILD_KEY }], { sync: true });
  return storage;
}

async function recover(
  parts: OpenLogParts,
  folders: OpenFolders,
  { checkpoint, knownNumber }: { readonly checkpoint: Checkpoint; readonly knownNumber: number },
): Promise<LogStorage> {
  const { index, segments } = folders;
  const table = SegmentTable.decode(checkpoint.table);
  const replay = new Replay(index, table);
  const end = await walkLog(segments, checkpoint, {
    env: parts.env,
    knownNumber: Math.max(knownNumber, checkpoint.number),
    entered: (id) => table.add(id, SEGMENT_HEADER),
    acceptsLoss: parts.acceptsLoss,
    apply: (frame, reader) => replay.apply(frame, reader),
  });
  await replay.finish(end.number);
  await settleFiles(segments, table, parts.acceptsLoss);
  if (parts.acceptsLoss === true) return await goOnWithoutLost(parts, folders, { table, end });
  if (parts.lost !== undefined) {
    await rebuildRanges(rebuildParts(parts, folders), { table, end }, parts.lost);
    return await finishRebuild(parts, folders, { table, end });
  }
  const storage = await storageOf(parts, folders, { table, end });
  if (end.number > checkpoint.number) await storage.checkpoint();
  return storage;
}

/** Seals what is left of a damaged log and continues in a new segment. The collector then rewrites the older ones. */
async function goOnWithoutLost(
  parts: OpenLogParts,
  folders: OpenFolders,
  { table, end }: { readonly table: SegmentTable; readonly end: LogEnd },
): Promise<LogStorage> {
  const { index, segments } = folders;
  const highest = Math.max(await forgetLostValues(folders, table), table.all().at(-1)?.number ?? 0);
  const id = await createSegment({ files: segments.files, random: parts.env.random }, highest + 1);
  table.add(id, SEGMENT_HEADER);
  const gap = { type: 'put', key: GAP_KEY, value: sealU48(GAP_KEY, id.number) } as const;
  await index.write([gap, { type: 'del', key: REBUILD_KEY }], { sync: true });
  const begun = { segment: id.number, position: SEGMENT_HEADER, number: end.number };
  const storage = await storageOf(parts, folders, { table, end: begun });
  // The index still has the small values of lost segments: the migration appends them again.
  await storage.begin(false);
  return storage;
}

/**
 * Deletes the index entries of lost large values, which repair would mistake for intact records,
 * and recounts the live bytes. Returns the highest segment number that the index points to.
 */
async function forgetLostValues(
  { index, segments }: OpenFolders,
  table: SegmentTable,
): Promise<number> {
  const batch = new IndexBatch(index);
  let highest = 0;
  let savedBytes = 0;
  for (const { number } of table.all()) table.set(number, 'liveBytes', 0);
  for (const range of RECORD_RANGES)
    for await (const { key, value } of index.iterate(range)) {
      const place = decodeIndexEntry(key, value)?.place;
      if (place === undefined) continue;
      highest = Math.max(highest, place.segment);
      if (place.head === undefined || (await isWholeInLog(segments.files, key, place))) {
        table.count(place.segment, 'liveBytes', logBytesOf(key, place));
        savedBytes += place.savedBytes;
      } else batch.add({ type: 'del', key });
      if (batch.isFull) await batch.write();
    }
  if (savedBytes > 0 || (await index.get(SAVED_KEY)) !== undefined)
    batch.add({ type: 'put', key: SAVED_KEY, value: sealU48(SAVED_KEY, savedBytes) });
  await batch.write();
  return highest;
}

async function storageOf(
  { env, folder, options, limits = LOG_LIMITS }: OpenLogParts,
  { index, segments }: OpenFolders,
  opened: { readonly table: SegmentTable; readonly end: LogEnd; readonly why?: string | undefined },
): Promise<LogStorage> {
  const { table, end, why: rebuilt } = opened;
  const { files } = segments;
  await segments.keepKeyFiles(table.all().slice(0, -1));
  await segments.keepRuns(0);
  const history = await segments.persistedHistory(table);
  const carried = await CarriedKeys.read(index);
  const compression = new Compression({ env, carried, ...options });
  const keyFiles = new KeyFiles({ files, limits, compression, lengths: segments.keyFileLengths });
  const { random, costlyChecks } = env;
  const maxBytes = options.maxSegmentBytes;
  const log = new RecordLog({
    files,
    keyFiles,
    random,
    costlyChecks,
    table,
    end,
    limits,
    maxBytes,
  });
  return new LogStorage({
    env,
    folder,
    index,
    files,
    keyFiles,
    carried,
    table,
    log,
    limits,
    reserveBytes: options.reserveBytes ?? 0,
    compression,
    hold: segments.persistedHold(),
    history,
    rebuilt,
  });
}

/**
 * Checks that every needed segment exists at its full length, and deletes the others unless a backup wants them.
 * @throws StoreDamage
 */
async function settleFiles(
  segments: SegmentFiles,
  table: SegmentTable,
  acceptsLoss = false,
): Promise<void> {
  for (const { number, bytes } of table.all()) {
    const length = segments.lengths.get(number);
    if (acceptsLoss) {
      if (length === undefined || length <= SEGMENT_HEADER) table.drop(number);
      else table.set(number, 'bytes', length);
      continue;
    }
    if (length === undefined) throw new StoreDamage(`Segment ${number} of the log is missing`);
    if (length < bytes) throw new StoreDamage(`Segment ${number} of the log is too short`);
  }
  // After a loss, the held segments may be damaged too, and their numbers may be used again.
  await segments.keepHolds(acceptsLoss ? 0 : 1);
  await segments.removeDropped(table);
}

/**
 * Reapplies frames to the index and the segment counts, restoring updates that a crash may have
 * lost.
 */
class Replay {
  readonly #table: SegmentTable;
  readonly #batch: IndexBatch;

  constructor(index: Storage, table: SegmentTable) {
    this.#table = table;
    this.#batch = new IndexBatch(index);
  }

  async apply(frame: Frame, reader: SegmentReader): Promise<void> {
    const { segment, end } = frame;
    this.#table.set(segment, 'bytes', end);
    for (const entry of await reader.entriesOf(frame)) {
      const operation = applyOperation(this.#table, segment, entry);
      if (operation !== undefined) this.#batch.add(operation);
    }
    if (this.#batch.isFull) await this.#batch.write();
  }

  /** Writes the pending index changes and records `number` as the last applied frame. */
  async finish(number: number): Promise<void> {
    const value = sealU48(APPLIED_KEY, number);
    this.#batch.add({ type: 'put', key: APPLIED_KEY, value });
    await this.#batch.write();
  }
}
