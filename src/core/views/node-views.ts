import type { HistoryGap } from '../backup/history.js';
import type { HotKeyReport } from '../hot/hot-views.js';
import type { ErrorCount } from '../latency/failures.js';
import type { SlownessReport } from '../latency/latency-views.js';
import type { MembershipState, NodeDescriptor } from '../metadata/cluster-metadata.js';
import type { HealingView } from '../rebalance/healing-view.js';
import type { MeasuredRate } from '../rebalance/move-estimate.js';
import type { PlanReport } from '../rebalance/plan-views.js';
import type { RepairReport } from '../repair/repair-views.js';
import type { SecurityReport } from '../security/security-views.js';
import type { ClientLimitReport } from './client-limit.js';
import type { DamageReport } from './damage-views.js';
import type { HintReport } from './hint-views.js';
import type { ReportedJobs } from './job-views.js';
import { isRefusal, type LinkFailureView } from './link-failures.js';
import type { LogFigures } from './log-views.js';
import type { PinnedSpace } from './pinned-views.js';
import type { CleanupsView } from './storage-views.js';
import type { SnapshotView } from './snapshot-views.js';
import type { UsageView } from './usage-views.js';

/**
 * Views of a cluster, shared by tables, JSON output and the dashboard. Fractions are 0..1, sizes
 * are in bytes, durations in milliseconds and rates per second. Undefined means unknown.
 */

export type LivenessState = 'up' | 'suspect' | 'down';

/** A node's display state: its liveness, unless it is removed, or alive and joining or leaving. */
export type ShownState = LivenessState | Exclude<MembershipState, 'normal'>;

/** Returns the display state. `down` takes precedence over `joining` and `leaving`. */
export function shownStateOf(membership: MembershipState, liveness: LivenessState): ShownState {
  if (membership === 'removed') return membership;
  return membership === 'normal' || liveness === 'down' ? liveness : membership;
}

/** One node's liveness view of a peer, from gossip. */
export interface PeerLivenessView {
  readonly nodeId: string;
  readonly name: string;
  readonly liveness: LivenessState;
  /** Time spent in this state. */
  readonly forMs: number;
  /** The reason for the state, such as `phi 1.6` or failed probes. */
  readonly reason: string;
  /** For a peer that is down: whether it announced its stop or was removed. Only the Gossip view sends it. */
  readonly hasLeft?: boolean | undefined;
  readonly boot: number;
  readonly heartbeat: number;
  readonly heartbeatAgeMs: number;
  readonly phi?: number | undefined;
  readonly roundTripMs?: number | undefined;
  readonly clockOffsetMs?: number | undefined;
  readonly release: string;
}

/** Latency and rate of one kind of operation over the last 5 seconds, without refused attempts. */
export interface OperationView {
  readonly perSecond: number;
  readonly p50Ms?: number | undefined;
  readonly p99Ms?: number | undefined;
}

/** What the client port adds to a node's report. */
export type ClientReport = Pick<NodeReport, 'clientStreams' | 'clientLimit'>;

/** The listener for Redis clients of a node or router. */
export interface RedisReport {
  readonly address: string;
  readonly connections: number;
  /** Over the last 5 seconds. */
  readonly commandsPerSecond: number;
  /** The namespace of database 0. */
  readonly namespace?: string | undefined;
}

/** Whether a node is drained, and the bytes of client requests still in flight. */
export interface DrainView {
  readonly node: string;
  readonly drained: boolean;
  readonly queuedBytes: number;
}

/** The settings that a node started with, and its metrics in Prometheus's text format. */
export interface DiagnosticsView {
  readonly settings: readonly Readonly<Record<'name' | 'value' | 'source', string>>[];
  readonly metrics: string;
}

