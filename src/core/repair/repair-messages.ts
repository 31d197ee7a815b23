import type { Hash64 } from '../../stdx/hash64.js';
import type { InheritRequestBody, NotesReply, NotesRequestBody } from '../feed/feed-messages.js';
import type { LeafHashes } from '../hash-tree/leaf-hashes.js';
import type { LeafRun } from '../hash-tree/leaf-runs.js';
import type { KeyBounds, Span } from '../hash-tree/spans.js';
import type { RecordDigest } from '../messages.js';
import type { PageRequestBody, PageReply } from '../scan/scan-messages.js';
import type { ListedCopy } from './compare-copies.js';
import type { CutOffRun } from './cut-offs.js';
import type { NamespaceSlots, SlotRun, ValuedRun } from './slot-map.js';
import type { PartRun } from './slot-parts.js';

/** A record sent from one replica to another. */
export interface SentCopy {
  readonly dataKey: Uint8Array;
  /** Encoded: the same bytes as on disk. */
  readonly record: Uint8Array;
  /** Set if `record` is compressed: how much longer it is without compression. */
  readonly savedBytes?: number | undefined;
}

/** A dead record, identified by its listed digest. */
export interface DroppedCopy {
  readonly dataKey: Uint8Array;
  readonly digest: Pick<RecordDigest, 'version' | 'checksum'>;
}

/** Makes a `scan` a step of a pass over the source's log, which may cover several namespaces. */
export interface LogScan {
  /** The id of the node that asks. It has one pass at a time. */
  readonly driver: string;
  /** Begins a pass for these slots. Empty asks for its next page. */
  readonly wanted: readonly NamespaceSlots[];
  /** How many leading samples the gainers have. The first page starts at the last of them. */
  readonly held: number;
}

interface LogScanned {
  /** In the first reply: the namespaces that the pass covers, and some of its data keys in its order. */
  readonly namespaces: readonly number[];
  readonly samples: readonly Uint8Array[];
  readonly isLast: boolean;
}

/** Cut-offs up to which a repair has made a replica complete. */
export interface CutOffRaise {
  readonly cutOffs: readonly CutOffRun[];
  /** Whether no owner has them yet, so that the replica's own clock must allow them too. */
  readonly isNew: boolean;
  /** The replica must not have restarted since `begin`. */
  readonly boot: number;
}

/** A request from the repair driver to a replica, about slots that both own at one epoch. */
export type RepairRequestBody =
  /** Checks that the replica can take part, and fetches its purge watermarks. */
  | { readonly kind: 'begin'; readonly runs: readonly SlotRun[] }
  /**
   * Purges the tombstones of these slots, up to the replica's own cut-offs. This removes most
   * differences caused by purge timing.
   */
  | {
      readonly kind: 'settle';
      /** The slots, with their delete cut-offs. */
      readonly watermarks: readonly ValuedRun[];
      readonly onlyExpired?: boolean | undefined;
      /** Applied before the purge, and also in moving slots. */
      readonly raise?: CutOffRaise | undefined;
      /** Cursor from the previous reply; undefined for the first request. */
      readonly after: Uint8Array | undefined;
    }
  /** Requests one hash per piece of the runs, as split by `splitRuns`. */
  | { readonly kind: 'hashes'; readonly runs: readonly LeafRun[]; readonly pieces: number }
  /** Requests part sums for as many leading slots as time allows. */
  | {
      readonly kind: 'sums';
      readonly slots: readonly number[];
      /** The seed of the sums' hashes. It is new for each request. */
      readonly seed: Hash64;
    }
  /** Requests a page of a slot's spans. */
  | {
      readonly kind: 'spans';
      readonly slot: number;
      /** The `next` of the previous reply; undefined for the first request. */
      readonly from: Uint8Array | undefined;
    }
  /** Lists one slot's records in key order, starting after a key. */
  | {
      readonly kind: 'list';
      readonly slot: number;
      readonly after: Uint8Array | undefined;
      /** The parts to list, ascending. Empty means the whole slot. */
      readonly parts: readonly PartRun[];
      /** Only the keys in this range. */
      readonly range?: KeyBounds | undefined;
      /** Further slots to list from their start. */
      readonly more?: readonly { readonly slot: number; readonly parts: readonly PartRun[] }[];
    }
  /** Fetches the records of as many leading keys as fit. */
  | { readonly kind: 'fetch'; readonly dataKeys: readonly Uint8Array[] }
  /** Streams all records of the slots in key order, after a key, to a node that has none of them. */
  | {
      readonly kind: 'scan';
      readonly runs: readonly SlotRun[];
      readonly after: Uint8Array | undefined;
      /** Maximum reply size, except that one record always fits. */
      readonly pageBytes: number;
      /** With it, `runs` is empty. */
      readonly log?: LogScan | undefined;
    }
  /** A page of a client's scan. It shares the repair connection, away from live requests. */
  | PageRequestBody
  | NotesRequestBody
  | InheritRequestBody
  /** Writes missing records and drops dead ones. */
  | {
      readonly kind: 'apply';
      readonly copies: readonly SentCopy[];
      readonly drops: readonly DroppedCopy[];
      /** The ids of the nodes in its data centre that the receiver forwards the copies to. */
      readonly forwardTo?: readonly string[] | undefined;
      /** The copies are new writes from a backup: they show no loss, and may not use the disk reserve. */
      readonly restores?: boolean | undefined;
    }
  /**
   * Reports that all owners were in sync `agoMs` ago and are complete up to `watermarkMs`. The replica
   * may raise its watermark if it has not restarted since `begin`.
   */
  | {
      readonly kind: 'complete';
      readonly runs: readonly SlotRun[];
      /** The delete cut-off. 0 leaves both unchanged. */
      readonly watermarkMs: number;
      readonly expiredMs?: number | undefined;
      readonly boot: number;
      readonly agoMs: number;
    }
  /**
   * Asks the replica to repair the slots soon, regardless of the schedule, and to report when it
   * last did.
   */
  | {
      readonly kind: 'mend';
      readonly runs: readonly SlotRun[];
      /**
       * Any repair started after this time, taken from an earlier reply, is enough. Undefined
       * requires one that starts after this request.
       */
      readonly since: MonotonicTime | undefined;
    };

