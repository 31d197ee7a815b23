import type { Namespace } from '../metadata/cluster-metadata.js';

/** A value with its absolute expiry. */
export interface SnapshotValue {
  readonly value: Uint8Array;
  readonly expiresAtMs?: number | undefined;
}

/** A key that has a value in a backup. */
export interface SnapshotKey {
  /** The id that the namespace has in the backup. */
  readonly namespaceId: number;
  readonly token: number;
  readonly key: Uint8Array;
  /** The size of its record. */
  readonly sizeBytes: number;
  /** Reads its value, or its siblings, oldest first. @throws KvError */
  readonly values: () => Promise<readonly SnapshotValue[]>;
}

/** The part of a restore that one process does. */
export interface Share {
  /** From 1 to `workers`. */
  readonly worker: number;
  readonly workers: number;
  /** One of the worker's processes, from 0. Job 0 speaks for the worker. */
  readonly job: number;
  readonly jobs: number;
}

/** A range of tokens. It is the unit in which a restore merges, writes and keeps its progress. */
export interface Piece {
  readonly index: number;
  readonly fromToken: number;
  /** Exclusive. */
  readonly toToken: number;
  /** The keys in this worker's earlier pieces, and their size. */
  readonly keysBefore: number;
  readonly bytesBefore: number;
}

export interface KeyCounts {
  readonly keys: number;
  readonly sizeBytes: number;
  /** Keys that are left out because they have expired. */
  readonly expired: number;
  /** Keys that are left out because too many of their copies are corrupt. */
  readonly unreadable: number;
}

/** The content of one namespace in a backup, with the replicas merged. */
export interface NamespaceSnapshot {
  readonly namespace: Namespace;
  /** The counts of this worker's share, and of all shares. */
  readonly own: KeyCounts;
  readonly whole: KeyCounts;
  /** The first few unreadable keys of all shares. */
  readonly unreadableKeys: readonly Uint8Array[];
  /** Yields a piece's keys in scan order: by token, then by key. */
  readonly read: (piece: Piece) => AsyncIterable<SnapshotKey>;
  /** Yields a piece's unexpired ids of serial writes, each as an encoded `RestoredId`. */
  readonly ids: (piece: Piece) => AsyncIterable<Uint8Array>;
}

/** The content of a backup at one moment. */
export interface Snapshot {
  /** The files that hold this moment. The workers together have verified all of them. */
  readonly files: { readonly nodes: number; readonly segments: number; readonly bytes: number };
  readonly namespaces: readonly NamespaceSnapshot[];
  /** The flags of a partial restore that select no key, such as `--tag "ann"`. */
  readonly unmatched: readonly string[];
  /** The number of values that fail their checksum, for each node that has any. */
  readonly corrupt: readonly { readonly node: string; readonly values: number }[];
  /**
   * Runs one stage on each piece of this worker, and returns the results. A piece that already has
   * a result for the stage is not run again.
   */
  readonly eachPiece: <T>(
    stage: string,
    run: (piece: Piece) => Promise<T>,
  ) => Promise<readonly T[]>;
  /** Drops a piece's result for a stage, so that `eachPiece` runs it again. */
  readonly forget: (stage: string, piece: Piece) => Promise<void>;
  /** Set if values must be read in the order of the logs. `forget` then drops every piece's result. */
  readonly streamed?: StreamedKeys | undefined;
}

interface StreamedKeys {
  /** Yields keys of any namespace and token. All pieces together yield each key once. */
  readonly read: (piece: Piece) => AsyncIterable<SnapshotKey>;
  /** Waits until all workers have finished a stage. */
  readonly meet: (stage: string) => Promise<unknown>;
}

/**
 * The steps of a restore, in order. Progress counts nodes while `searching`, bytes while `reading`,
 * copies while `merging`, and keys in the other steps. While `writing`, `done / total` is the share
 * of the bytes.
 */
export type RestoreStep =
  | 'searching'
  | 'reading'
  | 'merging'
  | 'resuming'
  | 'writing'
  | 'verifying';

/** Reports progress. It may throw to stop the restore. */
export type OnProgress = (step: RestoreStep, done: number, total: number) => void;

/**
 * Pauses while the restore waits for other processes. `workers` is empty until it is time to tell
 * the user which ones. It may throw to stop the restore.
 */
export type Wait = (delayMs: number, workers: readonly number[]) => Promise<void>;

export interface SnapshotReadOptions {
  /** Values that have expired by this time are left out. */
  readonly nowMs: number;
  readonly onProgress: OnProgress;
  readonly wait: Wait;
}

/** The cluster that a backup is restored into. */
export interface HoldRequest {
  readonly cluster: string;
  readonly clusterId: string;
  readonly as: string | undefined;
  /** The epoch at which the cluster recorded the restore; 0 while it has not. */
  readonly epoch: number;
  readonly onFailure: (warning: string) => void;
}

/** A backup that was chosen for a restore. */
export interface RestoreSource {
  readonly id: string;
  readonly cluster: string;
  /** The moment that is restored. */
  readonly atMs: number;
  /** A name occurs twice if the namespace was recreated. `read` returns at most one of them. */
  readonly namespaces: readonly Namespace[];
  /** Names the choice of keys. Undefined for all. */
  readonly selection?: string | undefined;
  /**
   * The part of the restore that this process does. A small backup gets fewer jobs than requested.
   */
  readonly share: Share;
  readonly warnings: readonly string[];
  /** Whether a restore by node could bring back the same data. */
  readonly fitsByNode?: boolean;
  /**
   * Creates or finds the temporary files of the restore, and returns their folder.
   * @param target the options that choose where the keys go, in words
   * @throws KvError
   */
  readonly prepare: (target: readonly string[]) => Promise<string>;
  /** Keeps retention from deleting the backup for as long as the restore is unfinished. */
  readonly hold: (request: HoldRequest) => Promise<void>;
  /** Verifies and merges the backup, together with the other workers. @throws KvError */
  readonly read: (options: SnapshotReadOptions) => Promise<Snapshot>;
  /** Says that no worker needs the temporary files any more. */
  readonly complete: () => void;
}
