import { PACE } from '../pace-limits.js';
import { SLOT_COUNT } from '../ring/token.js';

export const SCAN_LIMITS = {
  /** A page ends with the entry that reaches either limit. */
  pageEntries: 1_000,
  pageBytes: 1024 * 1024,
  /** The time for a page of a call without a deadline. Many streams may resume at once. */
  pageMs: 10_000,
  /** The fewest live records that a page after the first asks of a replica. */
  minRecords: 64,
  /** Maximum slots and nodes that a page plans for, and separate runs that it asks of one node. */
  spanSlots: SLOT_COUNT / 8,
  nodes: 8,
  runs: 64,
  /**
   * If those nodes fill less than this share of a page, the page continues with a wide read: one
   * that asks all prompt nodes of its data centres.
   */
  sparseShare: 1 / 8,
  /** Wide reads that a node coordinates at a time, and the open requests of each. */
  wideReads: 4,
  wideRequests: 32,
  /** A wide read goes on without a node that takes longer. */
  wideReplyMs: 500,
  /** Keys with an open Paxos proposal in one reply. */
  openKeys: 256,
  /** Partitions of one page that are being written. Each takes a serial read. */
  snapshots: 32,
  /** The most live records that a page reads to keep a serial partition whole. */
  partitionRecords: 10_000,
  /** It gives that up after this many replies with only dead records. */
  emptyReplies: 4,
  /** What an omitted record counts against a page's budget. */
  omittedShare: 1 / 4,
  /** Pages that a node coordinates at a time, and how many more may wait. */
  coordinated: { permits: 16, maxWaiting: 256 },
  /** Pages that a node reads at a time as a replica. */
  served: 128,
  /** Open `Scan` calls, and open `Changes` calls. */
  streams: 256,
  /** The memory for their pages in a router's worker. A node derives its own from `--memory`. */
  budgetBytes: 128 * 1024 * 1024,
  /** A feed's page up to this size never waits for memory. */
  smallPageBytes: 16 * 1024,
  /** The share of that memory that is kept for calls which arrive behind unread pages. */
  spareShare: 1 / 16,
  /** The longest wait for memory before a call starves. `unserved` applies if its user has no page. */
  patienceMs: { shortCallMs: 10_000, unserved: 30_000, max: 300_000 },
  /**
   * How long a page may stay unread while a call starves, by that call's deadline.
   * `alike` applies between calls of one connection with similar deadlines.
   */
  unreadMs: { min: 1_000, max: 5_000, alike: 30_000 },
  /** The client pressure from which the pages of one hash tag are small too. */
  busyPressure: 0.25,
  /** A scan is a request, and waits for no turn, until it is this old. */
  requestMs: 500,
  /** The longest pause before a page. */
  restMs: 500,
} as const;

/** What a replica spends on one page. `records` includes the keys that do not match. */
export interface PageBudget {
  readonly records: number;
  readonly bytes: number;
}

/** Returns what fits into some short turns, and at most what an idle node reads. */
export function pageBudget(turns: number): PageBudget {
  return {
    records: Math.min(2_000, Math.floor(128 * turns)),
    bytes: Math.min(SCAN_LIMITS.pageBytes, Math.floor(PACE.pages.turnBytes * turns)),
  };
}