/** A time on one process's monotonic clock. */
export interface MonotonicTime {
  readonly boot: number;
  readonly nowMs: number;
}

/** The load that clients put on a node. */
export interface ClientLoad {
  /** Whether the node is serving clients, and whether they wait longer than usual. */
  readonly state: 'none' | 'served' | 'late';
  /** How busy clients keep the node: 0 on an almost idle node, 1 on a busy one. */
  readonly pressure: number;
  /** The share of its time that the node gives to this work. Absent means all of it. */
  readonly share?: number | undefined;
}

/** A repair query with its epoch and namespace. */
export interface RepairRequest {
  /** Epoch at which the driver determined the owners. */
  readonly epoch: number;
  readonly namespace: number;
  readonly body: RepairRequestBody;
}

export type RepairReply =
  | PageReply
  | NotesReply
  | {
      readonly kind: 'begun';
      readonly boot: number;
      /** The delete cut-offs, and the expiry cut-offs that are set. */
      readonly watermarks: readonly ValuedRun[];
      readonly expired?: readonly ValuedRun[] | undefined;
      /** Its clock has not been compared, so it may issue old versions, and no cut-off may rise. */
      readonly isClockUnconfirmed?: boolean | undefined;
      /** The replica lost data in these slots and has not fully recovered. */
      readonly hasLost: boolean;
      /** With `hasLost`: the replica only dropped the last frame of its log. */
      readonly droppedFrame?: boolean | undefined;
      /** The replica is sending hints to an owner of these slots, or is receiving hints. */
      readonly hasHints: boolean;
    }
  | {
      readonly kind: 'settled';
      readonly dropped: number;
      /** Cursor at which the request's time budget ran out; undefined when finished. */
      readonly until: Uint8Array | undefined;
    }
  | {
      readonly kind: 'hashes';
      readonly hashes: LeafHashes;
      /** For each piece, the number of records in its slots that have spans. Empty if none has. */
      readonly records: readonly number[];
    }
  | {
      readonly kind: 'spans';
      /** Empty while the replica is still dividing the slot. */
      readonly spans: readonly Span[];
      /** The start of the next span; undefined at the end of the slot. */
      readonly next: Uint8Array | undefined;
    }
  /**
   * Sums for one or more leading slots. Undefined for a large slot.
   */
  | { readonly kind: 'sums'; readonly slots: readonly (LeafHashes | undefined)[] }
  | {
      readonly kind: 'listed';
      readonly copies: readonly ListedCopy[];
      /** Data keys of unreadable records, which count as neither present nor absent. */
      readonly unreadable: readonly Uint8Array[];
      /** The slot's purge watermark, taken after the slot was read. */
      readonly watermarkMs: number;
      /** Takes its place while the replica recovers from a rollback. See `withNewestImages`. */
      readonly imageMs?: number | undefined;
      /** The last key read; undefined at the end of the slot. */
      readonly until: Uint8Array | undefined;
      /** The listings of as many leading further slots as fit. */
      readonly more?: readonly ListedReply[];
    }
  /**
   * Undefined for a missing or unreadable record. Large records may leave the list shorter than
   * requested.
   */
  | { readonly kind: 'fetched'; readonly records: readonly (Uint8Array | undefined)[] }
  /** As many records as fit, skipping unreadable ones. */
  | {
      readonly kind: 'scanned';
      readonly copies: readonly SentCopy[];
      /** The last key read; undefined at the end of the slots. */
      readonly until: Uint8Array | undefined;
      readonly clients: ClientLoad;
      /** Absent if the source declines to read its log in order. */
      readonly log?: LogScanned | undefined;
    }
  | {
      readonly kind: 'applied';
      /** Bytes in the store's queue after the request. */
      readonly queuedBytes: number;
      /** The nodes of `forwardTo` that have applied the copies. */
      readonly forwarded?: readonly string[] | undefined;
      readonly clients: ClientLoad;
    }
  | { readonly kind: 'completed' }
  | {
      readonly kind: 'mended';
      readonly boot: number;
      /** This process's monotonic time when it received the request. */
      readonly nowMs: number;
      /**
       * Per run, the start time of the last repair across all owners that this process completed,
       * or -1 if none.
       */
      readonly beganMs: readonly number[];
    };

export type ListedReply = Extract<RepairReply, { readonly kind: 'listed' }>;
