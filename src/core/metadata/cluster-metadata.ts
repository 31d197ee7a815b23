import type { BackupChange, ScheduleState } from '../backup/schedule.js';
import type { PlannedChange, PlanStep, TopologyPlan } from '../rebalance/topology-plan.js';
import type {
  Author,
  SecurityChange,
  SecurityStage,
  SecurityState,
} from '../security/security-state.js';
import type { ClusterSettings } from '../settings.js';
import type { NamespaceOptions } from './namespace-options.js';

/** 16 random hex digits, never reused after a removal. */
export type NodeId = string;

/**
 * The newest supported metadata format. Format 2 adds namespace changes, 3 adds plans, 4 adds
 * plan extensions, maintenance and recoveries, 5 adds the modes `serial` and `siblings`, 6 adds
 * security, scheduled backups, and the author and time of each entry, and 7 adds final plans,
 * interrupted plans, plans for data centres and the wait for initial nodes. Format 8 adds
 * replacement in place, rack changes, derived replication and healing, 9 adds change feeds, 10
 * adds changes of the settings, and 11 adds the early purge and a namespace's own grace period.
 * Format 12 adds transactions across partitions and the history of backups. `FEATURES` lists what
 * later formats add.
 */
export const METADATA_FORMAT = 13;

export interface NodeAddresses {
  /** The advertised host for all three ports. */
  readonly host: string;
  readonly clientPort: number;
  readonly peerPort: number;
  readonly httpPort: number;
}

/** A node's description of itself, sent when it joins and when it restarts elsewhere. */
export interface NodeDescriptor {
  readonly nodeId: NodeId;
  readonly name: string;
  readonly host: string;
  readonly rack: string;
  readonly dc: string;
  readonly addresses: NodeAddresses;
  /** Version of kv that it runs. */
  readonly release: string;
}

export type MembershipState = 'joining' | 'normal' | 'leaving' | 'removed';

export interface Member extends NodeDescriptor {
  readonly state: MembershipState;
  /** Sorted multiples of 4096; empty for a removed node. */
  readonly tokens: readonly number[];
  readonly joinedEpoch: number;
  /** The node is refused like a removed one, and the quorums of moving ranges do without it. */
  readonly isForgotten?: boolean | undefined;
  /** The node was removed by healing, not by an operator. */
  readonly isHealed?: boolean | undefined;
  /**
   * The member's original name, which its directory and certificate still hold. Set once its
   * replacement has taken that name, and `name` is an alias.
   */
  readonly formerName?: string | undefined;
}

/** How a namespace handles concurrent writes: keep the last, order them, or keep them all. */
export const NAMESPACE_MODES = ['lww', 'serial', 'siblings'] as const;
export type NamespaceMode = (typeof NAMESPACE_MODES)[number];

/** The requested configuration of a namespace. */
export interface NamespaceSpec extends NamespaceOptions {
  readonly name: string;
  readonly mode: NamespaceMode;
  /** `serial` only: the data centre whose majority decides. If absent, all replicas vote. */
  readonly home?: string | undefined;
  /** Replicas per data centre. Undefined means the cluster default in every data centre. */
  readonly replication: Readonly<Record<string, number>> | undefined;
}

/**
 * A set of keys with its own replication. Its id is the epoch that created it, so dropping and
 * recreating a name gives a different namespace.
 */
export interface Namespace extends NamespaceSpec {
  readonly id: number;
  /**
   * A plan filled in `replication`; no operator chose its data centres. The namespace therefore
   * takes part in the decisions on each new data centre, like one whose `replication` is undefined.
   */
  readonly isDerived?: boolean | undefined;
  /** The latest restore into it; absent if there was none. */
  readonly restore?: NamespaceRestore | undefined;
  /**
   * The version time of a restore that may be resumed here: a cancelled one, or one that was
   * unfinished when this namespace was created. It holds the early purge back.
   */
  readonly cancelledRestoreMs?: number | undefined;
  /** Present exactly while `changesMs` is. */
  readonly feed?: NamespaceFeed | undefined;
}

/** What a consumer that was away must know to tell whether it has missed a change. */
interface NamespaceFeed {
  /** The epoch that turned the feed on. */
  readonly id: number;
  /** The earlier layouts, oldest first, each with the epoch that ended it. */
  readonly layouts: readonly (ReplicaLayout & { readonly until: number })[];
  /** The members that handed over their notes before they left, each from this position on. */
  readonly handovers: readonly NoteOrigin[];
  /** The members that were removed while they were still joining, so that no write needs them. */
  readonly cancelled: readonly number[];
}

/** What decides which members can form a quorum for some range. */
export interface ReplicaLayout {
  readonly copies: Readonly<Record<string, number>>;
  /** A quorum of one data centre is enough for a write. */
  readonly isLocal: boolean;
  /** What no two replicas in a data centre share. */
  readonly apart: 'rack' | 'host' | 'node';
}

