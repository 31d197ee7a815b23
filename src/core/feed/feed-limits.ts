const MIB = 1024 * 1024;

export const FEED_LIMITS = {
  /** The bounds of a namespace's settings. */
  retentionMs: { min: 1_000, max: 365 * 86_400_000 },
  sizeBytes: { min: 4096, default: 1024 * MIB },
  /** A feed takes at most this share of a node's free space, but may always take `smallBytes`. */
  freeShare: 1 / 10,
  smallBytes: MIB,
  trimEveryMs: 1_000,
  /** Notes in one entry, and entries that are read or deleted together. */
  entryNotes: 128,
  pageEntries: 256,
  /** The most notes that a node examines for one reply, whether or not they match. */
  examinedNotes: 8_192,
  /** Notes that a consumer requests at a time: from all nodes together, and from one. */
  requestedNotes: { total: 12_000, min: 16, max: 2_000 },
  /** Notes that all consumers of a node request at a time. */
  queuedNotes: 48_000,
  /** How long a node holds a request for notes while it has none, and how many it holds. */
  pollMs: 10_000,
  heldPolls: 4_096,
  /** The time for a reply beyond that wait, and for the read of one key. */
  replyMs: 1_000,
  /** The pause before a node that failed is asked again. */
  retryMs: 250,
  /**
   * How long changes gather between the pages of a consumer that keeps up, and how long the page
   * then waits for the members' notes. A page costs more than the few changes in it.
   */
  gatherMs: { min: 50, max: 500 },
  collectMs: 4,
  /** How long the last page before a pause waits for the other replicas' notes of its changes. */
  settleMs: 25,
  /** A note this much later than its version comes from a sweep, a repair or a handover. */
  lateNoteMs: 1_000,
  /** Beside clients, the time to gather grows while the event loop's busy share is in this range. */
  gatherUtilisation: { from: 0.5, to: 0.75 },
  /** The pause before a node looks again for notes that match a request. */
  rereadMs: 20,
  /** The longest that a page waits for a change. */
  pageWaitMs: 5_000,
  /** The default time for a page: a node may wait for a change, and then another may replace it. */
  pageMs: 10_000,
  /** How often a snapshot checks that the changes since its start are still there. */
  probeEveryMs: 10_000,
  /** Keys that one consumer reads at a time, and how many such full waves a node runs at a time. */
  reads: 256,
  waves: 8,
  /** Consumers that a node coordinates, and how long it keeps the state of a silent one. */
  streams: 256,
  streamIdleMs: 30_000,
  /** Delivered keys that a node remembers to drop repeats: for all consumers, and for one. */
  recentKeys: { total: 400_000, max: 100_000 },
  workers: 4_096,
  /** Notes that a leaving node hands over in one step. */
  handoverNotes: 50_000,
  /** What the metadata keeps for each feed. An older cursor tolerates fewer lost nodes. */
  layouts: 8,
  handovers: 512,
} as const;
