import type { RecoveryReport } from '../../core/repair/repair-views.js';
import type { LogFigures } from '../../core/views/log-views.js';
import type { ShardView, StorageView } from '../../core/views/storage-views.js';
import type { StorageFigures } from '../../env/storage.js';
import type { DiskReserve, HashTree, Store } from '../../store/api/access.js';
import { SHARD_FOLDER } from '../../store/api/format.js';
import type { PinnedSpaceWatch, Scrubber, StorageJobs } from '../../store/api/open.js';
import { tombstoneUsage } from '../reports/usage-view.js';
import type { CleanupJobs } from './cleanup-jobs.js';
import type { OwnedData } from './owned-data.js';

export interface StorageViewParts {
  readonly node: string;
  readonly store: Store;
  readonly hashTree: HashTree;
  readonly reserve: DiskReserve;
  readonly pinned: Pick<PinnedSpaceWatch, 'all'>;
  readonly scrubber: Scrubber;
  readonly jobs: StorageJobs;
  readonly cleanups: Pick<CleanupJobs, 'view'>;
  readonly owned: Pick<OwnedData, 'loadBytes'>;
  /** Progress of this node's recovery from data loss. */
  readonly recoveryReport: () => RecoveryReport | undefined;
}

/**
 * Bytes that must be written before write amplification is meaningful. LevelDB reports only whole
 * MiB.
 */
const MIN_WRITTEN_BYTES = 64 * 1024 * 1024;

/** Returns the state and statistics of the local store. @throws KvError KV_STORE_FAILED */
export async function storageView(parts: StorageViewParts): Promise<StorageView> {
  const { node, reserve, jobs, recoveryReport } = parts;
  return {
    node,
    shards: [await shardView(parts)],
    diskFreeBytes: reserve.freeBytes(),
    diskReserveBytes: reserve.reserveBytes,
    pinned: parts.pinned.all(),
    writesRefused: reserve.fullness()?.message ?? '',
    jobs: jobs.list(),
    cleanups: parts.cleanups.view(),
    recovery: recoveryReport(),
  };
}

async function shardView({
  store,
  hashTree,
  scrubber,
  owned,
}: StorageViewParts): Promise<ShardView> {
  const { engine } = store;
  const figures = await engine.figures();
  const log = engine.logFigures();
  const writtenBytes = store.writtenBytes();
  const live = store.counts.total();
  const dead = store.tombstones.total();
  return {
    name: SHARD_FOLDER,
    ...figures,
    log,
    loadBytes: owned.loadBytes(),
    compressionRatio: store.compressionRatio(),
    writtenBytes,
    writeAmplification: amplification({ ...figures, log }, writtenBytes),
    tombstoneShare: live && dead && dead.keys / Math.max(1, live.keys + dead.keys),
    tombstones: dead && tombstoneUsage(dead),
    sequence: store.sequence(),
    gridComplete: hashTree.isComplete(),
    scrub: scrubber.view(),
    rotten: store.corruptRecords.report(),
  };
}

/**
 * Computes write amplification. Data is written to the record log once, and again when its segment
 * is reclaimed. Index entries are written to LevelDB's write-ahead log, and to a table in every
 * compaction that includes them.
 */
export function amplification(
  { levels, log }: Pick<StorageFigures, 'levels'> & { readonly log: LogFigures },
  writtenBytes: number,
): number | undefined {
  if (writtenBytes < MIN_WRITTEN_BYTES) return undefined;
  const logs = log.writtenBytes + log.indexedBytes;
  const tables = levels.reduce((sum, level) => sum + level.writtenBytes, 0);
  return (logs + tables) / writtenBytes;
}
