import type { ErrorCode } from './errors.js';
import type { HotCountsQuery, HotPeriod } from './hot/hot-counts.js';
import type { KvError } from './errors.js';
import type { LatencyWindow, MeasuredWindow } from './latency/latency-views.js';
import type {
  ClusterMetadata,
  MetadataEntry,
  NodeDescriptor,
  NodeId,
} from './metadata/cluster-metadata.js';
import type { LogHistory } from './metadata/recoveries.js';
import type { Ballot } from './paxos/ballot.js';
import type { VerifiedLogin } from './security/rights.js';
import type { Author } from './security/security-state.js';
import type { TlsCheck } from './security/security-views.js';
import { proposalBytes, type SerialReply, type SerialRequest } from './serial/serial-messages.js';
import type { Stamp, Version } from './version/version.js';
import type { LinkFailureView } from './views/link-failures.js';
import type { NodeReport } from './views/node-views.js';
import type { RememberedRouter } from './views/router-views.js';

/**
 * The supported wire versions, sent in every hello. A new kind of request needs a new version, and
 * goes only to nodes that have it. A new field needs none, because a receiver ignores unknown ones.
 */
export const WIRE_VERSION = { min: 6, max: 6 } as const;

/** The handshake that both peers send on every connection. */
export interface Hello {
  /** Empty for a node that is still asking to join. */
  readonly clusterId: string;
  readonly nodeId: NodeId;
  readonly name: string;
  /** Number of times this node has started; its gossip generation. */
  readonly boot: number;
  /** 16 hex digits, new at each start. The same boot with a different nonce indicates a clone. */
  readonly nonce: string;
  /**
   * The store's durable sequence at startup. A value below that of an earlier boot indicates an old
   * disk image.
   */
  readonly sequence: number;
  readonly wireMin: number;
  readonly wireMax: number;
  /** Newest metadata format the sender knows. */
  readonly format: number;
  /** History of the sender's metadata log; absent if it has no log. */
  readonly history?: LogHistory | undefined;
  readonly lineage?: Lineage | undefined;
  /** The sender's address, for a receiver whose log does not list the sender yet. */
  readonly address?: { readonly host: string; readonly port: number } | undefined;
  /**
   * The member that the sender has dialled, and when the sender's data directory was first used, or 0
   * if it does not know. They show a node that it has taken that member's place.
   */
  readonly callee?: { readonly name: string; readonly callerSinceMs: number } | undefined;
}

/** The starts of a data directory, which show whether it continues the one that a peer has seen. */
export interface Lineage {
  /** Oldest first, including the current one. There may be gaps. */
  readonly starts: readonly PastStart[];
  /** The latest boot at which an operator accepted a rollback, or 0. */
  readonly acceptedBoot: number;
  /** The receiver checks the hello, but does not record the boot. */
  readonly isTentative: boolean;
}

/** The state in which a start found its data directory. */
export interface PastStart extends Pick<Hello, 'boot' | 'nonce' | 'sequence'> {
  readonly epoch: number;
}

// --- data: the hot path, batched per event-loop turn over one stream per peer ---

/** A record for a replica to merge into its store. */
export interface WriteRequest {
  readonly kind: 'write';
  /** Epoch of the replica plan that routed the write. */
  readonly epoch: number;
  readonly namespace: number;
  readonly key: Uint8Array;
  /** Encoded record: the same bytes as on disk. */
  readonly record: Uint8Array;
  /**
   * The record comes from a quorum read. It may replace a corrupt record, and finding a newer one
   * counts as success.
   */
  readonly repair: boolean;
  /** Not a live client write (a hint replay, for example), so it has lower priority. */
  readonly background?: boolean | undefined;
  /** Asks for `isNew` in the reply. */
  readonly reportsNew?: true | undefined;
}

/** Asks a replica for its record, or only for the version and checksum. */
export interface ReadRequest {
  readonly kind: 'read';
  readonly epoch: number;
  readonly namespace: number;
  readonly key: Uint8Array;
  readonly mode: 'value' | 'digest';
  /** Verifies the whole record on disk, past the record cache, also for a digest. */
  readonly skipsCache?: true | undefined;
  /** The level needs one replica, so a recovering one may serve the read as a last resort. */
  readonly needsOne?: true | undefined;
  /** Clock of the coordinator, which the replica merges. */
  readonly stamp: Stamp;
  /** The replica raises its expiry watermark to this time before it replies. */
  readonly expiredMs?: number | undefined;
}

/**
 * Discards a corrupt record because a quorum of the other replicas lacks the key. An intact record
 * is left alone.
 */
export interface DiscardRequest {
  readonly kind: 'discard';
  readonly epoch: number;
  readonly namespace: number;
  readonly key: Uint8Array;
}

/**
 * Asks an owner to apply a client's write to a sibling set. It replies `value` with the whole set,
 * once that is durable.
 */
