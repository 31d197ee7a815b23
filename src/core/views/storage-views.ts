import type { RecoveryReport } from '../repair/repair-views.js';
import type { CorruptionReport } from './damage-views.js';
import type { JobView } from './job-views.js';
import type { LogFigures } from './log-views.js';
import type { PinnedSpace } from './pinned-views.js';
import type { TombstoneUsage } from './usage-views.js';

/** A node's report on its store. */
export interface StorageView {
  readonly node: string;
  readonly shards: readonly ShardView[];
  readonly diskFreeBytes?: number | undefined;
  readonly diskReserveBytes: number;
  /** Space that the node holds besides its records, largest first. */
  readonly pinned: readonly PinnedSpace[];
  /** Why the node is read-only, or empty. */
  readonly writesRefused: string;
  readonly jobs: readonly StorageJobView[];
  readonly cleanups?: CleanupsView | undefined;
  /** Set only while the node is recovering from an accepted data loss. */
  readonly recovery?: RecoveryReport | undefined;
}

/** The jobs by which a node is giving space back. */
export interface CleanupsView {
  readonly rows: readonly JobView[];
  /** The last job of each kind, if it has ended since the node started. */
  readonly ended: readonly JobView[];
  /** The part of the log's garbage that they will free. */
  readonly garbageBytes: number;
}

export interface ShardView {
  readonly name: string;
  /** Record log statistics; undefined for a release without a record log. */
  readonly log?: LogFigures | undefined;
  /** The table levels. With a record log, the tables hold the index. */
  readonly levels: readonly LevelFigures[];
  readonly memoryBytes: number;
  /** Bytes of the records that the node owns, with their keys. */
  readonly loadBytes: number;
  /** Key and value bytes written since startup. */
  readonly writtenBytes: number;
  /** Disk bytes written per byte of `writtenBytes`. Undefined until there is enough data. */
  readonly writeAmplification?: number | undefined;
  /** Share of records that are tombstones. Undefined until both are counted. */
  readonly tombstoneShare?: number | undefined;
  /** Absent while they are being counted. */
  readonly tombstones?: TombstoneUsage | undefined;
  /** The stored size of the records over `loadBytes`. */
  readonly compressionRatio?: number | undefined;
  readonly sequence: number;
  readonly gridComplete: boolean;
  readonly scrub: ScrubView;
  readonly rotten: CorruptionReport;
}

/** One level of tables. Only levels that hold data or have been written to are listed. */
export interface LevelFigures {
  readonly level: number;
  readonly files: number;
  readonly bytes: number;
  /** Counts compactions into this level since startup. LevelDB rounds to whole MiB. */
  readonly readBytes: number;
  readonly writtenBytes: number;
}

/** Progress and findings of the scrub, which slowly reads every record. */
export interface ScrubView {
  /** Share of the current pass that is done, 0..1. */
  readonly progress: number;
  readonly beganAtMs: number;
  /** Target duration of one pass. */
  readonly cycleMs: number;
  /** When the last full pass ended; undefined before the first. */
  readonly endedAtMs?: number | undefined;
  /** Records read in that pass. */
  readonly endedRecords: number;
  /** Counted since the process started. */
  readonly records: number;
  readonly rotten: number;
  /** Parts of the store that could not be read at all. */
  readonly unreadable: number;
}

export type StorageJobKind = 'flush' | 'compact' | 'verify';

/** An action on a storage job. Starting a job that is already running returns that job. */
type StorageJobAction = 'start' | 'status' | 'stop';

/** The tokens in [start, end). Wraps if `end` is not above `start`. */
export interface TokenSpan {
  readonly start: number;
  readonly end: number;
}

export interface StorageJobRequest {
  readonly kind: StorageJobKind;
  readonly action: StorageJobAction;
  /** Undefined means the whole store. */
  readonly range: TokenSpan | undefined;
}

/** The progress or result of a storage job on one node. It does not survive a restart. */
export interface StorageJobView {
  readonly node: string;
  readonly kind: StorageJobKind;
  /** `none`: no such job has run since startup. */
  readonly state: 'none' | 'running' | 'done' | 'stopped' | 'failed';
  readonly range?: TokenSpan | undefined;
  readonly beganAtMs: number;
  readonly tookMs: number;
  /** Approximate total and completed bytes. Both are 0 if the store is too small to estimate. */
  readonly totalBytes: number;
  readonly doneBytes: number;
  /** Total and completed parts of the job. */
  readonly parts: number;
  readonly doneParts: number;
  /** Bytes before and after the job: tables, and for a compaction the record log too. */
  readonly beforeBytes: number;
  readonly afterBytes: number;
  /** Why it failed, or empty. */
  readonly reason: string;
  readonly verdict?: VerdictView | undefined;
}

/** The result of verifying the hash tree against the records. */
export interface VerdictView {
  /** Pages of 512 slots that were compared. Pages without records may be skipped. */
  readonly pages: number;
  /** The number of slots whose hash does not match their records, and the first few of them. */
  readonly differing: number;
  readonly slots: readonly number[];
  /** Slots with records that cannot be read. */
  readonly unreadable: number;
  /** Pages that are not computed yet. */
  readonly unknown: number;
}

/** A node's tombstones, and why they have not been purged. */
export interface TombstonesView {
  readonly node: string;
  readonly atMs: number;
  readonly graceMs: number;
  readonly namespaces: readonly NamespaceTombstones[];
}

export interface NamespaceTombstones {
  readonly namespace: string;
  readonly tombstones: number;
  /** False while the node is still counting, if `tombstones` is only a lower bound. */
  readonly isCounted: boolean;
  /** As in `TombstoneUsage`. Absent while they are being counted. */
  readonly expired?: number | undefined;
  readonly deletes?: number | undefined;
  readonly bytes?: number | undefined;
  /** Timestamp of the oldest tombstone that a short search found, if any. */
  readonly oldestMs?: number | undefined;
  /** Its grace period, and the age at which its expired values go if that differs. */
  readonly graceMs?: number | undefined;
  readonly expiredAgeMs?: number | undefined;
  /** Slots that the node owns, and how many have a purge watermark of 0. */
  readonly slots: number;
  readonly slotsAtZero: number;
  /**
   * The lowest watermark of these slots, or 0 if there is none yet. No newer tombstone is purged.
   */
  readonly floorMs: number;
  /** Sorted by watermark, lowest first. */
  readonly ranges: readonly HeldRange[];
}

/** Ranges with the same owners, and what holds back their purge watermark. */
export interface HeldRange {
  readonly start: number;
  readonly end: number;
  /** Number of ranges with these owners. */
  readonly ranges: number;
  readonly owners: readonly string[];
  readonly floorMs: number;
  /**
   * Why the watermark cannot advance.
   *
   * - `owner-away`: an owner is not responding, and advancing needs all owners.
   * - `not-repaired`: the owners have not been synchronised yet, or not since a tombstone fell due.
   * - `grace`: the owners are in sync, but no tombstone is old enough yet.
   */
  readonly heldBy: 'owner-away' | 'not-repaired' | 'grace';
  /** Unavailable owners. */
  readonly away: readonly string[];
  /** Owners with a full disk. The watermark stays below the records that they miss. */
  readonly full: readonly string[];
  /** When the owners were last in sync, or first known to this node. Undefined if unknown. */
  readonly repairedAtMs?: number | undefined;
}
