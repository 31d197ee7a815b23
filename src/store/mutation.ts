import type { KvError } from '../core/errors.js';
import type { RecordHead, StoredRecord } from '../core/version/record.js';
import type { Version } from '../core/version/version.js';
import type { BatchOperation, Enclosure, RecordRemoval, RemovalGroup } from '../env/storage.js';
import type { SpaceUse } from './disk-reserve.js';

/** A record to merge into the store. */
export interface Mutation {
  readonly namespace: number;
  readonly token: number;
  readonly key: Uint8Array;
  /** The encoded record. The store verifies it against its key before use. */
  readonly record: Uint8Array;
  /**
   * The record comes from a quorum of replicas. It may replace a corrupt record, and finding a
   * newer one counts as success.
   */
  readonly repair: boolean;
  /** Asks for `isNew` in the outcome. */
  readonly reportsNew?: true | undefined;
  /** A plan needs this old owner up to date before it can move the range. */
  readonly isMoving?: boolean | undefined;
  readonly priority: 'live' | 'background';
  /** Monotonic time after which the mutation is dropped instead of applied. */
  readonly deadlineMs?: number | undefined;
}

/** The outcome of a mutation. Every outcome except `overloaded` and `failed` is durable. */
export type ApplyOutcome =
  /** The store holds the record or, for a repair, a newer one. `isNew`: it had only older versions, or a removal found a record. */
  | { readonly kind: 'written'; readonly isNew?: true }
  /** The store holds a newer version. Nothing was applied. */
  | { readonly kind: 'superseded'; readonly version: Version }
  /** The stored record is unreadable and may be newer. Nothing was applied. */
  | { readonly kind: 'corrupt' }
  | { readonly kind: 'overloaded' }
  | { readonly kind: 'failed'; readonly error: KvError };

/** A conditional change made by local maintenance: a purge, a sweep or a heal. */
export interface Swap {
  readonly namespace: number;
  readonly token: number;
  readonly key: Uint8Array;
  /**
   * The record to replace, as it was read. `any` matches every record, even a corrupt one, and
   * `corrupt` matches only a corrupt one. A `StaleEntry` supplies its own condition.
   */
  readonly expected: CopyIdentity | 'any' | 'corrupt' | StaleEntry;
  /** The encoded replacement, or undefined to remove the record. */
  readonly by: Uint8Array | undefined;
  readonly deadlineMs?: number | undefined;
  readonly refuses?: Refusal | undefined;
}

/**
 * Returns an error if a change is no longer allowed. The writer calls it when it decides the
 * change, in order with all other changes.
 */
type Refusal = () => KvError | undefined;

/** Records that are removed with their whole range, whatever they hold. */
export interface BulkRemoval {
  /** The cleanup whose garbage they become. */
  readonly group: RemovalGroup;
  /** The collector has asked for it, so it does not wait for the collector. */
  readonly isDiscard: boolean;
  readonly deadlineMs: number;
  /** A `Refusal` for the records at a token. */
  readonly refuses: ((token: number) => KvError | undefined) | undefined;
}

/** A key's state when the writer decides an update. */
export interface HeldRecord {
  readonly dataKey: Uint8Array;
  readonly held: StoredRecord | 'corrupt' | undefined;
  /** The record was corrupt when this batch began. */
  readonly wasCorrupt: boolean;
  readonly watermarkMs: number;
}

/** A change that is computed from the whole stored record, in order with all other changes. */
export interface RecordUpdate {
  /** Returns the record to store, or the outcome if nothing changes. Called at most once. */
  decide(state: HeldRecord): StoredRecord | ApplyOutcome;
}

/** An update of one key. */
export interface Update extends RecordQuery {
  readonly update: RecordUpdate;
  readonly use: SpaceUse;
  /** Bytes charged to the queue and the batch. */
  readonly sizeBytes: number;
  /** Further bytes that the update reads and rewrites, charged only to the batch. */
  readonly heldBytes?: number | undefined;
  readonly priority: Mutation['priority'];
}

/** A verified record that Paxos has decided. It replaces an older or corrupt record. */
export interface DecidedRecord {
  readonly dataKey: Uint8Array;
  readonly record: StoredRecord;
  readonly within?: Enclosure | undefined;
}

