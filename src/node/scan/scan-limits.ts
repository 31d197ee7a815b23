import { SLOT_COUNT } from '../../core/ring/token.js';

export const SCAN_LIMITS = {
  /** A page ends with the entry that reaches either limit. */
  pageEntries: 1_000,
  pageBytes: 1024 * 1024,
  /** The fewest live records that a page after the first asks of a replica. */
  leastRecords: 64,
  /** Maximum slots and nodes that a page covers, and separate runs that it asks of one node. */
  spanSlots: SLOT_COUNT / 8,
  nodes: 8,
  runs: 64,
  /** Keys with an open Paxos proposal in one page. Each takes a serial read. */
  openKeys: 32,
  /** Pages that a node coordinates at a time, and how many more may wait. */
  coordinated: { permits: 16, maxWaiting: 256 },
  /** Pages that a node reads at a time as a replica. */
  served: 128,
  /** Open `Scan` calls. A reader that has stalled holds one page in memory. */
  streams: 256,
  /** Slots that one page compares with the hash tree at a time, and how long it waits for them. */
  checksAtOnce: 8,
  checkMs: 400,
  /** The longest pause before a page. */
  restMs: 500,
} as const;

/**
 * What a replica spends on one page, by the load from its other clients. `records` includes
 * tombstones and keys that do not match. Small pages keep each turn of the event loop short.
 */
export const PAGE_BUDGETS = {
  none: { records: 2_000, bytes: SCAN_LIMITS.pageBytes, restsPerWork: 0 },
  served: { records: 100, bytes: 64 * 1024, restsPerWork: 16 },
  late: { records: 100, bytes: 64 * 1024, restsPerWork: 32 },
} as const;
