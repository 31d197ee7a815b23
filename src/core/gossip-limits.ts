/** Limits for gossip and failure detection. Sizes are in bytes, times in milliseconds. */
export const GOSSIP_LIMITS = {
  /** The default and bounds of `--gossip-interval`. */
  intervalMs: 1_000,
  intervalMinMs: 100,
  intervalMaxMs: 5_000,
  fanout: 3,
  messageBytes: 64 * 1024,
  probeMs: 500,
  indirectProbes: 3,
  /** Phi over this makes a node suspect (about 3.5 s of silence at the normal rate). */
  suspectPhi: 1.5,
  /** A node is down after this much silence, if probes also fail. See `scaledMs`. */
  downAfterMs: 6_000,
  /** Consecutive failed probe rounds needed to mark a node down. */
  failedProbeRounds: 3,
  /**
   * A link is broken if its peer still sends heartbeats this long after it failed. That is longer
   * than a crash goes unnoticed. See `scaledMs`.
   */
  brokenLinkMs: 4_000,
  /** A refusal counts after this long, because a change of certificates causes brief ones. */
  refusedLinkMs: 1_000,
  /** New heartbeats needed to mark a suspect or down node up. */
  upAfterHeartbeats: 2,
  /** How long the tombstone of a departed node is gossiped. */
  departedGossipMs: 3 * 24 * 3_600_000,
  /** Timeout for one exchange of digests and deltas with a peer. */
  exchangeMs: 2_000,
  /** Outgoing exchanges in flight, at most one per peer. */
  exchanges: 16,
  /** Rounds for which a state change is sent with priority. */
  hotRounds: 12,
  /** Facts per endpoint, and the maximum size of a fact's name or value. */
  facts: 32,
  factBytes: 1024,
  /**
   * Interval between suspicion checks. A timer that fires more than `stallMs` late means that the
   * local event loop paused.
   */
  suspicionTickMs: 250,
  stallMs: 250,
  /** Minimum interval between probes of a silent node. See `scaledMs`. */
  probeAgainMs: 1_000,
  /** Concurrent probe rounds, and concurrent indirect probes on behalf of peers. */
  probeRounds: 64,
  probesForOthers: 64,
  /** How long a starting node keeps asking its peers to use it. */
  announceStartMs: 3_000,
  /** Peers that a stopping node notifies directly. The rest find out through gossip. */
  stoppingFanout: 64,
  /**
   * With more down peers than this, a link to one is closed after `downLinkRounds` without use. It
   * would otherwise delay the reconnection of other links.
   */
  downLinks: 16,
  downLinkRounds: 10,
  /** Peers whose clocks count towards the median: those that were read last. */
  clockPeers: 128,
  /** A node gossips its store sequence at intervals of one second for each this many members. */
  membersPerSequenceSecond: 128,
  /** Exchanges, and probe rounds, that a node keeps for the dashboard. */
  keptContacts: 32,
  /** Nodes that get their own phi gauge. */
  phiGauges: 64,
} as const;

/**
 * Scales a timer from the default gossip interval to `intervalMs`. Timeouts do not scale, because
 * they depend on the network.
 */
export function scaledMs(
  timer: 'brokenLinkMs' | 'downAfterMs' | 'probeAgainMs' | 'suspicionTickMs',
  intervalMs: number,
): number {
  return (GOSSIP_LIMITS[timer] * intervalMs) / GOSSIP_LIMITS.intervalMs;
}
