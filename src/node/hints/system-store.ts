import type { HeadEntry, KeyRange, StorageEntry } from '../../env/storage.js';
import type { ApplyOutcome, Raw, SystemWrite } from '../../store/api/access.js';

/** The store operations needed to persist hints and dirty slots alongside records. */
export interface SystemStore {
  /** Calls `done` exactly once. `written` means durable. */
  writeSystem(write: SystemWrite, done: (outcome: ApplyOutcome) => void): void;
  readSystem(keys: readonly Uint8Array[]): Promise<readonly Raw<Uint8Array>[]>;
  scan(range: KeyRange): AsyncIterable<StorageEntry>;
  scanHeads(range: KeyRange): AsyncIterable<HeadEntry>;
}
