/**
 * Per-process limits, which may differ between nodes. Cluster-wide limits are in `settings.ts`.
 * Sizes are in bytes, times in milliseconds.
 */
export const LIMITS = {
  keyBytes: 2048,
  /** Larger values are rejected regardless of the cluster setting. */
  valueBytesHard: 16 * 1024 * 1024,
  /** Concurrent values of one key in siblings mode. */
  siblings: 100,
  nodeNameLength: 64,
  /** Namespaces per cluster, including the default one. */
  namespaces: 256,
  /** Maximum replication factor per data centre. */
  replicationMax: 9,
  /** Maximum default TTL: 100 years. */
  defaultTtlMaxMs: 100 * 365 * 86_400_000,
  /** How long a namespace change waits to reach all live nodes. */
  namespacePropagationMs: 3_000,
  vnodesMin: 1,
  vnodesMax: 256,
  /** Tokens of all members together: one for every second slot. */
  ringTokens: 524_288,
  /** Maximum number of nodes that a new cluster, or a script, can wait for. */
  initialNodesMax: 10_000,

  /** Bytes queued towards one peer before `overloaded`. */
  peerQueueBytes: 16 * 1024 * 1024,
  /** Bytes of admitted requests in flight, across all peers and clients of a node. */
  nodeQueueBytes: 64 * 1024 * 1024,
  /** Bytes of requests that one client session may have in flight. */
  sessionQueueBytes: 16 * 1024 * 1024,
  /** Maximum size of a stream message. Larger values are sent separately, in chunks. */
  streamMessageBytes: 256 * 1024,
  /**
   * Maximum message size in a client session, unless the link recently proved fast. Each message
   * counts as progress, so an operation succeeds on any link that carries one message within
   * `requestMs`.
   */
  sessionMessageBytes: 64 * 1024,
  /**
   * Requests and replies per frame, chunked or not. Nodes and clients send at most 4096, because
   * each counts as at least 64 bytes.
   */
  frameFields: 16_384,
  /**
   * Fields of a request on the client port, nested ones included. The second limit is for methods
   * that only operators or admins may call, such as a restore's batch. The largest transaction fits
   * the third, which needs a login.
   */
  requestFields: 4_096,
  operatorRequestFields: 16_384,
  transactionFields: 131_072,
  /** gRPC's own receive limit, kept at its default. */
  grpcReceiveBytes: 4 * 1024 * 1024,
  /** Receive limit for admin responses, some of which have a row per member or range. */
  adminReceiveBytes: (16 + 2) * 1024 * 1024,
  /**
   * Receive limit between peers. It must hold the metadata snapshot of a full ring, and the largest
   * record, because repair never splits one.
   */
  peerReceiveBytes: (16 + 2) * 1024 * 1024,
  /** The range of the default `--max-clients`. */
  clientsMin: 1024,
  clientsMax: 32_768,
  /** Concurrent watches per node. */
  watchStreams: 32,
  /** Health watches, and reflection streams, per connection. A node has `--max-clients` of each. */
  standardStreams: 32,
  /** Calls in progress per connection, including those that never send a request. Others wait. */
  connectionCalls: 4096,
  /** Concurrent admin calls that a node forwards to other nodes. */
  adminForwards: 64,
  /**
   * Requests per second at which a node counts as serving clients. A node that warms up samples
   * them every `clientSampleMs`, and one without background work every `clientQuietMs`.
   */
  clientRequests: 10,
  clientSampleMs: 1_000,
  clientQuietMs: 10_000,
  /**
   * The pressure that a node reports rises from 0 to 1 while clients take between `from` and `to` of
   * its time. A request counts as at most `clientRequestMs`, and as one more per `clientRequestBytes`.
   */
  clientBusyShare: { from: 0.05, to: 0.35 },
  clientRequestMs: 0.5,
  clientRequestBytes: 32 * 1024,
  /** Maximum age of the reported store size. */
  loadRefreshMs: 10_000,

  /** How often a node checks for plan work, and the driver checks whether the plan can advance. */
  planPollMs: 1_000,
  /** A plan that makes no progress for this long raises an alert. */
  planStalledMs: 5 * 60_000,
  /** Default rate limit for streaming to a node that gains ranges: about what 10 Gbit/s carries. */
  planBytesPerSecond: 1024 ** 3,
  /** Allowed range of that rate limit. */
  planMinBytesPerSecond: 64 * 1024,
  planMaxBytesPerSecond: 16 * 1024 ** 3,
  /** Range groups that a node moves concurrently, each from its own sources. */
  planGroupsAtOnce: 16,
  /** Streams that a node lists in its report. It counts the others. */
  planStreamsListed: 3,
  /** Gaining nodes that the driver asks for progress at once. */
  planReportsAtOnce: 32,
  /** Bounds on how long a machine must be down before healing removes it. */
  healMinAfterMs: 5_000,
  healMaxAfterMs: 30 * 24 * 3_600_000,
  /** Time for a reboot. Healing waits this long after an outage changes, unless it is set to less. */
  healSettleMs: 5 * 60_000,
  /** While a machine is down, healing collects reports this far apart, times the number of nodes. */
  healCheckMsPerNode: 50,

  requestMs: 2_000,
  clientTotalMs: 5_000,
  /**
   * Operations queued in one client, and the bytes of their keys and values. Each operation adds
   * 2.4 KB of overhead, so the limit is reached before a default heap runs out.
   */
  clientQueuedOperations: 500_000,
  clientQueuedBytes: 1024 ** 3,
  /** Memory for the copies of cached reads, in one client or one worker of a router. */
  readCacheBytes: 16 * 1024 * 1024,
  /** The largest `maxStaleMs` that a request can carry: 49 days. */
  staleMaxMs: 0xffff_ffff,
  dialMs: 2_000,
  /** Attempts to restore broken connections, across all peers of a node or nodes of a client. */
  redialsPerSecond: 40,
  redialBurst: 64,
  /** Idle nodes that one operation dials while it looks for a connected one. */
  clientDials: 5,
  /**
   * A replica is late after this many times the usual reply time. It always has `lateReplicaMinMs`,
   * and the time that values of the usual size take at `lateReplicaBytesPerMs`.
   */
  lateReplicaFactor: 4,
  lateReplicaMinMs: 2,
  lateReplicaBytesPerMs: 32 * 1024,
  /** The size of a coordinator's hedge budget. Each hedged replica request costs a token. */
  replicaHedgeTokens: 100,
  /**
   * A replica that answers nothing for this long is silent, and is replaced without a hedge token.
   * Also the wait for a replica before replies are measured.
   */
  silentReplicaMs: 50,
  /**
   * The least silence after which a write is sent again without its forwarder. It grows by the time
   * that the write takes at `forwarderBytesPerMs`.
   */
  forwarderSilentMs: 100,
  forwarderBytesPerMs: 4 * 1024,
  /** How long a coordinator prefers other forwarders to one that was slow or failed. */
  forwarderMemoryMs: 10_000,
  /** Bytes of unanswered writes that a node forwards: in all, and to one replica. */
  forwardQueueBytes: 48 * 1024 * 1024,
  forwardReplicaBytes: 16 * 1024 * 1024,
  /** The time between the trial reads of a late replica. It doubles with each. */
  trialMinMs: 20,
  trialMaxMs: 1_000,
  /** A replica stops being late if nothing confirms it for this long. A trial read times out sooner. */
  lateMemoryMs: 3_000,
  /**
   * A client treats a node as stalled after no less than `stallMinMs` of silence. It waits
   * `stallUnmeasuredMs` for a kind of operation whose reply time it has not measured yet.
   */
  stallMinMs: 5,
  stallUnmeasuredMs: 250,
  /** How often a session that runs transactions shows that its server is busy, and not silent. */
  busyFrameMs: 250,
  /**
   * After a stall this long, a client also uses other data centres and nodes that it must dial. It
   * probes the stalled node every `silentNodeProbeMs` until it responds.
   */
  stallFailoverMs: 250,
  silentNodeProbeMs: 1_000,
  /**
   * After a node's stall, a client prefers other nodes for as long as the stall lasted, up to this
   * limit. The node first has to work through its queue.
   */
  catchUpMaxMs: 1_000,
  /** A new process runs uncompiled code, so clients raise its share of operations over this time. */
  warmUpMs: 60_000,
  /** The largest value or transaction that a client hedges. */
  hedgeBytesMax: 64 * 1024,
  /** Hedges that a client may send at once, before successes have to pay for more. */
  clientHedgeBurst: 256,
  /** How long a client stops preferring a node that is not ready. */
  notReadyRestMs: 1_000,
  /** How long a client spares a node hedges and probes after it has refused for lack of processor time. */
  starvedMemoryMs: 5_000,
  /**
   * Minimum retry budget per second. A client with little traffic earns no retries from its
   * successes.
   */
  retriesPerSecond: 10,
  /** Granularity of a coordinator's hedges and deadlines, which fire at most this late. */
  timerStepMs: 1,
  /** Maximum number of times a superseded write is restamped. */
  restamps: 32,
  /** The time between the flights of a hot key, and the longest wait for a flight to finish. */
  flightGapMs: 2,
  flightOverdueMs: 20,
  /** The most flights that one write of a hot key joins. After that, it is sent alone. */
  writeFlights: 8,
  /**
   * From `spreadFromPerSecond` reads of a key, a coordinator tells clients to spread them. A
   * coordinator that is not a replica of the key sees only a part of the spread reads, so it keeps
   * telling clients down to `spreadUntilPerSecond`.
   */
  spreadFromPerSecond: 2_000,
  spreadUntilPerSecond: 200,
  /** The last records of hot keys that a coordinator keeps, and their bytes. */
  keptHotRecords: 256,
  keptHotBytes: 16 * 1024 * 1024,
  /** Maximum number of times an operation is replanned after a placement change. */
  replans: 4,
  /**
   * Corrupt records healed concurrently in the background. Others wait for the next read of their
   * key.
   */
  backgroundHeals: 64,
  /** Backoff after a failed heal. It doubles with each failure, up to `healAgainMaxMs`. */
  healAgainMs: 1_000,
  healAgainMaxMs: 8_000,
  /** Failed heals tracked for backoff. */
  failedHealsRemembered: 1_024,
  /**
   * Bytes of acknowledged writes still waiting for their remaining replicas. Above this, those
   * replicas get hints immediately.
   */
  hintWaitingBytes: 16 * 1024 * 1024,
  /** Hints per read, and targets that a node replays to concurrently. */
  hintPage: 256,
  hintReplays: 8,
  /**
   * How often a node looks for targets to replay to, and the delay after a target fails to accept
   * its hints.
   */
  hintTickMs: 1_000,
  hintAgainMs: 2_000,
  /** How long hints wait for the other targets in their data centre, to cross the link together. */
  hintGatherMs: 5_000,
  /** Consecutive failed batches after which a replay stops, to be retried later. */
  hintRefusals: 3,
  /** Interval between events that report stored hints. */
  hintEventMs: 60_000,
  /**
   * Bytes of client requests that a node coordinates concurrently. The rest of `nodeQueueBytes` is
   * reserved for peers.
   */
  clientQueueBytes: 48 * 1024 * 1024,
  drainMs: 10_000,
  /**
   * Timeout for comparing clocks with peers at startup, and the retry interval for silent peers.
   */
  clockCompareMs: 3_000,
  clockRequestMs: 100,

  /** Peers whose last boot is recorded, to detect clones and old disk images. */
  peersRemembered: 16_384,
  /**
   * Delay before persisting a peer's new boot, delay before persisting a higher sequence, and peers
   * per batch.
   */
  peerMemorySoonMs: 500,
  peerMemoryLaterMs: 5_000,
  peerMemoryBatch: 128,

  /** Events kept in the ring buffer of a node. */
  events: 5_000,
  /** Log entries kept beyond the snapshot for peers that pull. */
  metadataEntriesKept: 256,
  /** Metadata entries in one reply to a pull. */
  metadataPullEntries: 64,
  /** Timeouts for one pull and for sending one decided entry. */
  metadataPullMs: 1_000,
  metadataLearnMs: 1_000,
  /** A pull may return a snapshot, so it gets at least this long for each member. */
  metadataPullMemberMs: 5,
  /** Members to which a decided entry is sent concurrently. */
  metadataLearnsAtOnce: 32,
  /** Timeout for the first ballot. It doubles with each further ballot. */
  metadataBallotMs: 500,
  /**
   * Queue limit for votes and entries waiting for the disk, and for changes waiting to be proposed.
   */
  metadataWaiting: 256,
  /** Peers asked in one attempt to catch up. */
  metadataPullPeers: 8,
  /**
   * Each voter after the first waits this long, multiplied by its rank, before doing log upkeep.
   */
  metadataUpkeepMs: 1_000,
  /**
   * How far ahead of the clock the durable ceiling is reserved. After a crash the clock starts at
   * the ceiling, so this must stay well below `clockSkewMaxMs`. Otherwise peers would refuse to
   * restamp above the first records written after the restart.
   */
  hlcReserveMs: 4_000,
  /** How long a load balancer gets to take Redis clients off a node that is about to go. */
  balancerNoticeMs: 5_000,
  /**
   * How often the ceiling is raised. The disk can stall for the rest of the reserve before
   * timestamps lag the wall clock.
   */
  hlcTickMs: 1_000,
} as const;
