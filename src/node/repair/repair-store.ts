import type { BackgroundStore } from '../store/background-store.js';
import type { SlotState } from '../store/hash-tree/slot-check.js';
import type { ApplyOutcome, Mutation } from '../store/mutation.js';
import type { PurgeWatermarks } from '../store/purge-watermarks.js';

/** What repair asks of a store. */
export interface RepairStore extends BackgroundStore {
  readonly floors: PurgeWatermarks;
  /** Whether the index shows every record of a slot. @throws KvError when it does not */
  checkSlot(namespace: number, slot: number): Promise<SlotState>;
  /** Bytes that wait to be written. */
  queueBytes(): number;
  apply(mutation: Mutation, done: (outcome: ApplyOutcome) => void): void;
}