/** A node's report on itself and its peers. */
export interface NodeReport extends RepairReport {
  readonly nodeId: string;
  readonly name: string;
  readonly epoch: number;
  readonly ringHash: string;
  readonly boot: number;
  readonly uptimeMs: number;
  readonly ready: boolean;
  /** Why it is not ready, or empty. */
  readonly notReadyReason: string;
  /** An operator drained the node of clients. It still serves as a replica. */
  readonly drained: boolean;
  /** Why the node is read-only, or empty. */
  readonly writesRefused: string;
  /** Bytes of the records that the node owns, with their keys. */
  readonly loadBytes: number;
  /** Approximate size of the records on disk; undefined if not reported. */
  readonly diskBytes?: number | undefined;
  /** Client operations that this node coordinated. */
  readonly reads: OperationView;
  readonly writes: OperationView;
  readonly sequence: number;
  readonly release: string;
  readonly nodeVersion: string;
  readonly pid: number;
  readonly rssBytes: number;
  readonly heapBytes: number;
  readonly eventLoopDelayP99Ms: number;
  readonly clockOffsetMs?: number | undefined;
  /** Present while versions are ahead of the clock, after the clocks were set back. */
  readonly versionLeadMs?: number | undefined;
  readonly diskFreeBytes?: number | undefined;
  readonly diskReserveBytes?: number | undefined;
  /** Space that the node holds besides its records, largest first. */
  readonly pinned: readonly PinnedSpace[];
  readonly clientStreams: number;
  /** Present while the node is near its limit on clients. */
  readonly clientLimit?: ClientLimitReport | undefined;
  readonly queuedBytes: number;
  readonly gossipRound: number;
  readonly sightings: readonly PeerLivenessView[];
  /**
   * Present in a brief report, which lists only the first few peers that are not up and the largest
   * hint targets. It counts the other hints.
   */
  readonly unlisted?: UnlistedHints | undefined;
  /** With a brief report, every peer that is not up. It stays on the node that collects reports. */
  readonly notUp?: ReadonlyMap<string, LivenessState> | undefined;
  /** Hints stored for other nodes. */
  readonly hints: readonly HintReport[];
  /** False until hints from before the restart are counted, so `hints` may be incomplete. */
  readonly hintsRecovered?: boolean | undefined;
  /** Dirty slots, which need repair because their hints were dropped. */
  readonly repairMarkedSlots: number;
  /** Keys on this node with more than one value; absent unless a namespace is in siblings mode. */
  readonly keysWithSiblings?: number | undefined;
  /** What this node stores of each namespace. */
  readonly usage?: UsageView | undefined;
  /** Certificates and connections. */
  readonly security?: SecurityReport | undefined;
  /** Why audit records are late or lost. */
  readonly auditProblem?: string | undefined;
  /** Present while the window of the backups' history has moments that the node may lack. */
  readonly historyGap?: HistoryGap | undefined;
  /** True if the node is not ready because its disk has stalled. */
  readonly diskStalled?: boolean | undefined;
  /** True if the node serves, but is still too busy after its start to stand in for a peer. */
  readonly warmingUp?: boolean | undefined;
  /** Absent if the node knows of no running job. */
  readonly jobs?: ReportedJobs | undefined;
  /** Present while the node gives space back. */
  readonly cleanups?: CleanupsView | undefined;
  /** Time since the last full scrub ended. Undefined before the first. */
  readonly scrubAgeMs?: number | undefined;
  /** How long ago the current scrub should have ended. Undefined unless it is late. */
  readonly scrubOverdueMs?: number | undefined;
  /** Present while background work yields to the node's clients. */
  readonly throttling?: { readonly rows: readonly ThrottledWork[] } | undefined;
  /** Present while a backlog of upkeep grows or slows the writers. */
  readonly backlogs?: { readonly rows: readonly BacklogView[] } | undefined;
  /** Damage found in the node's store. */
  readonly damage: DamageReport;
  /** Record log statistics; undefined if not reported. */
  readonly log?: LogFigures | undefined;
  /** Progress in the running plan; undefined if there is none. */
  readonly planReport?: PlanReport | undefined;
  /** What blocks the plan's next step. Empty unless this node is the driver. */
  readonly planWaitsFor?: string | undefined;
  /** Time since the plan last made progress. 0 unless this node is the driver. */
  readonly planStalledMs?: number | undefined;
  /** The rate of the last plan that this node has measured. */
  readonly measuredRate?: MeasuredRate | undefined;
  /** Absent unless healing is on and this node decides. */
  readonly healing?: HealingView | undefined;
  /** The new nodes that wait to replace the members of their names; absent if there are none. */
  readonly claims?: { readonly nodes: readonly NodeDescriptor[] } | undefined;
  /** The node's own `--rack`, which need not be its rack in the cluster. */
  readonly startedRack?: string | undefined;
  /** Absent unless the node listens for Redis clients. */
  readonly redis?: RedisReport | undefined;
  /** The keys that stay locked because another range has no quorum. Absent if there are none. */
  readonly lockedKeys?: number | undefined;
  /** Present while this node owns the marks of a mirror's partial copy. */
  readonly partialCopies?: { readonly rows: readonly PartialCopy[] } | undefined;
  /** Present while a snapshot is open on this node. */
  readonly snapshots?: { readonly rows: readonly SnapshotView[] } | undefined;
  /** Present while a key that is busy on this node raises `KV_HOT_KEY`. */
  readonly hotKey?: HotKeyReport | undefined;
  /** Present while the node sees a slow replica, or misses the latency target. */
  readonly slowness?: SlownessReport | undefined;
  /** Present if attempts failed or were rejected in the last 5 seconds. */
  readonly errors?: { readonly counts: readonly ErrorCount[] } | undefined;
}

/** The hints that a brief report does not list. */
interface UnlistedHints {
  readonly hintTargets: number;
  readonly hints: number;
  readonly hintBytes: number;
}

