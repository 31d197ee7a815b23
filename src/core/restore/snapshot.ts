import type { Namespace } from '../metadata/cluster-metadata.js';

/** A value with its absolute expiry. */
export interface SnapshotValue {
  readonly value: Uint8Array;
  readonly expiresAtMs?: number | undefined;
}

/** A key that has a value in a backup. */
export interface SnapshotKey {
  readonly token: number;
  readonly key: Uint8Array;
  /** The size of its record. */
  readonly sizeBytes: number;
  /** Reads its value, or its siblings, oldest first. @throws KvError */
  readonly values: () => Promise<readonly SnapshotValue[]>;
}

/** The content of one namespace in a backup, with the replicas merged. */
export interface NamespaceSnapshot {
  readonly namespace: Namespace;
  readonly keys: number;
  readonly sizeBytes: number;
  /** Keys that are left out because they have expired. */
  readonly expired: number;
  /** Keys that are left out because too many of their copies are corrupt. */
  readonly unreadable: number;
  /** The first few of them. */
  readonly unreadableKeys: readonly Uint8Array[];
  /** Yields the keys in scan order: by token, then by key. */
  readonly read: () => AsyncIterable<SnapshotKey>;
}

/** The content of a backup at one moment. */
export interface Snapshot {
  readonly namespaces: readonly NamespaceSnapshot[];
  /** The number of values that fail their checksum, for each node that has any. */
  readonly corrupt: readonly { readonly node: string; readonly values: number }[];
}

/** The steps of a restore, in order. Reading counts bytes, merging copies, and the others keys. */
export type RestoreStep = 'reading' | 'merging' | 'resuming' | 'writing' | 'verifying';

/** Reports progress. It may throw to stop the restore. */
export type OnProgress = (step: RestoreStep, done: number, total: number) => void;

/** A backup that was chosen for a restore. */
export interface RestoreSource {
  readonly id: string;
  readonly cluster: string;
  /** The moment that is restored. */
  readonly atMs: number;
  /** A name occurs twice if the namespace was recreated. `read` returns at most one of them. */
  readonly namespaces: readonly Namespace[];
  /** The files that the manifests list for this moment. `read` verifies all of them. */
  readonly files: { readonly nodes: number; readonly segments: number; readonly bytes: number };
  readonly warnings: readonly string[];
  /** Verifies and merges the backup, leaving out what has expired by `nowMs`. @throws KvError */
  readonly read: (nowMs: number, onProgress: OnProgress) => Promise<Snapshot>;
}
