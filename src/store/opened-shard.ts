import type { KvError } from '../core/errors.js';
import type { RecordStorage, StorageOptions } from '../env/storage.js';
import type { MeasuredEnv } from '../measures/thread-sampler.js';
import type { PacerEnv } from '../pacing/pacer.js';
import { LIVE_KEYS, TOMBSTONES } from './counted-records.js';
import type { SpaceUse } from './disk-reserve.js';
import { KeyCounts } from './key-counts.js';
import { DroppedFrames } from './loss/dropped-frames.js';
import type { ShardParts } from './loss/open-shard.js';
import { PurgeWatermarks } from './purge-watermarks.js';
import { RecordBytes } from './record-bytes.js';
import type { Derivation } from './record-change.js';
import type { RecoveredShard } from './shard-recovery.js';

export interface StoreParts {
  readonly env: PacerEnv &
    Pick<MeasuredEnv, 'random' | 'disk' | 'records' | 'meter' | 'metrics' | 'log' | 'buggify'>;
  readonly readiness: { fail(error: KvError): void };
  readonly acceptLoss?: ShardParts['acceptLoss'];
  readonly isRolledBack?: ShardParts['isRolledBack'];
  readonly isExpected?: ShardParts['isExpected'];
  readonly options?: StorageOptions | undefined;
  /** Size of the record cache. 0 or undefined disables it. */
  readonly cacheBytes?: number | undefined;
  /** Admits a record's bytes, or returns an error if the disk has no room for that use. */
  readonly refuses?: ((use: SpaceUse, bytes: number) => KvError | undefined) | undefined;
  /**
   * Opens the derived state that is written in the same batches as the records. `sequence` is the
   * shard's last batch.
   */
  readonly derivations?: (
    storage: RecordStorage,
    sequence: number,
  ) => Promise<readonly Derivation[]>;
}

/** The state that a store reads from its shard before it serves. */
export interface OpenedShard {
  readonly recovered: RecoveredShard;
  readonly derivations: readonly Derivation[];
  readonly watermarks: PurgeWatermarks;
  readonly size: RecordBytes;
  readonly counts: KeyCounts;
  readonly tombstones: KeyCounts<'expired' | 'bytes'>;
  readonly droppedFrames: DroppedFrames;
}

/** @throws KvError */
export async function readOpenedShard(
  parts: StoreParts,
  storage: RecordStorage,
  recovered: RecoveredShard,
): Promise<OpenedShard> {
  const { last } = recovered.markers;
  const size = await RecordBytes.open(storage, last);
  const counts = await KeyCounts.open(LIVE_KEYS, storage, last);
  const tombstones = await KeyCounts.open(TOMBSTONES, storage, last);
  const derivations = (await parts.derivations?.(storage, last)) ?? [];
  const watermarks = await PurgeWatermarks.read(storage, (namespace) => {
    parts.env.log.warn('the purge watermarks of a namespace are damaged; resetting them to 0', {
      namespace,
    });
  });
  const droppedFrames = await DroppedFrames.read(parts.env);
  return { recovered, derivations, watermarks, size, counts, tombstones, droppedFrames };
}
