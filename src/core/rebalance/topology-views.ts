import type { EndedPlan, MembershipState } from '../metadata/cluster-metadata.js';
import type { LivenessState } from '../views/node-views.js';
import type { FreedSpace, MoveEstimate } from './move-estimate.js';
import type { PlanReport, PlanProgress } from './plan-views.js';
import type { PlanStep } from './topology-plan.js';

/** One change that is staged or part of a plan. */
export interface PlannedChangeView {
  readonly kind: 'join' | 'replace' | 'leave' | 'remove' | 'replication' | 'rebalance';
  /** Name of the node; empty for a replication change or vnode moves. */
  readonly node: string;
  /** Name of the dead node being replaced, or empty. */
  readonly replaces: string;
  /** Name of the namespace; empty for a node change. */
  readonly namespace: string;
  /** The new replica count per data centre; empty for a node change. */
  readonly replication: Readonly<Record<string, number>>;
  /** The new home data centre of a serial namespace; absent to keep it. */
  readonly home?: string | undefined;
  /** The node's new rack. The kind is then `rebalance`. */
  readonly rack?: string | undefined;
  /** A summary: `n4 joins`. */
  readonly text: string;
}

/**
 * How a plan affects one node. Shares are fractions of the ring, 0..1, in the `default` namespace.
 */
export interface PlanNodeView {
  readonly node: string;
  readonly membership: MembershipState;
  readonly liveness: LivenessState;
  /** Share of the keys that the node replicates, now and after the plan. */
  readonly holds: number;
  readonly holdsAfter: number;
  /** Share of the keys that the node gains. */
  readonly gains: number;
  /** Record bytes that the node gains, estimated from current loads. */
  readonly gainsBytes: number;
  /** Stored bytes and free disk space; undefined if the node did not respond. */
  readonly loadBytes?: number | undefined;
  readonly diskFreeBytes?: number | undefined;
  /** Progress in the running plan; undefined if not reported. */
  readonly report?: PlanReport | undefined;
}

/** How a plan affects one namespace. */
export interface PlanNamespaceView {
  readonly name: string;
  /** Replicas in each data centre that has any, now and after the plan. */
  readonly replicas: Readonly<Record<string, number>>;
  readonly replicasAfter: Readonly<Record<string, number>>;
  /** The default level, now and once the plan has started. */
  readonly level: string;
  readonly levelAfter: string;
  /** The home of a serial namespace, now and after the plan. */
  readonly home?: string | undefined;
  readonly homeAfter?: string | undefined;
  /** The data centres that receive its data for the first time. */
  readonly newDcs: readonly string[];
  /** The data centres whose replicas will depend on other data centres for the default level. */
  readonly needsLinkIn: readonly string[];
  /** Present if the plan forgets a whole data centre that may hold the only copy of a write. */
  readonly mayLose?: 'recent-writes' | 'everything' | undefined;
}

/** A precondition for starting a plan. `maintenance` and `nodes` only warn. */
export interface PlanCheck {
  readonly name:
    | 'running'
    | 'dead'
    | 'maintenance'
    | 'quorum'
    | 'up'
    | 'copies'
    | 'nodes'
    | 'disk'
    | 'release';
  readonly passed: boolean;
  readonly message: string;
  /** Present if the check failed for lack of `DcDecisions`. It blocks unless checks are skipped. */
  readonly needsDecision?: boolean | undefined;
  /** Present if the command's result repeats the message as a warning with this code. */
  readonly code?: string | undefined;
}

/** The data movement of a staged or running plan. */
export interface PlanPreview {
  /** The ranges of the current ring, and those of which any part moves in any namespace. */
  readonly ranges: number;
  readonly movingRanges: number;
  /** Ranges copied to a new owner. 0 if replicas are only removed or there is no data yet. */
  readonly copiedRanges?: number | undefined;
  /** Estimated bytes to move, and the time that takes at the maximum rate. */
  readonly movedBytes: number;
  readonly movedMs: number;
  readonly movedRecords?: number | undefined;
  /** How long the whole plan takes. Absent if it copies nothing. */
  readonly estimate?: MoveEstimate | undefined;
  /** Absent if no node that stays loses data. */
  readonly freed?: FreedSpace | undefined;
  readonly nodes: readonly PlanNodeView[];
  readonly namespaces?: readonly PlanNamespaceView[] | undefined;
  readonly checks: readonly PlanCheck[];
}

/** The running plan. */
export interface PlanView {
  readonly id: number;
  readonly step: PlanStep;
  readonly paused: boolean;
  /**
   * Name of the joining node whose outage paused the plan. Empty if the plan is running or an
   * operator paused it.
   */
  readonly pausedFor: string;
  readonly changes: readonly PlannedChangeView[];
  /** What blocks the next step according to the driver, or empty. See `hasCause` for its form. */
  readonly waitsFor: string;
  /** Name of the driver, as seen by the responding node. Empty while no voter is up. */
  readonly driver: string;
  /** Time since the last progress according to the driver; 0 while paused. */
  readonly stalledMs: number;
  readonly progress?: PlanProgress | undefined;
  /** Present if the plan has forgotten nodes, and therefore cannot be cancelled. */
  readonly isFinal?: boolean | undefined;
  /** The plan that this one interrupted, and that resumes when this one ends. */
  readonly interrupted?: PlanSummary | undefined;
}