export interface AssignRequest {
  readonly kind: 'assign';
  readonly epoch: number;
  readonly namespace: number;
  readonly key: Uint8Array;
  /** The output of `encodeSiblingWrite`. */
  readonly write: Uint8Array;
  /** Replaces the write's TTL. */
  readonly expiresAtMs?: number | undefined;
  /** With less time than this left, the owner refuses, because the next one has been asked. */
  readonly reservedMs?: number | undefined;
}

export type DataRequest =
  | WriteRequest
  | ReadRequest
  | DiscardRequest
  | AssignRequest
  | SerialRequest;

/** A replica that gets a write through a forwarder in its data centre. */
export interface ForwardTarget {
  readonly nodeId: NodeId;
  /**
   * The replica's boot that the coordinator is connected to. A reply from another boot does not
   * count.
   */
  readonly boot: number;
}

/** Returns the payload size of a request that may be forwarded, or undefined for any other. */
export function forwardedBytes(request: DataRequest): number | undefined {
  if (request.kind === 'write') return request.key.length + request.record.length;
  if (request.kind !== 'serial') return undefined;
  const { key, body } = request;
  const isWrite = body.kind === 'accept' || body.kind === 'offer' || body.kind === 'commit';
  return isWrite ? key.length + proposalBytes(body.proposal) : undefined;
}

/** Identifies a record without its bytes. Equal digests mean equal records. */
export interface RecordDigest {
  readonly version: Version;
  /** CRC-32C that the record carries. */
  readonly checksum: number;
  readonly tombstone: boolean;
  /** Absolute expiry time, so that `exists` can check it without the value. */
  readonly expiresAtMs: number | undefined;
  /** Length of the value. */
  readonly sizeBytes: number;
}

interface ReplicaTimes {
  readonly stamp: Stamp;
  /** The replica's expiry watermark, in the reply to a read. */
  readonly expiredMs?: number | undefined;
}

/** A replica's reply. `stamp` is the replica's clock after merging. */
export type DataReply =
  | SerialReply
  | {
      readonly kind: 'written';
      readonly stamp: Stamp;
      /**
       * Set only if the request had `reportsNew`: until this write, the replica had only older
       * versions.
       */
      readonly isNew?: true | undefined;
      /** The replica may have lost a newer version, so it does not vouch that this is the newest. */
      readonly isRecovering?: true | undefined;
    }
  /**
   * The replica has a newer version. The write was not applied and does not count as an
   * acknowledgement.
   */
  | { readonly kind: 'superseded'; readonly version: Version; readonly stamp: Stamp }
  | ({ readonly kind: 'value'; readonly record: Uint8Array | undefined } & ReplicaTimes)
  | ({ readonly kind: 'digest'; readonly digest: RecordDigest | undefined } & ReplicaTimes)
  /** The record fails its checksum, so it counts as neither present nor absent. */
  | { readonly kind: 'corrupt' }
  /** The replica plan predates the range's last change. `epoch` is the replica's applied epoch. */
  | { readonly kind: 'fenced'; readonly epoch: number }
  | { readonly kind: 'failed'; readonly code: ErrorCode | 'timeout'; readonly message: string };

// --- control: gossip and probes, over a separate connection ---

export interface EndpointDigest {
  readonly nodeId: NodeId;
  readonly boot: number;
  /** Highest known version of this endpoint, including the heartbeat. */
  readonly version: number;
  /** Identifies the nonce and the facts. Present only if `version` is a heartbeat. */
  readonly factsTag?: number | undefined;
}

/** A fact that a node publishes about itself. */
export interface EndpointFact {
  readonly name: string;
  readonly value: string;
  readonly version: number;
}

/** An endpoint's changes since the version that the peer reported. */
export interface EndpointDelta {
  readonly nodeId: NodeId;
  readonly boot: number;
  readonly nonce: string;
  readonly heartbeat: number;
  readonly facts: readonly EndpointFact[];
}

export type ControlRequest =
  | {
      readonly kind: 'gossip-digests';
      readonly digests: readonly EndpointDigest[];
      /** False when `digests` is a rotating subset of a larger table. */
      readonly complete: boolean;
      readonly wallMs: number;
    }
  | { readonly kind: 'gossip-deltas'; readonly deltas: readonly EndpointDelta[] }
  | { readonly kind: 'probe' }
  /** Asks the receiver to probe a third node. */
  | { readonly kind: 'probe-for'; readonly nodeId: NodeId; readonly timeoutMs: number };

/**
 * A node's version time and expiry watermarks. Each is sent only while it is ahead of the node's
 * clock, and is 0 otherwise.
 */
export interface TimesAhead {
  readonly versionMs: number;
  /** The highest expiry watermark that the node knows, and the highest former one. */
  readonly expiredMs: number;
  readonly formerExpiredMs: number;
}

export type ControlReply =
  | {
      readonly kind: 'gossip-deltas';
      readonly deltas: readonly EndpointDelta[];
      /** The endpoints that the receiver wants deltas for, starting from these versions. */
      readonly wanted: readonly EndpointDigest[];
      readonly wallMs: number;
      readonly ahead?: TimesAhead | undefined;
    }
  | { readonly kind: 'ok' }
  | { readonly kind: 'alive'; readonly wallMs: number; readonly ahead?: TimesAhead | undefined }
  | { readonly kind: 'probed'; readonly alive: boolean };

