import type { ScheduleView } from '../backup/backup-views.js';
import type { Failures } from '../latency/failures.js';
import type { HealingView } from '../rebalance/healing-view.js';
import type { PlannedChangeView, PlanView } from '../rebalance/topology-views.js';
import type { RecordedJobs } from './job-views.js';
import type { LevelsView } from './level-views.js';
import type { BrokenLinks } from './link-failures.js';
import type { NodeView, OperationView } from './node-views.js';
import type { RoutersView } from './router-views.js';
import type { UsageView } from './usage-views.js';

export type Health = 'HEALTHY' | 'DEGRADED' | 'CRITICAL' | 'UNKNOWN';

export interface AlertView {
  readonly severity: 'warn' | 'bad';
  /** `KV_NODE_DOWN`, `KV_CLOCK_SKEW`, `KV_NO_VOTER_MAJORITY` ... */
  readonly code: string;
  readonly node?: string | undefined;
  readonly message: string;
  /** Suggested commands. */
  readonly hints: readonly string[];
  /** One is present if the alert is about a whole machine, rack or data centre. */
  readonly host?: AlertPlace | undefined;
  readonly rack?: AlertPlace | undefined;
  readonly dc?: AlertPlace | undefined;
  /** Present if the alert is about links that fail. */
  readonly links?: BrokenLinks | undefined;
}

/** A location, and the nodes that its alert stands for. */
interface AlertPlace {
  readonly name: string;
  readonly nodes: readonly string[];
}

/** Returns the names of the nodes that an alert is about, or undefined for the whole cluster. */
export function alertedNodes(alert: AlertView): readonly string[] | undefined {
  const { node, host, rack, dc, links } = alert;
  if (links !== undefined) return [...links.from, ...links.to];
  return node === undefined ? (host ?? rack ?? dc)?.nodes : [node];
}

/** How much the reports of a large cluster's status must list. */
export interface StatusQuery {
  /** Every peer and hint target, if the cluster has at most 192 members. A client's default. */
  readonly complete?: boolean | undefined;
  /** Name or id of a node whose liveness and hints every report lists. */
  readonly about?: string | undefined;
}

/**
 * Range counts by replica availability. While a plan runs, ranges are split at the tokens of both
 * rings.
 */
export interface RangesView {
  readonly total: number;
  readonly full: number;
  readonly degraded: number;
  readonly noQuorum: number;
  /** The namespaces that have ranges without a quorum; empty if all namespaces do. */
  readonly noQuorumIn: readonly string[];
  /** Ranges that have a read quorum but no write quorum, because disks are full. */
  readonly readOnly: number;
}

export interface StatusView extends Failures {
  readonly clusterId: string;
  readonly cluster: string;
  readonly health: Health;
  readonly viewedFrom: string;
  readonly atMs: number;
  readonly opened: boolean;
  /** Present while a new cluster refuses writes because it has fewer nodes than this. */
  readonly initialNodes?: number | undefined;
  /**
   * Replication factor of the `default` namespace in the data centre with the largest shortfall.
   */
  readonly replicationFactor: number;
  /** The actual replica count there: min(RF, eligible nodes). */
  readonly effectiveReplication: number;
  readonly ring: {
    readonly hash: string;
    readonly epoch: number;
    readonly agreed: number;
    readonly asked: number;
  };
  readonly ranges: RangesView;
  /** The levels that the viewed node can meet. Empty while it can use every replica. */
  readonly levels: readonly LevelsView[];
  readonly voters: { readonly total: number; readonly alive: number };
  readonly reads: OperationView;
  readonly writes: OperationView;
  readonly loadBytes: number;
  /** The approximate size of one copy of each namespace. */
  readonly usage?: UsageView | undefined;
  readonly nodes: readonly NodeView[];
  readonly alerts: readonly AlertView[];
  /** Staged topology changes. */
  readonly staged: readonly PlannedChangeView[];
  /** The running plan, if any. */
  readonly plan: PlanView | undefined;
  /** Rate limit for streaming to a node that gains ranges. */
  readonly streamBytesPerSecond: number;
  /** Absent if no backups are scheduled. */
  readonly backup?: ScheduleView | undefined;
  /** Absent while healing is off. */
  readonly healing?: HealingView | undefined;
  /** Absent unless a router has reported within the last minute. */
  readonly routers?: RoutersView | undefined;
  /** Absent unless a rolling restart or a restore is unfinished. */
  readonly jobs?: RecordedJobs | undefined;
}
