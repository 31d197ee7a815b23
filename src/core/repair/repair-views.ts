/** The state of scheduled repair for the ranges that one node owns. */
export interface RepairReport {
  /**
   * Time since the least recently repaired range was in sync. Undefined if there is nothing to
   * repair.
   */
  readonly repairOldestAgeMs?: number | undefined;
  /** The period in which every range should be repaired once. */
  readonly repairCycleMs: number;
  /** Set only while the node is recovering from an accepted data loss or a dropped frame. */
  readonly recovery?: RecoveryReport | undefined;
}

/** A node's progress in recovering from data loss. It counts towards a quorum only in recovered ranges. */
export interface RecoveryReport {
  /** How long ago the loss was accepted. */
  readonly forMs: number;
  /**
   * Ranges with other replicas, and how many have been repaired across all owners since the loss.
   */
  readonly ranges: number;
  readonly back: number;
  /** Ranges with no other replica, and their namespaces. Data lost there cannot be recovered. */
  readonly alone: number;
  readonly aloneIn: readonly string[];
  /** Set if the node accepted no loss, and only dropped the last frame of its log. */
  readonly droppedFrame?: boolean | undefined;
  /** Set along with `droppedFrame` if the cause is a start from a copy of the data directory. */
  readonly copied?: boolean | undefined;
  /** Ids of the owners that are down, and without which some ranges cannot be recovered. */
  readonly awaited: readonly string[];
}

/**
 * Selects the ranges to repair. Selectors are combined with AND; an empty scope selects every
 * range.
 */
export interface RepairScope {
  /** Name or id of an owner. */
  readonly node?: string | undefined;
  /** The tokens in [start, end). Wraps if `end` is not above `start`. */
  readonly range?: { readonly start: number; readonly end: number } | undefined;
  readonly key?: Uint8Array | undefined;
  /** Name of a namespace. */
  readonly namespace?: string | undefined;
}

/** A preview of a repair. */
export interface RepairPlanView {
  /** The number of selected ranges and slots. */
  readonly ranges: number;
  readonly slots: number;
  /** Ranges with an unavailable owner. They are repaired among the others and remain due. */
  readonly partial: number;
  /** Ranges that will fail, because no owner, or only one of several, is alive. */
  readonly blocked: number;
  /** The owners, each with its number of selected ranges. */
  readonly owners: readonly RepairOwnerView[];
  /** The repair rate limit. */
  readonly bytesPerSecond: number;
}

interface RepairOwnerView {
  readonly node: string;
  readonly ranges: number;
  readonly alive: boolean;
}

/**
 * The states of a repair job. `interrupted` means that it could not resume after its driver
 * restarted.
 */
export const REPAIR_JOB_STATES = ['running', 'done', 'failed', 'cancelled', 'interrupted'] as const;

export type RepairJobState = (typeof REPAIR_JOB_STATES)[number];

/** A manual repair, as reported by its driver. */
export interface RepairJobView {
  readonly id: string;
  /** Name of the driver. */
  readonly node: string;
  /** The scope, as text. */
  readonly scope: string;
  /** Present if the scope is limited to one namespace. */
  readonly namespace?: string | undefined;
  readonly state: RepairJobState;
  readonly startedAtMs: number;
  /** Running time, excluding the driver's downtime. */
  readonly tookMs: number;
  /** How many times the job resumed after a restart, and when it last did, if ever. */
  readonly restarts: number;
  readonly resumedAtMs?: number | undefined;
  /** Each range counts once, in however many namespaces it is repaired. */
  readonly ranges: number;
  /**
   * Progress as a number of ranges: `ranges` times the share of the bytes that is processed,
   * successfully or not.
   */
  readonly done: number;
  /** Processed ranges that differed, that lacked an owner, and that failed. */
  readonly repaired: number;
  readonly partial: number;
  readonly failed: number;
  /** Slots that differed, records and bytes sent, and dead records dropped. */
  readonly differing: number;
  readonly sent: number;
  readonly sentBytes: number;
  readonly dropped: number;
  /**
   * The current step and position, such as `hash` and `0x6b210000 n1 n2 n3`. Empty once the job has
   * ended.
   */
  readonly step: string;
  readonly at: string;
  /** Time since the last progress. */
  readonly idleMs: number;
  /** What blocks the job, or its last failure; otherwise empty. */
  readonly problem: string;
  /**
   * The current rate limit, and the owner that throttles the job with the reason. `slowedBy` is
   * empty at full rate.
   */
  readonly bytesPerSecond: number;
  readonly slowedBy: string;
  /** Owners that were unavailable when a range was repaired. */
  readonly away: readonly string[];
}

/** A request to a node's repair API. */
export type RepairCall =
  | { readonly action: 'plan' | 'start'; readonly scope: RepairScope }
  /** All jobs, or one. */
  | { readonly action: 'jobs'; readonly job: string | undefined }
  | { readonly action: 'cancel'; readonly job: string };

export interface RepairResult {
  /** Name of the responding node. */
  readonly node: string;
  readonly plan: RepairPlanView | undefined;
  readonly jobs: readonly RepairJobView[];
}
