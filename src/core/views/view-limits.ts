/**
 * Bounds that keep the admin views linear in the number of members. Above `completeMembers`, a
 * report is brief: it lists a few peers, and counts the rest.
 */
export const VIEW_LIMITS = {
  /** Up to this many members, every report lists every peer. */
  completeMembers: 32,
  /** The same for a caller that asks for complete reports. More would exceed 4 MiB. */
  completeOnRequestMembers: 192,
  /** Up to this many members, a gossip view can list how each node sees each other node by name. */
  matrixMembers: 512,
  /** What a brief report lists: peers that are not up, hint targets, and namespaces. */
  briefPeersNotUp: 3,
  briefHintTargets: 8,
  briefNamespaces: 8,
  /** A gossip view with more groups of broken links merges them. */
  linkGroups: 64,
  /** A longer list of nodes is summarised, or shows the unusual ones first. */
  readableRows: 40,
  /** Nodes that a command or the dashboard asks at the same time. */
  nodesAtOnce: 16,
  /** Reports that a node requests in one turn of its event loop. */
  reportsAtOnce: 16,
  /** Reports per second that a node requests for all of its watches together. */
  watchReportsPerSecond: 250,
  /** A watch gets a tick at most once in this time per member, or once in `tickSlowestMs`. */
  tickMsPerMember: 1.5,
  tickSlowestMs: 1_800,
  /** Ranges that a node examines in one turn of its event loop. */
  rangesAtOnce: 1_024,
  /** Members whose rows or alerts it builds in one turn. */
  rowsAtOnce: 256,
} as const;
