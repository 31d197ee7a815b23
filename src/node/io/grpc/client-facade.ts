import type { AdminCalls } from '../../../core/admin-calls.js';
import type { BackupResult, BackupCall } from '../../../core/backup/backup-views.js';
import type { KvError } from '../../../core/errors.js';
import type { AdminCall } from '../../../core/messages.js';
import type { ClientRequest, ClientResult } from '../../../core/operations.js';
import type {
  TopologyChangeRequest,
  TopologyView,
} from '../../../core/rebalance/topology-views.js';
import type { ScanRequest, ScanResult } from '../../../core/scan/scan-messages.js';
import type { Caller } from '../../../core/security/caller.js';
import type { Requester } from '../../../core/security/requester.js';
import type { WatchQuery, WatchTick } from '../../../core/views/event-views.js';
import type { GossipView } from '../../../core/views/gossip-views.js';
import type { NamespaceChange, NamespaceChanged } from '../../../core/views/namespace-views.js';
import type { Forwarded } from '../../admin/admin-forwarder.js';
import type { AuditCalls } from '../../security/io/audit-calls.js';
import type { SecurityAdmin } from '../../security/security-admin.js';
import type { UserAdmin } from '../../security/user-admin.js';

/** The caller and its remaining timeout. */
export interface CallContext {
  readonly caller: Caller;
  readonly remainingMs: number;
}

/** The admin calls as a node serves them: a change of the metadata carries its requester. */
export interface ServedAdminCalls extends AdminCalls {
  /** With `complete`, it lists every observer's view by name, as earlier releases expect. */
  gossip(timeoutMs: number, complete?: boolean): Promise<GossipView>;
  watch(query: WatchQuery, signal: AbortSignal): AsyncIterable<WatchTick>;
  changeNamespace(
    change: NamespaceChange,
    timeoutMs: number,
    by?: Requester,
  ): Promise<NamespaceChanged>;
  changeTopology(
    order: TopologyChangeRequest,
    timeoutMs: number,
    by?: Requester,
  ): Promise<TopologyView>;
  backup?(call: BackupCall, timeoutMs: number, by?: Requester): Promise<BackupResult>;
}

/** The node's interface to its client port: the coordinator and the admin API. */
export interface ClientFacade {
  /** `done` is called exactly once, possibly before this returns. */
  execute(
    request: ClientRequest,
    context: CallContext,
    done: (result: ClientResult | KvError) => void,
  ): void;
  /** Returns one page of a scan. @throws KvError */
  readonly scan: (request: ScanRequest, remainingMs: number) => Promise<ScanResult>;
  /** This node's cluster id; empty until it belongs to a cluster. */
  readonly clusterId: () => string;
  /** The server side of the client library's admin calls. */
  readonly admin: ServedAdminCalls;
  /** @throws KvError until the node has started */
  readonly users?: () => UserAdmin;
  /**
   * Returns a snapshot with the events after `afterEvent`, or with no past events if it is
   * undefined.
   */
  readonly tick: (
    afterEvent: number | undefined,
    remainingMs: number,
    complete?: boolean,
  ) => Promise<TickAnswer>;
  /** Serves kv.v1.Security. @throws KvError while the node is starting */
  readonly security?: () => SecurityAdmin;
  readonly audit?: AuditCalls;
  /** Forwards a call to the node with this name or id. @throws KvError if the call was not sent */
  readonly forward: (node: string, call: AdminCall, remainingMs: number) => Promise<Forwarded>;
}

/** A snapshot and the sequence number of the latest event up to it. */
interface TickAnswer {
  readonly tick: WatchTick;
  readonly lastEvent: number;
}
