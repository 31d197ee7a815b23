import type { NodeId } from '../../../core/metadata/cluster-metadata.js';
import type { SlotRun } from '../../../core/repair/slot-map.js';

/** The work that a serial namespace adds to a repair, for state outside the hash tree. */
export interface StateHandover {
  /**
   * Finishes open proposals before records are compared. `lost` has the indexes of the partners
   * that are recovering from data loss. Returns false if a transaction could not be ended, so that
   * the repair must not raise the watermark.
   * @throws KvError
   */
  finishOpen(lost: readonly number[]): Promise<boolean>;
  /** Copies heads and receipts after the records. @throws KvError */
  copyState(): Promise<void>;
}

/** The repair that a handover belongs to. */
export interface HandoverScope {
  readonly epoch: number;
  readonly namespace: number;
  readonly runs: readonly SlotRun[];
  readonly partners: readonly NodeId[];
  /** Whether all owners take part. */
  readonly isWhole: boolean;
  /** Whether a plan relies on this repair to move the range. */
  readonly isTransfer: boolean;
  /** Whether the repair raises the purge watermark. */
  readonly isPurge: boolean;
  /** Throws if the repair is aborted, as `pause` and `pace` do. */
  readonly checkpoint: () => void;
  readonly pause: (delayMs: number) => Promise<void>;
  readonly pace: (bytes: number) => Promise<void>;
}
