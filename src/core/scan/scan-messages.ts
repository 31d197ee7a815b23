import type { Sibling } from '../operations.js';
import type { SlotRun } from '../repair/slot-map.js';
import type { RoutedCaller } from '../security/routed-caller.js';
import type { Version } from '../version/version.js';

/** Which keys a scan returns. Empty bytes do not restrict it. */
export interface ScanFilter {
  readonly prefix: Uint8Array;
  readonly tag: Uint8Array;
  /** Inclusive. Like `to`, it is a whole key and needs a hash tag. */
  readonly from: Uint8Array;
  /** Exclusive. */
  readonly to: Uint8Array;
  /** Ages count back from the first page of the scan. */
  readonly newerThanMs?: number | undefined;
  readonly olderThanMs?: number | undefined;
  /** Returns the same keys in descending order. It needs a hash tag. */
  readonly reverse?: boolean | undefined;
}

/** A client's request for one page. */
export interface ScanRequest extends ScanFilter {
  readonly namespace: string;
  readonly level: string;
  readonly keysOnly: boolean;
  /** Maximum entries. 0 leaves the choice to the node. */
  readonly pageSize: number;
  /** Empty for the first page. */
  readonly cursor: string;
  /** Without a cursor: skips the keys with a lower token. The page is paced like a later one. */
  readonly fromToken?: number | undefined;
  /** The token of an open snapshot in which to scan. */
  readonly snapshot?: string | undefined;
  /** Set only by a router: the client for whom it sends the request. */
  readonly caller?: RoutedCaller | undefined;
}

/** A live key. With siblings, the single-value fields describe the newest one. */
export interface ScannedKey {
  readonly key: Uint8Array;
  /** Empty if only keys were requested. */
  readonly value: Uint8Array;
  readonly sizeBytes: number;
  readonly version: Version;
  readonly expiresAtMs: number | undefined;
  /** `siblings` only, and only with values: all live values, oldest first. */
  readonly siblings?: readonly Sibling[] | undefined;
  readonly context?: Uint8Array | undefined;
}

/** One page of a scan. It may be empty even though more follow. */
export interface ScanResult {
  readonly entries: readonly ScannedKey[];
  /** Requests the next page. Empty after the last one. */
  readonly cursor: string;
  /** Requests this page again. */
  readonly startCursor: string;
  /** The share of the ring that is done, from 0 to 1. */
  readonly progress: number;
  /** Only for a hash tag in a serial namespace: whether this page is the whole scan, and so a snapshot. */
  readonly isSnapshot?: boolean | undefined;
  /** Confirms a reverse scan. A server that does not know the option ignores it. */
  readonly reverse?: boolean | undefined;
  /** Confirms a scan in a snapshot, for the same reason. */
  readonly cutMs?: number | undefined;
  readonly clusterId: string;
}

/** Asks a replica for the leading records that lie both in the runs and in [gte, lt). */
export interface PageRequestBody extends Pick<ScanFilter, 'prefix' | 'tag' | 'reverse'> {
  readonly kind: 'page';
  /** Ascending. A reverse scan has only one. */
  readonly runs: readonly SlotRun[];
  /** Data keys. */
  readonly gte: Uint8Array;
  readonly lt: Uint8Array;
  /** `open` lists the keys that open Paxos proposals would write, without their records. */
  readonly content: 'values' | 'heads' | 'open';
  /**
   * With `values`: the slots in which heads are enough, also of sibling sets. The page still ends
   * where a page of values would.
   */
  readonly digestRuns?: readonly SlotRun[] | undefined;
  /** The replica may stop after this many live records. */
  readonly limit: number;
  /** The replica may omit tombstones, and values that have expired by this time. */
  readonly liveAtMs?: number | undefined;
  /** From an earlier reply of this replica. It omits no record that it has stored since. */
  readonly sequence?: number | undefined;
  /** Asks only for the records of these data keys, dead or not. They are in the scan's order. */
  readonly keys?: readonly Uint8Array[] | undefined;
  /** Reads in this open snapshot. `open` then lists nothing, and fails if the replica refuses a key. */
  readonly snapshot?: { readonly id: number; readonly cutMs: number } | undefined;
}

/** A page request with the epoch at which the coordinator chose this replica. */
export interface PageRequest {
  readonly epoch: number;
  readonly namespace: number;
  readonly body: PageRequestBody;
}

/** A record or tombstone in a replica's page. */
export interface PagedCopy {
  readonly dataKey: Uint8Array;
  /**
   * The record, or only its head. A sibling set cannot be merged by its head, so it is sent with
   * each value replaced by its length as u32be.
   */
  readonly bytes: Uint8Array;
  /** Length of the whole record. */
  readonly length: number;
}

/** A replica's page. It holds the matching records before `until`, in the scan's order. */
export interface PageReply {
  readonly kind: 'paged';
  readonly copies: readonly PagedCopy[];
  readonly until: Uint8Array;
  /** The pause that the replica wants before the next page, for the sake of its other clients. */
  readonly restMs: number;
  /** The replica's expiry watermark. */
  readonly clockMs: number;
  /** Set if the replica has omitted dead records. None of them has a higher version. */
  readonly omitted?: Version | undefined;
  /** In a serial namespace: the store's last durable batch before the replica read the page. */
  readonly sequence?: number | undefined;
}
