import type { DescribeView } from './views/describe-views.js';
import type { EventView, WatchTick } from './views/event-views.js';
import type { GossipView } from './views/gossip-views.js';
import type { HintsAction, HintsDone } from './views/hint-views.js';
import type { NamespaceChange, NamespaceChanged, NamespacesView } from './views/namespace-views.js';
import type { DrainView, NodeDetailView } from './views/node-views.js';
import type { RepairAnswer, RepairCall } from './views/repair-views.js';
import type { OwnersQuery, OwnersView, RingView } from './views/ring-views.js';
import type { StatusView } from './views/status-views.js';
import type {
  StorageJobRequest,
  StorageJobView,
  StorageView,
  TombstonesView,
} from './views/storage-views.js';
import type { TopologyOrder, TopologyView } from './views/topology-views.js';

/** The administrative questions that any node answers for the whole cluster. */
export interface AdminCalls {
  describe(timeoutMs: number): Promise<DescribeView>;
  status(timeoutMs: number): Promise<StatusView>;
  ring(options: { readonly all: boolean }, timeoutMs: number): Promise<RingView>;
  /** Plans, begins, shows or ends repairs that the node that is asked drives. */
  repair(call: RepairCall, timeoutMs: number): Promise<RepairAnswer>;
  owners(key: Uint8Array, options: OwnersQuery, timeoutMs: number): Promise<OwnersView>;
  gossip(timeoutMs: number): Promise<GossipView>;
  node(name: string, timeoutMs: number): Promise<NodeDetailView>;
  events(options: { readonly limit: number }, timeoutMs: number): Promise<readonly EventView[]>;
  /** Does something with the hints of the node that is asked; an empty target is all nodes that missed writes. */
  hints(action: HintsAction, target: string, timeoutMs: number): Promise<HintsDone>;
  /** The store of the node that is asked. */
  storage(timeoutMs: number): Promise<StorageView>;
  /** The deletes that the node that is asked still keeps. */
  tombstones(timeoutMs: number): Promise<TombstonesView>;
  /** Work on the store of the node that is asked. */
  storageJob(request: StorageJobRequest, timeoutMs: number): Promise<StorageJobView>;
  namespaces(timeoutMs: number): Promise<NamespacesView>;
  changeNamespace(change: NamespaceChange, timeoutMs: number): Promise<NamespaceChanged>;
  topology(timeoutMs: number): Promise<TopologyView>;
  /** Resolves when it is decided; a plan that it begins goes on. */
  changeTopology(order: TopologyOrder, timeoutMs: number): Promise<TopologyView>;
  /** Sends the clients of the node that is asked elsewhere, or takes them again. */
  drain(drained: boolean, timeoutMs: number): Promise<DrainView>;
  /** Ticks until `signal` aborts (then it ends quietly) or the stream breaks (then it throws). */
  watch(options: { readonly intervalMs: number }, signal: AbortSignal): AsyncIterable<WatchTick>;
}
