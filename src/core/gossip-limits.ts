/** Bounds of gossip and of the detection of failures by it. Sizes in bytes, times in milliseconds. */
export const GOSSIP_LIMITS = {
  intervalMs: 1_000,
  fanout: 3,
  messageBytes: 64 * 1024,
  probeMs: 500,
  indirectProbes: 3,
  /** Phi over this makes a node suspect (about 3.5 s of silence at the normal rate). */
  suspectPhi: 1.5,
  /** Nothing heard for this long, and failed probes, make it down. */
  downAfterMs: 6_000,
  /** Rounds of probes in a row without an answer that make it down. */
  failedProbeRounds: 3,
  /** Fresh heartbeats that bring a suspect or down node up again. */
  upAfterHeartbeats: 2,
  /** How long the tombstone of a departed node is gossiped. */
  departedGossipMs: 3 * 24 * 3_600_000,
  /** One exchange of digests and deltas with one peer. */
  exchangeMs: 2_000,
  /** Exchanges that a node has begun and not finished; at most one per peer. */
  exchanges: 16,
  /** Rounds for which a change of state is sent ahead of everything else. */
  hotRounds: 12,
  /** Facts that one endpoint states, and bytes of the name or the value of one. */
  facts: 32,
  factBytes: 1024,
  /** How often suspicions are judged; a timer later than `stallMs` means that the own event loop stood still. */
  suspicionTickMs: 250,
  stallMs: 250,
  /** Least time between two probes of one silent node. */
  probeAgainMs: 1_000,
  /** Rounds of probes under way, and probes made for others. */
  probeRounds: 64,
  probesForOthers: 64,
  /** Peers that a stopping node tells itself; gossip tells the rest. */
  stoppingTold: 64,
  /** Nodes whose phi is a metric of its own. */
  phiGauges: 64,
} as const;
