import type { KvError } from '../../core/errors.js';
import type { NodeAddresses, NodeDescriptor } from '../../core/metadata/cluster-metadata.js';
import type { ClientReport, RedisReport } from '../../core/views/node-views.js';
import type { BackupFiles } from '../../env/backup-files.js';
import type { MeasurePinnedFiles } from '../../env/pinned-files.js';
import type { OrderedReadLimits } from '../../env/ordered-read.js';
import type { StorageOptions } from '../../env/storage.js';
import type { MeasuredEnv } from '../../measures/thread-sampler.js';
import type { HandleAdminCall } from '../services.js';
import type { NodeIntent } from './open-directory.js';

/** The configuration and environment of a node. */
export interface NodeOptions {
  readonly env: MeasuredEnv;
  /** Without it, the node makes no backups. */
  readonly backupFiles?: BackupFiles | undefined;
  readonly measurePinned?: MeasurePinnedFiles | undefined;
  /** Defaults to the name stored in the data directory. Required for a new directory. */
  readonly name: string | undefined;
  readonly location: Pick<NodeDescriptor, 'host' | 'rack' | 'dc'>;
  /** The advertised addresses of the node's listeners. */
  readonly addresses: NodeAddresses;
  readonly vnodes: number;
  readonly intent: NodeIntent;
  /** The members that a cluster without data needs before it accepts writes. */
  readonly initialNodes?: number | undefined;
  /** Receives the reason while the node waits to be admitted. */
  readonly onWaiting?: ((why: KvError) => void) | undefined;
  /** Opens a store that has lost data instead of refusing to start. */
  readonly acceptLoss?: boolean | undefined;
  /** Continues from an old disk image, as a node that has lost data and votes. */
  readonly acceptRollback?: boolean | undefined;
  /** What the operator vouches for, so that the node need not wait for other machines. */
  readonly trust?: readonly ('clock' | 'copy' | 'init')[] | undefined;
  /** Before it creates a cluster, the node listens for an existing one that knows its address. */
  readonly listensFirst?: boolean | undefined;
  /** Returns a value that differs in a copy of the open data directory, if the system has one. */
  readonly directoryBirth?: (() => Promise<string | undefined>) | undefined;
  readonly storage?: StorageOptions | undefined;
  /** The period in which every range is repaired once. */
  readonly repairCycleMs?: number | undefined;
  /** When and how the node reads its log in order for a plan. */
  readonly logOrder?: OrderedReadLimits | undefined;
  /** The period in which every record is checked once for corruption. */
  readonly scrubCycleMs?: number | undefined;
  /** The time between gossip rounds. Failure detection scales with it. */
  readonly gossipIntervalMs?: number | undefined;
  /** Writes are rejected when free disk space falls below this many bytes. */
  readonly diskReserveBytes?: number | undefined;
  /** Space for hints. Defaults to the cluster's settings. */
  readonly hintBytes?: number | undefined;
  readonly isHintSpaceSet?: boolean | undefined;
  /** Size of the record cache. 0 or undefined disables it. */
  readonly cacheBytes?: number | undefined;
  /** Size of the cache for hash tree pages. */
  readonly treeCacheBytes?: number | undefined;
  /** Counts the keys of each namespace, which takes one slow walk of the index after the start. */
  readonly countsKeys?: boolean | undefined;
  /** Describes the open client sessions. */
  readonly clientReport?: (() => ClientReport) | undefined;
  /** Describes the listener for Redis clients, if there is one. */
  readonly redis?: (() => RedisReport | undefined) | undefined;
  /** Handles admin calls forwarded by other nodes. If absent, such calls are refused. */
  readonly handleAdmin?: HandleAdminCall | undefined;
}
