import type { BackgroundStore } from '../../store/background-store.js';
import type { CorruptRecords } from '../../store/corrupt-records.js';
import type { KeyCounts } from '../../store/key-counts.js';
import type { DroppedFrames } from '../../store/loss/dropped-frames.js';
import type { ApplyOutcome, Mutation } from '../../store/mutation.js';
import type { PurgeWatermarks } from '../../store/purge-watermarks.js';

/** The store operations that repair needs. */
export interface RepairStore extends BackgroundStore {
  readonly counts: Pick<KeyCounts, 'of'>;
  readonly watermarks: PurgeWatermarks;
  readonly corruptRecords: Pick<CorruptRecords, 'isSuspect'>;
  readonly droppedFrames: DroppedFrames;
  /** When a data loss was accepted, in Unix ms, if recovery was incomplete at startup. */
  lossMs(): number | undefined;
  /** Bytes waiting to be written. */
  queueBytes(): number;
  apply(mutation: Mutation, done: (outcome: ApplyOutcome) => void): void;
}