/** A record that `checkCopy` has verified. */
export interface CheckedRecord {
  readonly dataKey: Uint8Array;
  readonly record: StoredRecord;
  /** The form in which it arrived, if that was compressed. */
  readonly compressed?: Uint8Array | undefined;
}

/** Changes to non-record keys. */
export interface SystemWrite {
  /** Merged in the same atomic batch, even if the disk is nearly full. */
  readonly records?: readonly DecidedRecord[] | undefined;
  readonly operations: readonly BatchOperation[];
  readonly priority: Mutation['priority'];
  /** In monotonic time. */
  readonly deadlineMs?: number | undefined;
  readonly refuses?: Refusal | undefined;
  /** A background write that waits for the collector's turn on a full disk, as the change of a record does. */
  readonly waitsForTurn?: boolean | undefined;
}

/**
 * An index entry to remove unless it belongs to the stored record. The writer checks this when it
 * decides the change, because an earlier check could race with a write. If the record is
 * unreadable, the entry stays, and the outcome is `corrupt` when `replace` is set.
 */
export interface StaleEntry {
  readonly entry: Uint8Array;
  readonly belongsTo: (held: RecordHead) => boolean;
  /**
   * Returns the replacement for the record that the entry belongs to, or undefined to remove it. If
   * omitted or `keep`, the record stays. Called at most once, when the change is decided.
   */
  readonly replace?: ((held: RecordHead) => StoredRecord | 'keep' | undefined) | undefined;
}

/** The fields that distinguish two records of the same key. */
type CopyIdentity = Pick<StoredRecord, 'version' | 'checksum'>;

/** The record to read, with a deadline in monotonic time. */
export interface RecordQuery {
  /** Reads from disk, so that corruption there is noticed. */
  readonly skipsCache?: boolean | undefined;
  readonly namespace: number;
  readonly token: number;
  readonly key: Uint8Array;
  readonly deadlineMs?: number | undefined;
}

/** The outcome of reading a key. */
export type ReadOutcome<R extends RecordHead = StoredRecord> =
  | { readonly kind: 'found'; readonly record: R }
  | { readonly kind: 'missing' }
  /** A record exists but is unreadable. It counts as neither present nor absent. */
  | { readonly kind: 'corrupt' }
  | { readonly kind: 'overloaded' }
  | { readonly kind: 'failed'; readonly error: KvError };

interface PendingChange {
  readonly deadlineMs: number | undefined;
  /** Bytes charged to the queue and the batch. */
  readonly sizeBytes: number;
  readonly done: (outcome: ApplyOutcome) => void;
}

/** A verified record to be merged. */
export interface PendingMerge extends PendingChange {
  readonly kind: 'merge';
  /** A new decision, which need not check the stored value for corruption. */
  readonly isDecision?: boolean | undefined;
  readonly dataKey: Uint8Array;
  readonly record: StoredRecord;
  readonly repair: boolean;
  readonly reportsNew?: true | undefined;
  readonly compressed?: Uint8Array | undefined;
  readonly within?: Enclosure | undefined;
  /** Whether the key is certainly absent from every batch so far, which saves reading it. */
  readonly isAbsent?: (() => boolean) | undefined;
}

/** A record to replace if it is still the expected one. */
export interface PendingSwap extends PendingChange {
  readonly kind: 'swap';
  readonly dataKey: Uint8Array;
  readonly expected: Swap['expected'];
  readonly by: StoredRecord | undefined;
  readonly removal?: RecordRemoval | undefined;
  readonly refuses: Refusal | undefined;
}

/** Changes to non-record keys, written unchanged in an upcoming batch. */
export interface PendingSystem extends PendingChange {
  readonly kind: 'system';
  readonly records?: SystemWrite['records'];
  readonly operations: readonly BatchOperation[];
  readonly refuses: Refusal | undefined;
}

/** An update waiting for the writer. */
export interface PendingUpdate extends PendingChange {
  readonly kind: 'update';
  readonly heldBytes: number;
  readonly dataKey: Uint8Array;
  readonly update: RecordUpdate;
}

/** A change queued for the writer. */
export type PendingMutation = PendingMerge | PendingSwap | PendingUpdate | PendingSystem;
