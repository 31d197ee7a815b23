import type { Change, ChangesOptions } from '../client/feed.js';
import type { ScanEntry } from '../client/scan-entry.js';
import type { ScanOptions, ScanPage } from '../client/scan.js';
import type { HotQuery, HotView } from '../core/hot/hot-views.js';
import type { LatencyQuery, LatencyView } from '../core/latency/latency-views.js';
import type { Sibling } from '../core/operations.js';
import type { TopologyView } from '../core/rebalance/topology-views.js';
import type { EventView, WatchTick } from '../core/views/event-views.js';
import type { HintsAction, HintsDone } from '../core/views/hint-views.js';
import type { JobView, NodeJobs } from '../core/views/job-views.js';
import type { OwnersView } from '../core/views/ring-views.js';
import type { StorageJobKind, StorageView } from '../core/views/storage-views.js';

/** A node to query, taken from the latest cluster view. */
export interface SourceNode {
  readonly name: string;
  /** `host:port` of its client listener. */
  readonly address: string;
}

/** A command for a running plan. */
export interface PlanChange {
  readonly action: 'pause' | 'resume' | 'cancel';
  readonly plan: number;
}

export interface NodeJobId {
  readonly job: string;
  readonly kind: 'repair' | 'backup' | 'snapshot' | StorageJobKind;
}

/** Sample traffic that the user can turn on and off. Each method returns a line to show. */
export interface TrafficSwitch {
  readonly isOn: boolean;
  start(): Promise<string>;
  stop(): string;
}

/** A command of the CLI, to be run inside the dashboard. */
export interface CommandCall {
  readonly id: string;
  readonly args: readonly string[];
  readonly width: number;
  readonly signal: AbortSignal;
  readonly print: (text: string) => void;
  /** Rejects unless the user agrees to what was printed. */
  readonly confirm: () => Promise<void>;
}

export type ListedKey = Pick<ScanEntry, 'key' | 'sizeBytes' | 'version' | 'expiresAtMs'>;
export type KeyPage = Omit<ScanPage, 'entries'> & { readonly entries: readonly ListedKey[] };
export type ChangedKey = Pick<Change, 'key' | 'value' | 'version' | 'expiresAtMs'>;

export interface KeyChanges {
  readonly changes: readonly ChangedKey[];
  /** Undefined if there are more changes than one call reads. */
  readonly cursor: string | undefined;
}

export interface TickOptions {
  /** The node to watch, or undefined for the first reachable one. */
  readonly node: SourceNode | undefined;
  readonly intervalMs: number;
}

/**
 * The dashboard's data source. Each call goes to one node; the dashboard chooses the node and
 * handles failover.
 */
export interface TickSource {
  /**
   * Streams one node's ticks until `signal` aborts. Throws if the node is unreachable or the stream
   * breaks.
   */
  watch(options: TickOptions, signal: AbortSignal): AsyncIterable<WatchTick>;
  /** Returns a key's owners and the record that each one holds. */
  owners(key: Uint8Array, node: SourceNode | undefined, namespace?: string): Promise<OwnersView>;
  namespaces(node: SourceNode | undefined): Promise<readonly string[]>;
  /** Returns one page of keys, without their values. */
  scan(options: ScanOptions, node: SourceNode | undefined): Promise<KeyPage>;
  /** Returns the changes since a cursor, without waiting for any. */
  changes(options: ChangesOptions, node: SourceNode | undefined): Promise<KeyChanges>;
  /** Returns a key's value, its siblings, or nothing. */
  values(
    key: Uint8Array,
    node: SourceNode | undefined,
    namespace: string,
  ): Promise<readonly Sibling[]>;
  /** Rejects unless the user may change the cluster. */
  requireOperator(node: SourceNode | undefined): Promise<void>;
  /** Returns whether the command succeeded. */
  command(call: CommandCall, node: SourceNode | undefined): Promise<boolean>;
  /** Returns the busiest keys of the cluster. */
  hot(query: HotQuery, node: SourceNode | undefined): Promise<HotView>;
  latency(query: LatencyQuery, node: SourceNode | undefined): Promise<LatencyView>;
  /** Returns a node's report on its store. */
  storage(node: SourceNode): Promise<StorageView>;
  /** Applies an action to the hints that `node` stores for `target`. */
  hints(action: HintsAction, target: string, node: SourceNode): Promise<HintsDone>;
  /** Returns the running or staged topology change and each node's part in it. */
  topology(node: SourceNode | undefined): Promise<TopologyView>;
  /** Pauses, resumes or cancels the plan through the given node. Does not retry on another node. */
  changePlan(change: PlanChange, node: SourceNode | undefined): Promise<TopologyView>;
  jobs(node: SourceNode): Promise<NodeJobs>;
  /** Cancels a job on the node that drives it, and returns its resulting state. */
  cancelJob(job: NodeJobId, node: SourceNode): Promise<JobView | undefined>;
  /** Returns the node's past events, to cover the time before the first tick. */
  events(limit: number, node: SourceNode | undefined): Promise<readonly EventView[]>;
}