/** A place in the notes of a member, which is named by its `joinedEpoch`. */
export interface NoteOrigin {
  readonly member: number;
  readonly chain: number;
  readonly number: number;
}

/** The progress of a restore. Each of its workers writes one share of the ring. */
export interface NamespaceRestore {
  readonly backup: string;
  /** The version of all its records, as text. */
  readonly version: string;
  readonly workers: number;
  /** The workers whose shares are not done, ascending from 1. Empty once it is complete. */
  readonly missing: readonly number[];
}

/** The authoritative cluster state at one epoch: the fold of all metadata entries up to it. */
export interface ClusterMetadata {
  readonly epoch: number;
  readonly clusterId: string;
  readonly clusterName: string;
  /** A node that knows only older formats must stop. */
  readonly minFormat: number;
  readonly members: readonly Member[];
  readonly voters: readonly NodeId[];
  /** False until the first write. While no node can hold data, nodes join without streaming. */
  readonly opened: boolean;
  /** The members that the cluster needs before it opens; absent for any number, and once open. */
  readonly initialNodes?: number | undefined;
  readonly settings: ClusterSettings;
  readonly namespaces: readonly Namespace[];
  /** The last epoch that changed ownership. Older replica plans are fenced. */
  readonly placementEpoch: number;
  /** Changes waiting to be committed as one plan; absent if there are none. */
  readonly staged?: readonly PlannedChange[] | undefined;
  /** The topology change in progress. */
  readonly plan?: TopologyPlan | undefined;
  /** Recoveries from a lost voter majority, oldest first; absent if there are none. */
  readonly recoveries?: readonly LogRecovery[] | undefined;
  /**
   * Members in maintenance mode, which take no clients and raise no alarm when down; absent if
   * there are none.
   */
  readonly maintenance?: readonly NodeId[] | undefined;
  /** Rate limit for streaming to a node that gains ranges; absent for the default. */
  readonly streamBytesPerSecond?: number | undefined;
  /**
   * The healing setting; absent while healing is off. Healing does not remove the `spared` nodes,
   * because an operator cancelled their removal.
   */
  readonly healing?: { readonly afterMs: number; readonly spared: readonly NodeId[] } | undefined;
  /** The most recently ended plans, oldest first; absent if there are none. */
  readonly ended?: readonly EndedPlan[] | undefined;
  /** Absent until an entry changes it; read it with `securityOf`. */
  readonly security?: SecurityState | undefined;
  /** Absent unless backups are scheduled. */
  readonly backup?: ScheduleState | undefined;
  /** The latest namespaces that were dropped while the schedule had a history, oldest first. */
  readonly dropped?:
    | readonly { readonly namespace: Namespace; readonly droppedAtMs: number }[]
    | undefined;
}

/** An epoch decided by the surviving nodes instead of the previous epoch's voters. */
export interface LogRecovery {
  readonly epoch: number;
  /** The entry's id, which distinguishes two histories. For a restore by node, the original cluster's id. */
  readonly id: string;
}

/** The outcome of a past plan. */
export interface EndedPlan {
  readonly id: number;
  readonly end: PlanEnd;
  /** The epoch in which the plan ended. */
  readonly epoch: number;
  /** The changes as text, because the nodes may no longer exist. */
  readonly changes: readonly string[];
}

/**
 * The effect of a log entry. Entries carry results, never commands, so that different releases
 * cannot compute different rings.
 */
