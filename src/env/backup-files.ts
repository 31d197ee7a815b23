import type { BackupSpec } from '../core/backup/backup-spec.js';
import type { PartProgress } from '../core/backup/backup-views.js';
import type { BackupSegment, Manifest, ManifestHead } from '../core/backup/manifest.js';
import type { ClusterMetadata } from '../core/metadata/cluster-metadata.js';

/** One node's place in a backup directory. */
export interface BackupPlace extends Pick<BackupSpec, 'dir' | 's3Endpoint' | 'keyId'> {
  readonly nodeId: string;
  readonly name: string;
}

/** How to put segments into a directory. */
export interface Transfer {
  /** Whether a hard link will do instead of a copy. */
  readonly mayLink: boolean;
  readonly signal: AbortSignal;
  /** Runs one read or write and then waits for its turn. `usesDisk` marks a write to the data disk. */
  readonly paced: (
    sizeBytes: number,
    step: () => Promise<void>,
    usesDisk?: boolean,
  ) => Promise<void>;
  /** Sizes the steps, as a `Pacer` does. */
  readonly pacer?: { step(size: number, steps?: number): number; turnsIn(steps?: number): number };
  /** Also shows that the transfer is alive, so `bytes` may be 0. */
  readonly count: (how: keyof PartProgress, bytes: number) => void;
  /** Reports a segment that is damaged in the log itself. */
  readonly onLogDamage?: (segment: number) => void;
}

/** Which scheduled backups stay: those named, and the newest `keep` in the directory. */
export interface Retention {
  readonly keep: number;
  readonly kept: readonly string[];
  /** So do the backups after this time, and each node's last one before it. */
  readonly sinceMs?: number | undefined;
}

/** What a retention applies to in one directory. */
export interface RetentionScope {
  /** Those of the schedule; empty for all. A backup with any other namespace does not expire. */
  readonly namespaces: readonly string[];
  /** Nodes that have left the cluster, and so no longer prune their own folders. */
  readonly departed: readonly Omit<BackupPlace, 'dir'>[];
  /** Another node has found that backups before this time have expired. */
  readonly keptFromMs: number;
  /** Whether this cluster has made a scheduled backup. The others neither count nor expire. */
  readonly isOwn?: ((backup: Pick<ManifestHead, 'id' | 'upToMs'>) => boolean) | undefined;
  /** Tells which restores into the node's own cluster are unfinished. */
  readonly metadata?:
    | Pick<ClusterMetadata, 'clusterId' | 'clusterName' | 'epoch' | 'namespaces'>
    | undefined;
}

export interface Pruned {
  readonly ids: readonly string[];
  /** The time of the oldest of the newest `keep` backups, or 0 if there are fewer. */
  readonly keptFromMs: number;
}

/** A node's access to backup directories. Failures are `KvError`s that name the path. */
export interface BackupFiles {
  /** Whether unencrypted backups hold the users too. */
  readonly backsUpUsers?: boolean | undefined;
  /** Returns a new backup id that starts with this time. */
  newId(wallMs: number): string;
  /** Checks a new backup against this node's settings, and adds the key that they name. */
  resolve(spec: BackupSpec): Promise<BackupSpec>;
  /** Creates the node's folder, and checks that it is writable and that its mount is there. */
  prepare(place: BackupPlace, transfer: Pick<Transfer, 'mayLink'>): Promise<void>;
  /** Durably stores the manifest as an unfinished backup, which replaces earlier unfinished ones. */
  store(place: BackupPlace, manifest: Manifest, transfer: Transfer): Promise<void>;
  /** Reads a stored manifest back. */
  load(place: BackupPlace, id: string): Promise<Manifest>;
  /** Durably links segments where that is allowed. Returns those that the folder still lacks. */
  link(
    place: BackupPlace,
    segments: readonly BackupSegment[],
    transfer: Transfer,
  ): Promise<readonly BackupSegment[]>;
  /** Durably copies a segment. It continues an interrupted copy. */
  copy(place: BackupPlace, segment: BackupSegment, transfer: Transfer): Promise<void>;
  /** Marks a stored backup as finished, with this summary. Idempotent. */
  commit(place: BackupPlace, manifest: Manifest): Promise<void>;
  /** Gives up a backup. If it has copied segments, it stays as unfinished for the next one to reuse. */
  discard(place: BackupPlace, id: string, transfer: Pick<Transfer, 'mayLink'>): Promise<void>;
  /** Removes the scheduled backups that the retention does not keep. */
  prune(place: BackupPlace, retention: Retention, scope: RetentionScope): Promise<Pruned>;
}