// --- meta: the metadata log, joins and status reports; unary ---

/** The last value an acceptor accepted for an epoch. */
export interface AcceptedEntry {
  readonly ballot: Ballot;
  readonly entry: MetadataEntry;
}

export type MetaRequest =
  | {
      readonly kind: 'prepare';
      readonly epoch: number;
      readonly ballot: Ballot;
      /** Set when a majority of the voters is lost. Every member then takes part, voter or not. */
      readonly recovery?: boolean | undefined;
      /**
       * History of the sender's log. Every log request carries it, so that a recovery is detected
       * on existing connections too.
       */
      readonly history?: LogHistory | undefined;
    }
  | {
      readonly kind: 'accept';
      readonly epoch: number;
      readonly ballot: Ballot;
      readonly entry: MetadataEntry;
      readonly recovery?: boolean | undefined;
      readonly history?: LogHistory | undefined;
    }
  /** Tells a node that an entry is decided. */
  | {
      readonly kind: 'learn';
      readonly entry: MetadataEntry;
      readonly history?: LogHistory | undefined;
    }
  /** Asks for the log after an epoch. */
  | {
      readonly kind: 'pull';
      readonly after: number;
      readonly history?: LogHistory | undefined;
    }
  /** A new node asks to become a member. */
  | {
      readonly kind: 'join';
      readonly member: NodeDescriptor;
      readonly vnodes: number;
      /** Set by the receiver: checks the sender's connection against its latest metadata. */
      readonly authenticate?: (() => KvError | undefined) | undefined;
    }
  /** Requests the receiver's report, to build a cluster-wide view. */
  | {
      readonly kind: 'report';
      readonly brief?: BriefRequest | undefined;
      /** Asks for these measurements instead. */
      readonly latency?: readonly LatencyWindow[] | undefined;
    }
  /** Asks the receiver to dial these nodes over TLS. */
  | { readonly kind: 'tls-check'; readonly nodeIds: readonly NodeId[] }
  /** Asks for the counts of the receiver's busiest keys. */
  | { readonly kind: 'hot-counts'; readonly query: HotCountsQuery }
  /** A forwarded admin call. */
  | { readonly kind: 'admin'; readonly call: AdminCall };

/** The peers that the author of a report cannot dial for one cause. */
export interface ReportedLinks extends LinkFailureView {
  readonly nodeIds: readonly NodeId[];
  /** Replaces `nodeIds` in a report with packed liveness: the peers are packed as down. */
  readonly members?: Uint8Array | undefined;
}

/** Asks for a report whose size does not grow with the cluster. */
export interface BriefRequest {
  /** Identifies the sender's list of members. */
  readonly membersHash: number;
  /** Nodes whose liveness and hints the report must list. */
  readonly about: readonly NodeId[];
}

/** An admin API call, in the encoding that clients use. */
export interface AdminCall {
  readonly method: string;
  readonly request: Uint8Array;
  /** The call changes state, so it may have taken effect even if the response is lost. */
  readonly order: boolean;
  /** The client whose rights apply. Absent for a node's own calls. */
  readonly by?: Author | undefined;
  /** Absent for an anonymous client. */
  readonly login?: VerifiedLogin | undefined;
}

export type MetaReply =
  | { readonly kind: 'promised'; readonly accepted: AcceptedEntry | undefined }
  | { readonly kind: 'accepted' }
  /** A higher ballot was promised. */
  | { readonly kind: 'rejected'; readonly ballot: Ballot }
  /** The receiver is not at the epoch that the request needs. `epoch` is its applied epoch. */
  | { readonly kind: 'behind'; readonly epoch: number }
  | { readonly kind: 'decided'; readonly entry: MetadataEntry }
  | {
      readonly kind: 'log';
      /** Sent when the requested entries have been trimmed. */
      readonly snapshot: ClusterMetadata | undefined;
      readonly entries: readonly MetadataEntry[];
    }
  | { readonly kind: 'joined'; readonly clusterId: string; readonly epoch: number }
  | {
      readonly kind: 'report';
      readonly report: NodeReport;
      /** With a brief report: the packed liveness of each member, if both nodes have the same. */
      readonly liveness?: Uint8Array | undefined;
      readonly brokenLinks?: readonly ReportedLinks[] | undefined;
      /** Absent if no router has recently reported to the node. */
      readonly routers?: readonly RememberedRouter[] | undefined;
    }
  | { readonly kind: 'hot-counts'; readonly periods: readonly HotPeriod[] }
  | { readonly kind: 'latency'; readonly windows: readonly MeasuredWindow[] }
  | ({ readonly kind: 'tls-checked' } & TlsCheck)
  | { readonly kind: 'admin'; readonly response: Uint8Array }
  | { readonly kind: 'ok' };
