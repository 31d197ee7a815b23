import type { BackgroundStore } from '../store/background-store.js';
import type { SlotState } from '../store/hash-tree/slot-check.js';
import type { ApplyOutcome, Mutation } from '../store/mutation.js';
import type { PurgeWatermarks } from '../store/purge-watermarks.js';

/** The store operations that repair needs. */
export interface RepairStore extends BackgroundStore {
  readonly watermarks: PurgeWatermarks;
  /** Checks that the index covers every record in a slot. @throws KvError if it does not */
  checkSlot(namespace: number, slot: number): Promise<SlotState>;
  /** Bytes waiting to be written. */
  queueBytes(): number;
  apply(mutation: Mutation, done: (outcome: ApplyOutcome) => void): void;
}
