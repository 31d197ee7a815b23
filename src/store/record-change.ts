import type { DecodedHead } from '../core/version/record-codec.js';
import type { StoredRecord } from '../core/version/record.js';
import type { BatchOperation, Enclosure, RecordRemoval } from '../env/storage.js';

/** A batch's net change to one record. */
export interface RecordChange {
  readonly dataKey: Uint8Array;
  /** The previous record. If it was unreadable, only its existence is known. */
  readonly before: DecodedHead | undefined;
  readonly after: StoredRecord | undefined;
  /** Only background work wrote it, so caching it would evict what clients use. */
  readonly isCold?: boolean | undefined;
  /** `after` as another store has compressed it. */
  readonly compressed?: Uint8Array | undefined;
  /** The open proposal in which `after` is already logged. */
  readonly within?: Enclosure | undefined;
  /** Set if the record goes with its whole range. */
  readonly removal?: RecordRemoval | undefined;
}

/**
 * State derived from the records. It is written in the same atomic batch, so the two never diverge.
 */
export interface Derivation {
  /**
   * Returns the derived operations that batch `sequence` must include. Called once for each batch
   * that changes records, in write order, before any query can see those changes.
   */
  derive(changes: readonly RecordChange[], sequence: number): readonly BatchOperation[];
  /**
   * Returns extra operations to piggyback on batch `sequence`, unrelated to its changes. Called
   * after `derive` for every batch that is written, even one without record changes. The previous
   * batch is durable by then.
   */
  extraOperations?(sequence: number): readonly BatchOperation[];
}
