import type { BackupResult, BackupCall } from './backup/backup-views.js';
import type { RestoreCalls } from './backup/restore-calls.js';
import type { HotQuery, HotView } from './hot/hot-views.js';
import type { LatencyQuery, LatencyView } from './latency/latency-views.js';
import type { TopologyChangeRequest, TopologyView } from './rebalance/topology-views.js';
import type { RepairResult, RepairCall } from './repair/repair-views.js';
import type {
  AuditChange,
  AuditPage,
  AuditQuery,
  AuditSettingView,
} from './security/audit-views.js';
import type { Requester } from './security/requester.js';
import type { SecurityCalls } from './security/security-views.js';
import type { UserCalls } from './security/user-views.js';
import type { DescribeQuery, DescribeView } from './views/describe-views.js';
import type { EventsQuery, EventView, WatchQuery, WatchTick } from './views/event-views.js';
import type { GossipView } from './views/gossip-views.js';
import type { HintsAction, HintsDone } from './views/hint-views.js';
import type { NamespaceChange, NamespaceChanged, NamespacesView } from './views/namespace-views.js';
import type { DiagnosticsView, DrainView, NodeDetailView } from './views/node-views.js';
import type { OwnersQuery, OwnersView, RingView } from './views/ring-views.js';
import type { RouterReport, RouterReported } from './views/router-views.js';
import type { SlowQuery, SlowView } from './views/slow-views.js';
import type { SettingsCall, SettingsView } from './views/setting-views.js';
import type { StatusQuery, StatusView } from './views/status-views.js';
import type {
  StorageJobRequest,
  StorageJobView,
  StorageView,
  TombstonesView,
} from './views/storage-views.js';

/**
 * The admin API, which any node serves for the whole cluster. Each method has a row in
 * `rpc/admin-methods.ts`, and reaches the node in `node/node-admin-calls.ts`.
 */
export interface AdminCalls {
  /** Absent if the calls are forwarded, or if the transport has no logins. */
  readonly users?: UserCalls;
  /** Absent if the transport cannot restore backups. These calls cannot be forwarded. */
  readonly restore?: RestoreCalls;
  describe(timeoutMs: number, query?: DescribeQuery): Promise<DescribeView>;
  status(timeoutMs: number, query?: StatusQuery): Promise<StatusView>;
  ring(options: { readonly all: boolean }, timeoutMs: number): Promise<RingView>;
  /** Plans, starts, shows or cancels repairs driven by the receiving node. */
  repair(call: RepairCall, timeoutMs: number): Promise<RepairResult>;
  owners(key: Uint8Array, options: OwnersQuery, timeoutMs: number): Promise<OwnersView>;
  gossip(timeoutMs: number): Promise<GossipView>;
  node(name: string, timeoutMs: number): Promise<NodeDetailView>;
  events(options: EventsQuery, timeoutMs: number): Promise<readonly EventView[]>;
  /**
   * Acts on the hints stored by the receiving node. An empty target selects all nodes that missed
   * writes.
   */
  hints(action: HintsAction, target: string, timeoutMs: number): Promise<HintsDone>;
  /** Describes the receiving node's store. */
  storage(timeoutMs: number): Promise<StorageView>;
  /** Describes the tombstones that the receiving node still stores. */
  tombstones(timeoutMs: number): Promise<TombstonesView>;
  /** Returns the receiving node's settings and metrics. */
  diagnostics(timeoutMs: number): Promise<DiagnosticsView>;
  /** Returns the receiving node's slowest requests, without the keys that the caller may not read. */
  slow(query: SlowQuery, timeoutMs: number): Promise<SlowView>;
  /** Returns a gzipped CPU profile of the receiving node. */
  profile(durationMs: number, timeoutMs: number): Promise<Uint8Array>;
  /** Controls a job on the receiving node's store. */
  storageJob(request: StorageJobRequest, timeoutMs: number): Promise<StorageJobView>;
  namespaces(timeoutMs: number): Promise<NamespacesView>;
  changeNamespace(change: NamespaceChange, timeoutMs: number): Promise<NamespaceChanged>;
  /** Shows or changes the cluster's settings. */
  settings(call: SettingsCall, timeoutMs: number): Promise<SettingsView>;
  topology(timeoutMs: number): Promise<TopologyView>;
  /** Resolves once the change is decided. A plan that it starts keeps running. */
  changeTopology(request: TopologyChangeRequest, timeoutMs: number): Promise<TopologyView>;
  /** Makes the receiving node redirect clients, or accept them again. */
  drain(drained: boolean, timeoutMs: number): Promise<DrainView>;
  /** Ends an open snapshot on all nodes. */
  endSnapshot(
    query: { readonly id: string },
    timeoutMs: number,
  ): Promise<{ readonly isFound: boolean }>;
  /** Starts, shows or cancels a backup that the receiving node drives, or sets the schedule. */
  backup(call: BackupCall, timeoutMs: number): Promise<BackupResult>;
  /** Reads one page of the receiving node's audit log. */
  audit(query: AuditQuery, timeoutMs: number): Promise<AuditPage>;
  /** Sets which data operations the cluster audits, and returns the setting. */
  changeAudit(change: AuditChange, timeoutMs: number): Promise<AuditSettingView>;
  /** Returns the busiest keys. Over gRPC, those that the caller may not read are hidden. */
  hot(query: HotQuery, timeoutMs: number): Promise<HotView>;
  /** Says why the cluster is slow. */
  latency(query: LatencyQuery, timeoutMs: number): Promise<LatencyView>;
  /** Adds a router to the status for a minute, and tells it the epoch. */
  reportRouter(report: RouterReport, timeoutMs: number): Promise<RouterReported>;
  /** Only on a direct gRPC connection. */
  readonly security?: SecurityCalls;
  /** Yields ticks until `signal` aborts. Throws if the stream breaks. */
  watch(options: { readonly intervalMs: number }, signal: AbortSignal): AsyncIterable<WatchTick>;
}

/** The admin calls as a node serves them: a change of the metadata carries its requester. */
export interface ServedAdminCalls extends Omit<AdminCalls, 'users' | 'security'> {
  readonly restore: RestoreCalls;
  /** With `complete`, it lists every observer's view by name. */
  gossip(timeoutMs: number, complete?: boolean): Promise<GossipView>;
  changeNamespace(
    change: NamespaceChange,
    timeoutMs: number,
    by?: Requester,
  ): Promise<NamespaceChanged>;
  changeTopology(
    request: TopologyChangeRequest,
    timeoutMs: number,
    by?: Requester,
  ): Promise<TopologyView>;
  settings(call: SettingsCall, timeoutMs: number, by?: Requester): Promise<SettingsView>;
  diagnostics(timeoutMs: number, isLoggedIn?: boolean): Promise<DiagnosticsView>;
  backup(call: BackupCall, timeoutMs: number, by?: Requester): Promise<BackupResult>;
  changeAudit(change: AuditChange, timeoutMs: number, by?: Requester): Promise<AuditSettingView>;
  /**
   * Returns a snapshot with the events after `afterEvent`, or with no past events if it is
   * undefined. `lastEvent` is the sequence number to continue from.
   */
  tick(
    afterEvent: number | undefined,
    timeoutMs: number,
    complete?: boolean,
  ): Promise<{ readonly tick: WatchTick; readonly lastEvent: number }>;
  watch(query: WatchQuery, signal: AbortSignal): AsyncIterable<WatchTick>;
}