/** Returns how the author of a report sees a node. A node that it does not know counts as down. */
export function livenessIn(
  report: Pick<NodeReport, 'nodeId' | 'sightings' | 'notUp'>,
  nodeId: string,
): LivenessState {
  if (report.nodeId === nodeId) return 'up';
  if (report.notUp !== undefined) return report.notUp.get(nodeId) ?? 'up';
  return report.sightings.find((one) => one.nodeId === nodeId)?.liveness ?? 'down';
}

export interface RequestError {
  readonly code: string;
  readonly message: string;
}

/** One row of `kv status` and `kv node list`. */
export interface NodeView {
  readonly nodeId: string;
  readonly name: string;
  readonly state: ShownState;
  readonly liveness: LivenessState;
  readonly membership: MembershipState;
  readonly forMs: number;
  readonly reason: string;
  /** True for the node that built this view. */
  readonly viewing: boolean;
  readonly address: string;
  readonly peerAddress: string;
  readonly httpAddress: string;
  readonly host: string;
  readonly rack: string;
  readonly dc: string;
  readonly vnodes: number;
  readonly voter: boolean;
  /** Share of the keys for which the node is the primary. */
  readonly primary: number;
  /** Share of the keys that the node replicates. */
  readonly holds: number;
  readonly phi?: number | undefined;
  readonly heartbeatAgeMs?: number | undefined;
  /** Undefined if the node did not respond. */
  readonly report?: NodeReport | undefined;
  readonly error?: RequestError | undefined;
  /** In maintenance mode, the node takes no clients and raises no alarm when down. */
  readonly maintenance: boolean;
  /** Why the viewed node cannot dial this one. Absent for a brief failure of a node that is up. */
  readonly link?: LinkFailureView | undefined;
  /** The latest round trip from the viewed node, while the link works. */
  readonly roundTripMs?: number | undefined;
}

/** A node's display state, or the state of the link to it if that says more. */
export type ShownWord = ShownState | 'unreachable' | 'link refused';

/**
 * Returns the word that a node is shown with. The link can override the state, because gossip shows
 * a node that cannot be dialled as up, and one that refuses the link as down.
 */
export function shownWord({
  state,
  liveness,
  link,
}: Pick<NodeView, 'state' | 'liveness' | 'link'>): ShownWord {
  if (isRefusal(link)) return 'link refused';
  return link !== undefined && liveness === 'up' ? 'unreachable' : state;
}

const WORD_ORDER: readonly ShownWord[] = [
  ...(['up', 'unreachable', 'link refused', 'suspect', 'down'] as const),
  ...(['joining', 'leaving', 'removed'] as const),
];

/** Counts the nodes by the word that they are shown with, and omits the words without any. */
export function countByWord(
  nodes: readonly NodeView[],
): readonly (readonly [word: ShownWord, count: number])[] {
  const words = nodes.map(shownWord);
  return WORD_ORDER.map(
    (word) => [word, words.filter((one) => one === word).length] as const,
  ).filter(([, count]) => count > 0);
}

/** Whether a node is anything but a normal member that is up and serving. */
export function isUnusual({ state, maintenance, report }: NodeView): boolean {
  if (state !== 'up' || maintenance || report === undefined) return true;
  return (
    !report.ready || report.drained || report.writesRefused !== '' || report.warmingUp === true
  );
}

/** The view for `kv node show N`: the node's row, plus details that only it can report. */
export interface NodeDetailView {
  readonly viewedFrom: string;
  readonly cluster: string;
  readonly node: NodeView;
  /** How the other nodes see it. */
  readonly seenBy: readonly {
    readonly node: string;
    readonly liveness?: LivenessState | undefined;
    readonly phi?: number | undefined;
    readonly heartbeatAgeMs?: number | undefined;
    readonly roundTripMs?: number | undefined;
    readonly reason?: string | undefined;
  }[];
  readonly storage: readonly { readonly name: string; readonly value: string }[];
}

/** A backlog of upkeep on one node. */
export interface BacklogView {
  /** `expiry`, `purge`, `hints`, `cleanup` or `collector`. Later releases may add names. */
  readonly name: string;
  readonly size: number;
  /** `seconds`, `records` or `bytes`. */
  readonly unit: string;
  /** 0 unless it grows. */
  readonly growingMs: number;
  readonly slowsWriters: boolean;
}

/** A class of background work that yields to a node's clients, and its share of the node's time. */
export interface ThrottledWork {
  readonly work: string;
  readonly share: number;
  readonly clients: 'served' | 'late';
}

/** A namespace that a mirror has left between two moments of its source. */
export interface PartialCopy {
  readonly namespace: string;
  /** When a mirror last renewed its mark. */
  readonly markedAtMs: number;
}
