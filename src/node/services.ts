import type { KvError } from '../core/errors.js';
import type { AdminCall, DataReply, DataRequest } from '../core/messages.js';
import type {
  ClusterMetadata,
  MetadataChange,
  Namespace,
  NodeId,
  NodeAddresses,
} from '../core/metadata/cluster-metadata.js';
import type { OwnerMap, Owners } from '../core/rebalance/owners.js';
import type { Placement } from '../core/ring/placement.js';
import type { Ring } from '../core/ring/ring.js';
import type { Token } from '../core/ring/token.js';
import type { Requester } from '../core/security/requester.js';
import type { Stamp, Version } from '../core/version/version.js';
import type { EventView } from '../core/views/event-views.js';
import type { LinkFailureView } from '../core/views/link-failures.js';
import type { LivenessState, PeerLivenessView } from '../core/views/node-views.js';
import type { PeerLink } from '../env/transport.js';

/**
 * The interfaces between node services. Each is implemented in one folder and wired in
 * `node-services.ts`. Services depend on each other only through these interfaces.
 */

/**
 * One epoch of cluster metadata and the data derived from it. A view is immutable and is replaced
 * when an entry is applied.
 */
export interface ClusterView {
  readonly metadata: ClusterMetadata;
  readonly ring: Ring;
  /** Returns a namespace's replica sets on the current ring, built once per epoch and namespace. */
  placementOf(namespace: Namespace): Placement;
  /** Returns a namespace's owners. Namespaces with equal replication share the object. */
  ownerMapOf(namespace: Namespace): OwnerMap;
  /** Returns a token's owners, both now and after the running plan. */
  ownersOf(namespace: Namespace, token: Token): Owners;
  /**
   * The ring after the running plan, available from `prepare` on. Undefined if there is no plan.
   */
  readonly planned: PlannedView | undefined;
}

/** The ring and replica placement after a plan. */
export interface PlannedView {
  readonly ring: Ring;
  placementOf(namespace: Namespace): Placement;
}

/** The authoritative cluster state, up to the epoch that this node has applied (node/metadata). */
export interface MetadataService {
  /** Undefined until the node belongs to a cluster. */
  current(): ClusterView | undefined;
  /** Resolves when the epoch is applied. @throws KvError KV_EPOCH_CHANGED on timeout */
  catchUp(epoch: number, remainingMs: number): Promise<ClusterView>;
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
    decide: (view: ClusterView) => MetadataChange | undefined,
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
  /** Whether a node, possibly this one, was rolled back and does not vote on metadata yet. */
  abstains?(nodeId: NodeId): boolean;
  livenessOf(nodeId: NodeId): PeerLivenessView | undefined;
  /** Returns why this node cannot dial a peer, if it has tried and failed. */
  linkFailure(nodeId: NodeId): PeerLinkFailure | undefined;
  peerLiveness(): readonly PeerLivenessView[];
  /**
   * Returns the addresses gossiped by a node, which may be this one. If undefined, use the
   * addresses in the metadata.
   */
  addressesOf(nodeId: NodeId): NodeAddresses | undefined;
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

/** The node's hybrid logical clock, with its durable ceiling (node/store). */
export interface HlcService {
  /**
   * Returns the timestamp that replies carry. It is not unique, and never behind an observed
   * timestamp.
   */
  read(): Stamp;
  /**
   * Returns this node's best estimate of the time in ms, even when `read` is held back by the
   * ceiling or because no peer clock is known yet. Use it only for local decisions. Never send it
   * to peers or merge it.
   */
  ownMs(): number;
  /** Like `ownMs`, but never goes back once compared. Judge the age of a version by this time. */
  versionMs(): number;
  /** How far `versionMs` is ahead of `ownMs` after the clocks went back; 0 if that is negligible. */
  leadMs(): number;
  /** Moves `versionMs` forward to a time that the cluster has reached. */
  follow(versionMs: number): void;
  /**
   * Whether the node has read a peer's clock since startup, or has no peers. Until then, `ownMs`
   * may be arbitrarily wrong.
   */
  isCompared(): boolean;
  /** Merges a timestamp from a peer or a record. Never fails. */
  observe(stamp: Stamp): void;
  /**
   * Issues a version above all issued and observed versions and below the durable ceiling.
   * @throws KvError KV_STORE_FAILED, KV_CLOCK_SKEW
   */
  issue(): Version;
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

/** The bounded event log (node/admin). */
export interface EventSink {
  emit(event: Pick<EventView, 'kind' | 'severity' | 'message'>): void;
}

/** Reports whether the node may serve, and if not, why. */
export interface Readiness {
  /** Returns the error to reply with, or undefined if the node is serving. */
  notReady(): KvError | undefined;
  /** Like `notReady`, but for client requests, which a drained node also rejects. */
  refusesClients(): KvError | undefined;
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
