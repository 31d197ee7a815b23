import type { KvError } from '../core/errors.js';
import type { AdminCall, DataReply, DataRequest } from '../core/messages.js';
import type { MetadataChange, NodeAddresses, NodeId } from '../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../core/metadata/cluster-view.js';
import type { Requester } from '../core/security/requester.js';
import type { EventSink } from '../core/views/event-views.js';
import type { GossipActivity } from '../core/views/gossip-views.js';
import type { LinkFailureView } from '../core/views/link-failures.js';
import type { LivenessState, PeerLivenessView } from '../core/views/node-views.js';
import type { TaskGroup } from '../env/task-group.js';
import type { PeerLink } from '../env/transport.js';
import type { MeasuredEnv } from '../measures/thread-sampler.js';

/**
 * The interfaces between node services. Each is implemented in one folder and wired in
 * `wiring/`. Through them, a service can also call one in a higher layer.
 */

/**
 * What most services of a node need. The wiring passes it whole, and every other dependency by
 * name. No service uses one of these names for anything else.
 */
export interface NodeContext extends MeasuredEnv {
  readonly ownId: NodeId;
  /** The name of this node. */
  readonly name: string;
  readonly metadata: MetadataService;
  readonly liveness: LivenessService;
  readonly peers: PeerDirectory;
  readonly readiness: Readiness;
  readonly events: EventSink;
  readonly tasks: TaskGroup;
}

/** The fields of the context that one service uses. A test supplies only these. */
export type ContextParts<Name extends keyof NodeContext> = Pick<NodeContext, Name>;

/** The authoritative cluster state, up to the epoch that this node has applied (node/metadata). */
export interface MetadataService {
  /** Undefined until the node belongs to a cluster. */
  current(): ClusterView | undefined;
  /** Resolves when the epoch is applied. @throws KvError KV_EPOCH_CHANGED on timeout */
  catchUp(epoch: number, remainingMs: number): Promise<ClusterView>;
  /** Learns what a majority of the voters has applied. @throws KvError KV_NO_VOTER_MAJORITY */
  syncWithVoters(remainingMs: number): Promise<void>;
  /**
   * Ensures that the cluster is open for data, proposing `open` if needed.
   * @throws KvError KV_NO_VOTER_MAJORITY
   */
  open(remainingMs: number): Promise<ClusterView>;
  /**
   * Proposes the change that `decide` computes from the latest state, retrying after each lost race
   * until it commits. `decide` returns undefined if no change is needed. `by` asked for the
   * change, and must have the right to it in the state that the entry applies to.
   * @throws KvError KV_NO_VOTER_MAJORITY, KV_FORBIDDEN, or any error from `decide`
   */
  change(
    decide: (view: ClusterView) => MetadataChange | undefined | Promise<MetadataChange>,
    remainingMs: number,
    by?: Requester,
  ): Promise<ClusterView>;
  /** Calls the listener when new epochs are applied. Returns a function that unsubscribes it. */
  subscribe(listener: (view: ClusterView) => void): () => void;
}

/** Why this node cannot dial a peer. */
export interface PeerLinkFailure extends LinkFailureView {
  /** The peer is known to run, so the failure is not just that of a crash or a restart. */
  readonly isLasting: boolean;
}

/**
 * This node's view of which nodes are alive, and why (node/membership). It never determines
 * ownership.
 */
export interface LivenessService {
  stateOf(nodeId: NodeId): LivenessState;
  /**
   * Whether a node's disk has failed, so that it serves no data even if it is up. If only its store
   * failed, it still applies metadata entries.
   */
  hasFailed(nodeId: NodeId): boolean;
  /** Whether a node, possibly this one, runs from an image or a copy and does not vote yet. */
  abstains?(nodeId: NodeId): boolean;
  /** Whether a node, possibly this one, has reported that its disk is too full for writes. */
  isFull?(nodeId: NodeId): boolean;
  livenessOf(nodeId: NodeId): PeerLivenessView | undefined;
  /** Returns why this node cannot dial a peer, if it has tried and failed. */
  linkFailure(nodeId: NodeId): PeerLinkFailure | undefined;
  peerLiveness(): readonly PeerLivenessView[];
  /**
   * Returns the addresses gossiped by a node, which may be this one. If undefined, use the
   * addresses in the metadata.
   */
  addressesOf(nodeId: NodeId): NodeAddresses | undefined;
  activity?(): GossipActivity;
  /** Returns the number of gossip rounds since startup. */
  round(): number;
  /** Returns the time between gossip rounds. */
  intervalMs(): number;
  /**
   * Returns the local clock's offset from the cluster median, positive if ahead. Undefined until a
   * peer has replied.
   */
  clockOffsetMs(): number | undefined;
}

/**
 * Links to peers by node id, using the latest address from gossip or metadata (node/membership).
 */
export interface PeerDirectory {
  /** Undefined for an unknown or removed node. */
  linkTo(nodeId: NodeId): PeerLink | undefined;
  nameOf(nodeId: NodeId): string;
}

/** Handles data requests from peers and from the local coordinator (node/replica). */
export interface ReplicaService {
  /** `done` is called exactly once, possibly before this returns. */
  handle(request: DataRequest, remainingMs: number, done: (reply: DataReply) => void): void;
}

/** A record that some replicas have not acknowledged. */
export interface MissedWrite {
  readonly targets: readonly NodeId[];
  readonly namespace: number;
  readonly token: number;
  readonly key: Uint8Array;
  /** The encoded record. */
  readonly record: Uint8Array;
}

/** Stores missed writes as hints until they can be delivered (node/hints). */
export interface HintSink {
  /**
   * Calls `done` once, with true if every target's hint is durable. If a hint cannot be stored, its
   * slot is marked dirty for repair.
   */
  keep(missed: MissedWrite, done?: (kept: boolean) => void): void;
}

/**
 * Handles an encoded admin call on this node.
 * @throws KvError the same errors as a direct client call
 */
export type HandleAdminCall = (call: AdminCall, remainingMs: number) => Promise<Uint8Array>;

/** Reports whether the node may serve, and if not, why. */
export interface Readiness {
  /** Returns the error to reply with, or undefined if the node is serving. */
  notReady(): KvError | undefined;
  /** Like `notReady`, but for client requests, which a drained node also rejects unless `asReplica`. */
  refusesClients(asReplica?: boolean): KvError | undefined;
  /**
   * Like `notReady`, but for metadata votes. A node still votes while it drains and after its store
   * has failed.
   */
  refusesToVote(): KvError | undefined;
  /**
   * Stops all acknowledgements until a restart, for example after a failed write or fsync, or when
   * a clone is detected.
   */
  fail(error: KvError): void;
}
