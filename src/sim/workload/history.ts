/** A client operation and its result, as the checkers see them. */
export interface HistoryOperation {
  /** Index in start order, from 0. */
  readonly id: number;
  readonly client: string;
  readonly kind: 'put' | 'delete' | 'get' | 'exists';
  readonly key: string;
  /** The name of the consistency level. */
  readonly level: string;
  /** A put's value, which is unique in the history. */
  readonly value: string | undefined;
  readonly ttlMs: number | undefined;
  /** A read's bound on the age of a cached copy. */
  readonly maxStaleMs?: number | undefined;
  /** The caller uses no library, so it sends no version and has no cache. */
  readonly isUnary?: boolean | undefined;
  /**
   * The first version that the client gave a write. A different version in the response means that
   * it was restamped.
   */
  readonly stamped: HistoryVersion | undefined;
  /** The last and highest version that the client gave the write. */
  readonly lastStamped: HistoryVersion | undefined;
  /** Position among all starts and ends. This is a total order, even within one millisecond. */
  readonly startAt: number;
  /** The position at which a cached read was called, once a checker has moved its start back. */
  readonly calledAt?: number | undefined;
  /** Virtual time. */
  readonly startMs: number;
  /**
   * Lowest node wall clock at the start. The operation must not read a value that had expired by
   * then, and a put's TTL must not count from an earlier time.
   */
  readonly lowestWallMs: number;
  /** How far the clocks had been set back before a put with a TTL. */
  readonly setBackMs?: number;
  /** Undefined while pending, including when the run ends first. */
  readonly end: HistoryEnd | undefined;
}

/** How an operation ended. */
export interface HistoryEnd {
  readonly at: number;
  readonly ms: number;
  /**
   * Upper bound on node clocks so far. A value that expires later must not be missing.
   */
  readonly highestWallMs: number;
  /** Only tombstones and expired values up to this timestamp may have been purged. */
  readonly forgottenMs: number;
  /** Takes its place for expired values, if they are purged early. */
  readonly expiredForgottenMs?: number | undefined;
  readonly result: HistoryResult;
}

export type HistoryResult =
  | {
      readonly kind: 'written';
      readonly version: HistoryVersion;
      /** For a merged write, the version that was replicated in its place. */
      readonly overwrittenBy?: HistoryVersion | undefined;
    }
  | {
      readonly kind: 'read';
      readonly found: boolean;
      /** Undefined when nothing was found, and for `exists`. */
      readonly value: string | undefined;
      /** Version of the record or tombstone that was read, or undefined if there was none. */
      readonly version: HistoryVersion | undefined;
      readonly expiresAtMs: number | undefined;
      /** The age of the copy that answered a cached read. */
      readonly ageMs?: number | undefined;
    }
  | {
      readonly kind: 'failed';
      /**
       * `not_applied` never takes effect. An `unknown` write may take effect at any time after its
       * start.
       */
      readonly outcome: 'not_applied' | 'unknown';
      readonly code: string;
    };

/** A version, ordered as in the store: by ms, then logical counter, then writer. */
export interface HistoryVersion {
  readonly ms: number;
  readonly logical: number;
  readonly writerHi: number;
  readonly writerLo: number;
}

/** A rule violation in a history or a cluster. */
export interface Violation {
  /** The rule's name, as listed in `docs/internals/scenarios.md`. */
  readonly rule: RuleName;
  /** One sentence on what happened and why it is wrong. */
  readonly message: string;
  /** The affected key, if any. */
  readonly key: string | undefined;
  /** Ids of the operations involved, in timeline order. */
  readonly operations: readonly number[];
  /** Virtual time of detection. */
  readonly atMs: number;
}

export type RuleName =
  | 'acknowledged-write-lost'
  | 'read-went-back'
  | 'behind-own-history'
  | 'value-never-written'
  | 'expired-value-returned'
  | 'expired-early'
  | 'not-linearizable'
  | 'wrong-repeat-mark'
  | 'books-differ'
  | 'level-not-met'
  | 'level-unavailable'
  | 'never-succeeds'
  | 'left-data-centre'
  | 'not-converged'
  /** A node still holds unowned data long after a ring change. */
  | 'left-over'
  | 'feed-differs'
  | 'feed-went-back'
  | 'feed-false-gap'
  | 'false-death'
  | 'healed-wrongly'
  | 'clock-stuck'
  | 'lone-clock-followed'
  | 'status-unreadable'
  | 'queue-over-bound'
  | 'work-over-budget'
  | 'work-starved'
  | 'backlog-grows'
  | 'disk-stays-full'
  | 'waits-for-ever'
  | 'works-for-ever'
  | 'assertion'
  | 'metadata-diverged'
  | 'hint-forgotten'
  | 'hint-never-ends'
  | 'missed-without-hint'
  | 'impostor-voted'
  | 'grid-differs'
  | 'index-differs'
  | 'tombstones-pile-up'
  | 'floor-broken';