export type MetadataChange =
  | SecurityChange
  | BackupChange
  | {
      readonly kind: 'init';
      /** Absent for a cluster that starts without certificates. */
      readonly stage?: SecurityStage | undefined;
      /** Absent for a cluster that may open with one member. */
      readonly initialNodes?: number | undefined;
      readonly clusterId: string;
      readonly clusterName: string;
      readonly settings: ClusterSettings;
      readonly member: NodeDescriptor;
      readonly tokens: readonly number[];
    }
  | { readonly kind: 'join'; readonly member: NodeDescriptor; readonly tokens: readonly number[] }
  | { readonly kind: 'update'; readonly member: NodeDescriptor }
  | { readonly kind: 'remove'; readonly nodeId: NodeId }
  | { readonly kind: 'voters'; readonly voters: readonly NodeId[] }
  | { readonly kind: 'await-nodes'; readonly count: number }
  | { readonly kind: 'open' }
  | { readonly kind: 'set-settings'; readonly settings: ClusterSettings }
  | { readonly kind: 'create-namespace'; readonly namespace: NamespaceSpec }
  /** Replaces all options. */
  | ({ readonly kind: 'alter-namespace'; readonly id: number } & NamespaceOptions)
  | { readonly kind: 'drop-namespace'; readonly id: number }
  | ({ readonly kind: 'hand-over-notes'; readonly feed: number } & NoteOrigin)
  | {
      readonly kind: 'set-restore';
      readonly namespaceIds: readonly number[];
      /** Absent to abandon it. */
      readonly restore?: NamespaceRestore | undefined;
    }
  | {
      readonly kind: 'stage-join';
      readonly member: NodeDescriptor;
      readonly tokens: readonly number[];
      /** The dead member whose tokens are taken over. */
      readonly replaces: NodeId | undefined;
      /** The new name of the replaced member, if the joining node takes over its name. */
      readonly alias?: string | undefined;
      /** Allows the entry while a plan runs. */
      readonly duringPlan?: boolean | undefined;
    }
  | {
      readonly kind: 'stage-leave';
      readonly nodeId: NodeId;
      readonly isDead: boolean;
      readonly isForgotten?: boolean | undefined;
      /** Allows the entry while a plan runs. */
      readonly duringPlan?: boolean | undefined;
    }
  | {
      readonly kind: 'stage-replication';
      /** The new home data centre of a serial namespace; absent to keep it. */
      readonly home?: string | undefined;
      readonly namespace: number;
      readonly replication: Readonly<Record<string, number>>;
      readonly isDerived?: boolean | undefined;
    }
  | {
      readonly kind: 'stage-rebalance';
      readonly moves: readonly { readonly token: number; readonly to: NodeId }[];
    }
  | { readonly kind: 'stage-racks'; readonly racks: readonly Pick<Member, 'nodeId' | 'rack'>[] }
  /** Discards the staged changes of one node, or all of them. */
  | { readonly kind: 'discard'; readonly nodeId: NodeId | undefined }
  | { readonly kind: 'begin-plan' }
  /** Like `begin-plan`, with the operator's decisions for namespaces. Nothing needs to be staged. */
  | { readonly kind: 'alter-and-begin'; readonly namespaces: readonly NamespaceEdit[] }
  /** Starts a plan in which all nodes of a data centre leave, or are forgotten. */
  | {
      readonly kind: 'remove-dc';
      readonly dc: string;
      readonly isForgotten: boolean;
      readonly namespaces: readonly NamespaceEdit[];
    }
  /** Starts the staged removals and replacements of dead nodes ahead of the running plan. */
  | { readonly kind: 'interrupt-plan'; readonly plan: number }
  /**
   * Advances or cancels a plan. Each step follows exactly one other, so if two drivers propose the
   * same step, the second entry is refused.
   */
  | { readonly kind: 'step-plan'; readonly plan: number; readonly to: PlanStep | PlanEnd }
  /** Forgets dead members for good, and makes the running plan final. */
  | { readonly kind: 'forget'; readonly plan: number; readonly nodeIds: readonly NodeId[] }
  /** Takes a forgotten member out of the planned ring. */
  | { readonly kind: 'revise-plan'; readonly plan: number; readonly without: NodeId }
  /** Decided by all surviving nodes after a majority of the voters was lost. */
  | { readonly kind: 'recover'; readonly voters: readonly NodeId[] }
  | { readonly kind: 'maintain'; readonly nodeId: NodeId; readonly on: boolean }
  /** Sets how long a machine may be down; absent to turn healing off. */
  | { readonly kind: 'set-healing'; readonly afterMs?: number | undefined }
  /** Starts the removal of a dead machine in one entry, so that nothing is left staged. */
  | { readonly kind: 'begin-healing'; readonly nodeIds: readonly NodeId[] }
  /** The nodes are back. Cancels healing's plan, and stops sparing them. */
  | { readonly kind: 'end-healing'; readonly nodeIds: readonly NodeId[] }
  /** Sets the streaming rate limit; absent for the default. */
  | { readonly kind: 'limit-streams'; readonly bytesPerSecond?: number | undefined }
  | {
      readonly kind: 'pause-plan';
      readonly plan: number;
      readonly paused: boolean;
      /** The node that the plan is waiting for; absent if an operator paused it. */
      readonly pausedFor?: NodeId | undefined;
    };

/** What a plan changes in a namespace. Absent fields stay, and `home` needs `replication`. */
export interface NamespaceEdit {
  readonly id: number;
  readonly replication?: Readonly<Record<string, number>> | undefined;
  readonly home?: string | undefined;
  readonly isDerived?: boolean | undefined;
  readonly defaultLevel?: string | undefined;
}

/** The changes of one kind. */
export type ChangeOf<K extends MetadataChange['kind']> = Extract<MetadataChange, { kind: K }>;

/** The outcome of a plan. */
export type PlanEnd = 'done' | 'cancelled';

/** One decided step of the log: entry N+1 applies to state N only. */
export interface MetadataEntry {
  readonly epoch: number;
  /** 16 hex digits, unique, so that a retried proposal cannot apply twice. */
  readonly id: string;
  readonly change: MetadataChange;
  /** The client that asked for the change. Absent before format 6, and for a node's own changes. */
  readonly by?: Author | undefined;
  /** The proposer's wall time. Absent before format 6. */
  readonly atMs?: number | undefined;
}
