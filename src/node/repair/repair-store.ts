import type {
  ApplyOutcome,
  BackgroundStore,
  CorruptRecords,
  DroppedFrames,
  KeyCounts,
  Mutation,
  PurgeWatermarks,
} from '../../store/api/access.js';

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