/** What identifies a plan, whether it is running or interrupted. */
export interface PlanSummary {
  readonly id: number;
  readonly changes: readonly PlannedChangeView[];
}

/** Staged and running topology changes. */
export interface TopologyView {
  readonly viewedFrom: string;
  readonly cluster: string;
  readonly epoch: number;
  readonly staged: readonly PlannedChangeView[];
  readonly plan: PlanView | undefined;
  /** Describes the running plan, or else the staged changes. Undefined if there are neither. */
  readonly preview: PlanPreview | undefined;
  /** The most recently ended plans, oldest first. */
  readonly ended: readonly EndedPlan[];
  /** Rate limit for streaming to a node that gains ranges. */
  readonly streamBytesPerSecond: number;
  /** Present if a `DcChange` changed nothing, because its plan is already running or done. */
  readonly repeats?: 'running' | 'done' | undefined;
}

/**
 * The strictness of the checks before a plan starts. `enabled` requires only those that protect
 * data. `skip` requires only that no other plan is in the way and that nodes declared dead are down.
 */
export type PlanChecks = 'strict' | 'enabled' | 'skip';

/** A change for all nodes of one machine. */
export interface HostChange {
  readonly action: 'leave' | 'remove' | 'forget' | 'maintain' | 'serve';
  readonly host: string;
}

/** A waiting node takes over the ranges of a dead one. */
export interface Replacement {
  readonly action: 'replace';
  readonly node: string;
  readonly by: string;
  /** Also forgets the dead node, so that the plan needs no quorum of its ranges. */
  readonly isForgotten?: boolean | undefined;
}

/** The nodes that wait on the machine `by` replace all nodes of a dead machine. */
export interface HostReplacement extends Pick<Replacement, 'by' | 'isForgotten'> {
  readonly action: 'replace-host';
  readonly host: string;
}

/** A change for a whole data centre. It always starts at once, and is safe to repeat. */
export type DcChange =
  | { readonly action: 'add-dc'; readonly dc: string }
  | {
      readonly action: 'retire-dc' | 'abandon-dc';
      readonly dc: string;
      /** Receives the serial homes, and the namespaces that have no replicas elsewhere. */
      readonly to?: string | undefined;
      /** The namespaces that may lose all their keys with an abandoned data centre. */
      readonly lose?: readonly string[] | undefined;
    };

/**
 * What can happen to a namespace when a plan would copy it to a new data centre. `copy` accepts that
 * its default level may need the link. `copy-local` makes that level local, or gives a serial
 * namespace a home.
 */
export const DC_CHOICES = ['keep', 'copy', 'copy-local'] as const;
export type DcChoice = (typeof DC_CHOICES)[number];

/** An operator's decisions on where namespaces go, and on default levels that need the link. */
export interface DcDecisions {
  /** The names of the namespaces for each choice. */
  readonly keep?: readonly string[] | undefined;
  readonly copy?: readonly string[] | undefined;
  readonly copyLocal?: readonly string[] | undefined;
  /** The choice for the other namespaces that need one. */
  readonly others?: DcChoice | undefined;
  /** The replicas that a copied namespace gets in a new data centre. */
  readonly replicas?: number | undefined;
  /** Any default level may begin to need the link. */
  readonly acceptsLink?: boolean | undefined;
}

/** A requested topology change. Nodes and namespaces are identified by name. */
export type TopologyChange =
  | HostChange
  | DcChange
  | { readonly action: HostChange['action']; readonly node: string }
  | Replacement
  | HostReplacement
  | {
      readonly action: 'replicate';
      readonly namespace: string;
      readonly replication: Readonly<Record<string, number>>;
      /** The new home data centre of a serial namespace; absent to keep it. */
      readonly home?: string | undefined;
    }
  | {
      readonly action: 'rebalance';
      readonly moves: readonly { readonly token: number; readonly to: string }[];
    }
  /** The new rack of each node. */
  | { readonly action: 'set-racks'; readonly racks: Readonly<Record<string, string>> }
  | { readonly action: 'discard'; readonly node: string | undefined }
  | { readonly action: 'commit' }
  /**
   * Chooses new voters after a majority is permanently lost. Recovering with a minority of the
   * nodes requires `isMinorityMeant`.
   */
  | { readonly action: 'recover'; readonly isMinorityMeant: boolean }
  /** Sets how long a machine may be down before it is removed; undefined turns healing off. */
  | { readonly action: 'heal'; readonly afterMs: number | undefined }
  /** Sets the streaming rate limit; undefined for the default. */
  | { readonly action: 'limit'; readonly bytesPerSecond: number | undefined }
  | { readonly action: 'pause' | 'resume' | 'cancel'; readonly plan: number };

/** A topology change with its options. */
export interface TopologyChangeRequest {
  readonly change: TopologyChange;
  readonly checks: PlanChecks;
  /** Starts the change immediately. Refused if other changes are staged. */
  readonly commit: boolean;
  /** Returns the resulting view without changing anything. */
  readonly dryRun: boolean;
  /**
   * The change summaries that the operator saw. The commit is refused if the changes differ.
   * Defaults to the changes that were checked.
   */
  readonly expected?: readonly string[] | undefined;
  /**
   * The operator's decisions, for a request that starts a plan. If they are absent, a missing
   * decision refuses only `add-dc`; for other requests it is a warning.
   */
  readonly decisions?: DcDecisions | undefined;
}
