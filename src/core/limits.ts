/**
 * Bounds of one process that two nodes need not agree on; bounds that they must agree on are in `settings.ts`.
 * Sizes in bytes, times in milliseconds.
 */
export const LIMITS = {
  keyBytes: 2048,
  /** A value beyond this is refused whatever the cluster setting says. */
  valueBytesHard: 16 * 1024 * 1024,
  nodeNameLength: 64,
  /** Namespaces of a cluster, the default one included. */
  namespaces: 256,
  /** Copies in one data centre that a namespace may ask for. */
  replicationMax: 9,
  /** The longest default life of values: a hundred years. */
  defaultTtlMaxMs: 100 * 365 * 86_400_000,
  /** A change of namespaces waits so long until all nodes that are up have heard of it. */
  namespaceSpreadMs: 3_000,
  vnodesMin: 1,
  vnodesMax: 256,

  /** Bytes queued towards one peer before `overloaded`. */
  peerQueueBytes: 16 * 1024 * 1024,
  /** Bytes of requests admitted and not yet answered, over all peers and clients of a node. */
  nodeQueueBytes: 64 * 1024 * 1024,
  /** Bytes of requests that one client session may have in flight. */
  sessionQueueBytes: 16 * 1024 * 1024,
  /** A stream message is cut at this size; larger values travel in a message of their own, in chunks. */
  streamMessageBytes: 256 * 1024,
  /** The same of sessions with clients, unless the line has just shown that it is fast. Each message shows that the line works, so an operation gets through where one takes less than `requestMs`. */
  sessionMessageBytes: 64 * 1024,
  /** Requests and answers in one frame, chunked or not. Nodes and clients send at most 4096: each counts as 64 bytes at least. */
  frameFields: 16_384,
  /** gRPC's own receive limit, kept at its default. */
  grpcReceiveBytes: 4 * 1024 * 1024,
  /** The same of a listener for peers: a repair moves records whole, one larger than its batches alone. */
  peerReceiveBytes: (16 + 2) * 1024 * 1024,
  /** Client sessions and watches that a node serves at once. */
  clientStreams: 1024,
  watchStreams: 32,
  /** Admin calls of clients that a node passes on to other nodes at once. */
  adminForwards: 64,
  /** A node serves clients when they ask so often per second; it is looked at so often, and they wait when its event loop is late by more than this, or twice what is usual. */
  clientRequests: 10,
  clientLookMs: 1_000,
  clientLateMs: 2,
  clientLateMostMs: 10,
  /** What is seen in so long a time without work that gives way is usual, and the least of so many looks during one. */
  clientQuietMs: 10_000,
  clientUsualLooks: 30,
  /** How old the size of the store that is shown may be. */
  loadRefreshMs: 10_000,

  /** How often a node looks what a plan asks of it, and whoever drives it whether the next step may come. */
  planLookMs: 1_000,
  /** A plan that has not come on for so long is an alert: it waits for something, or somebody. */
  planStalledMs: 5 * 60_000,
  /** Records are moved to one that gains a range at this rate at most. */
  planBytesPerSecond: 64 * 1024 * 1024,
  /** What it may be limited to. */
  planLeastBytesPerSecond: 64 * 1024,
  planMostBytesPerSecond: 16 * 1024 ** 3,
  /** Groups of ranges that one node moves at once: most of a small one is waiting for answers. */
  planGroupsAtOnce: 3,

  requestMs: 2_000,
  clientTotalMs: 5_000,
  /** Operations, and bytes of their keys and values, that wait in one client until others are answered. An operation takes 2.4 KB beside them: the bound comes before the end of the usual heap. */
  clientQueuedOperations: 500_000,
  clientQueuedBytes: 1024 ** 3,
  dialMs: 2_000,
  /** A value replica silent for this long gets one full read elsewhere. */
  silentReplicaMs: 50,
  /** A replica that was silent is asked last for this long, unless it answers before. */
  silentPenaltyMs: 1_000,
  /** A node that owes a client an answer for this long is not asked first, until it answers; so often it is asked whether it does. */
  silentNodeMs: 250,
  silentNodeAskMs: 1_000,
  /** A node that is not ready for clients is not asked first again before this. */
  notReadyRestMs: 1_000,
  /** Retries that a client may always make, in a second: one that asks little earns none by its successes. */
  retriesPerSecond: 10,
  /** Granularity of the deadlines of operations: they fire this late at most. */
  timerStepMs: 5,
  /** Times that one write is stamped again above what superseded it. */
  restamps: 32,
  /** Times that one operation is planned again after the placement changed under it. */
  replans: 4,
  /** Corrupt copies healed at once in the background; more wait for the next read of their key. */
  backgroundHeals: 64,
  /** A corrupt copy that could not be healed is not tried again for this long; doubled with each further failure, up to the greatest. */
  healAgainMs: 1_000,
  healAgainMaxMs: 8_000,
  /** Corrupt copies of which it is known that they could not be healed. */
  failedHealsRemembered: 1_024,
  /** Bytes of acknowledged writes that wait for the answers of their last replicas; beyond it these get hints at once. */
  hintWaitingBytes: 16 * 1024 * 1024,
  /** Hints read at once, and targets to which a node replays at once. */
  hintPage: 256,
  hintReplays: 8,
  /** How often a holder looks whom it may replay to, and how long it waits after a target did not take its hints. */
  hintTickMs: 1_000,
  hintAgainMs: 2_000,
  /** Batches in a row that a target does not take before its replay ends, to begin again later. */
  hintRefusals: 3,
  /** How often the hints that were kept are told as an event. */
  hintEventMs: 60_000,
  /** Bytes of client requests that a node coordinates at once; the rest of `nodeQueueBytes` is for its peers. */
  clientQueueBytes: 48 * 1024 * 1024,
  drainMs: 10_000,
  /** A node that starts compares its clock with its peers for at most this long, and asks those that are silent so often. */
  clockCompareMs: 3_000,
  clockAskMs: 100,

  /** Nodes whose last start is remembered, to tell clones and old disk images. */
  peersRemembered: 16_384,
  /** A new start of a peer is written this soon, a higher sequence of it later, so many of them in one batch. */
  peerMemorySoonMs: 500,
  peerMemoryLaterMs: 5_000,
  peerMemoryBatch: 1_024,

  /** Events kept in the ring buffer of a node. */
  events: 5_000,
  /** Log entries kept beyond the snapshot for peers that pull. */
  metadataEntriesKept: 256,
  /** Metadata entries in one reply to a pull. */
  metadataPullEntries: 64,
  /** One pull, and one telling of a decided entry. */
  metadataPullMs: 1_000,
  metadataLearnMs: 1_000,
  /** Decided entries told to so many members at once. */
  metadataLearnsAtOnce: 32,
  /** Time for the voters to answer a first ballot; it doubles with each further one. */
  metadataBallotMs: 500,
  /** Votes and entries that wait for the disk, and changes that wait for their turn. */
  metadataWaiting: 256,
  /** Peers asked in one attempt to catch up. */
  metadataPullPeers: 8,
  /** A voter other than the first waits for so long, times its place, before it does the upkeep of the log. */
  metadataUpkeepMs: 1_000,
  /**
   * How far ahead of the clock its durable ceiling is reserved. After a crash the clock begins at the ceiling, so this
   * must stay well below `clockSkewMaxMs`, or the peers would refuse to stamp above the first records written then.
   */
  hlcReserveMs: 4_000,
  /** How often the ceiling is raised; a disk may stall for the rest of the reserve before stamps lag behind the wall. */
  hlcTickMs: 1_000,
} as const;
