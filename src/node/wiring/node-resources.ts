import type { KvError } from '../../core/errors.js';
import type { NodeAddresses } from '../../core/metadata/cluster-metadata.js';
import type { SecurityReport } from '../../core/security/security-views.js';
import type { ClientReport, RedisReport } from '../../core/views/node-views.js';
import type { BackupFiles } from '../../env/backup-files.js';
import type { NodeEnv } from '../../env/env.js';
import type { MeasurePinnedFiles } from '../../env/pinned-files.js';
import type { TaskGroup } from '../../env/task-group.js';
import type {
  DiskReserve,
  DurableHlc,
  ExpiryClock,
  HashTree,
  Store,
} from '../../store/api/access.js';
import type { ClockLead } from '../../store/api/open.js';
import type { EventLog } from '../readiness/event-log.js';
import type { NodeReadiness } from '../readiness/node-readiness.js';
import type { HandleAdminCall } from '../services.js';
import type { OpenedDirectory } from './open-directory.js';

/** The resources that are opened before the node services are created. */
export interface NodeResources {
  readonly env: NodeEnv;
  /** Without it, the node makes no backups. */
  readonly backupFiles?: BackupFiles | undefined;
  readonly measurePinned?: MeasurePinnedFiles | undefined;
  readonly directory: OpenedDirectory;
  readonly store: Store;
  readonly hashTree: HashTree;
  readonly hlc: DurableHlc;
  readonly expiry: ExpiryClock;
  readonly lead: ClockLead;
  readonly events: EventLog;
  readonly readiness: NodeReadiness;
  /** Returns an empty string until the node has joined its cluster. */
  readonly clusterId: () => string;
  readonly clientReport: () => ClientReport;
  readonly addresses: NodeAddresses;
  readonly startedRack: string;
  readonly hintBytes?: number | undefined;
  readonly redis?: (() => RedisReport | undefined) | undefined;
  readonly securityReport: () => SecurityReport | undefined;
  readonly handleAdmin: HandleAdminCall;
  readonly disk: DiskReserve;
  readonly tasks: TaskGroup;
  readonly repairCycleMs?: number | undefined;
  readonly scrubCycleMs?: number | undefined;
  readonly gossipIntervalMs?: number | undefined;
  /** Stops the node with a fatal error. */
  readonly end: (error: KvError) => void;
  /** Like `end`, for a peer's refusal of this node's identity, which later starts must obey. */
  readonly endRefused: (error: KvError) => void;
}
