import type { NamespaceRestore } from '../metadata/cluster-metadata.js';
import type { Requester } from '../security/requester.js';
import type { Stamp, Version } from '../version/version.js';
import type { WorkerProgress } from '../views/job-views.js';

/** The most records, and the most ids, in one `load`. */
export const LOAD_RECORDS_MAX = 1024;
/** The low bits of a restored version's writer, which number the siblings of a key. */
export const SIBLING_BITS = 16;

/** A step of a restore, for the event log and the audit log. */
export interface RestoreMark {
  /** `begin`, `resume` or `finish`. */
  readonly step: string;
  readonly backup: string;
  readonly namespaces: readonly string[];
}

/** A step of one worker, for the cluster's metadata. */
export interface RestoreChange extends Omit<NamespaceRestore, 'missing'> {
  /** `begin`, `finish`, `abandon`, or `check`, which only refuses what `begin` would refuse. */
  readonly step: string;
  readonly namespaceIds: readonly number[];
  readonly worker: number;
  /** An epoch that the node must know before it decides. */
  readonly epoch: number;
  /** A `check` that reports progress fails if the restore was cancelled. */
  readonly progress?: WorkerProgress | undefined;
}

/** The version that all workers must use, and those whose shares are not done. */
export interface RestoreChanged extends Pick<NamespaceRestore, 'version' | 'missing'> {
  readonly epoch: number;
}

export interface LoadedRecord {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly expiresAtMs?: number | undefined;
  /** The value's index among its siblings; 0 in the other modes. */
  readonly sibling: number;
}

export interface LoadBatch {
  readonly clusterId: string;
  readonly namespaceId: number;
  /**
   * The version of every record of a restore: the time at which it began. The original versions
   * could be below the target's purge watermarks, where a record counts as deleted.
   */
  readonly version: Version;
  readonly records: readonly LoadedRecord[];
  /** Each is an encoded `RestoredId`. */
  readonly ids?: readonly Uint8Array[] | undefined;
  /** The epoch at which the cluster recorded the restore, if it did. */
  readonly epoch?: number | undefined;
}

/** Asks for the ids of a serial namespace in some slots of the ring. */
export interface IdsQuery {
  readonly namespace: string;
  readonly fromSlot: number;
  /** Exclusive. */
  readonly toSlot: number;
  /** From the previous page; empty for the first. */
  readonly after: Uint8Array;
}

/** Some ids, and where the next page begins. The last page has reached `toSlot`. */
export interface IdsPage extends Pick<IdsQuery, 'fromSlot' | 'after'> {
  /** Each is an encoded `RestoredId`. */
  readonly ids: readonly Uint8Array[];
}

/** The calls that `kv restore` and `kv mirror` make. Any node serves them, and all are safe to repeat. */
export interface RestoreCalls {
  /** Returns a fresh timestamp from the node's clock. */
  mark(mark: RestoreMark, timeoutMs: number): Promise<Stamp>;
  change(change: RestoreChange, timeoutMs: number, by?: Requester): Promise<RestoreChanged>;
  load(batch: LoadBatch, timeoutMs: number): Promise<void>;
  listIds(query: IdsQuery, timeoutMs: number): Promise<IdsPage>;
}
