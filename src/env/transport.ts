import { KvError } from '../core/errors.js';
import type {
  ControlReply,
  ControlRequest,
  DataReply,
  DataRequest,
  ForwardTarget,
  Hello,
  MetaReply,
  MetaRequest,
} from '../core/messages.js';
import type { RepairReply, RepairRequest } from '../core/repair/repair-messages.js';
import { formatAddress } from '../stdx/address.js';

/** The address of a node's peer listener. */
export interface PeerAddress {
  readonly host: string;
  readonly port: number;
  /**
   * The node that is expected there. Data, metadata and repair requests fail if another one answers,
   * or its replies would count twice in a quorum. Gossip goes to any node, to find those that moved.
   */
  readonly nodeId?: string | undefined;
}

/** Returns an error if the hello comes from another node than the expected one. */
export function refuseOtherNode(
  { host, port, nodeId }: PeerAddress,
  remote: Hello | undefined,
): KvError | undefined {
  if (nodeId === undefined || remote === undefined || remote.nodeId === nodeId) return undefined;
  return new KvError(
    'KV_UNREACHABLE',
    `${formatAddress({ host, port })}: ${remote.name} has this address now`,
    { reason: 'other-node' },
  );
}

/**
 * State of the connections to one peer.
 *
 * - `idle`: never dialled.
 * - `connecting`: the first dial is in progress.
 * - `broken`: the last attempt failed or the stream ended. The link reconnects with jittered
 *   backoff and stays `broken` until it succeeds, so that requests fail fast.
 */
export type LinkState = 'idle' | 'connecting' | 'ready' | 'broken';

/** Why a link does not work, and since which monotonic time. */
export interface LinkFailure {
  readonly error: KvError;
  readonly sinceMs: number;
}

/**
 * The client side of the connections to one peer. Data, control and repair use separate
 * connections.
 */
export interface PeerLink {
  readonly address: PeerAddress;
  /** Dials without waiting for a request. */
  connect?(): void;
  /** State of the data connection. */
  state(): LinkState;
  /** Undefined unless requests over the link fail. It sends nothing to find out. */
  failure(): LinkFailure | undefined;
  /** The peer's last accepted hello. */
  remote(): Hello | undefined;
  /** Round trip of the last control exchange in ms, or undefined. */
  roundTripMs(): number | undefined;
  /** Bytes queued towards the peer and not yet sent. */
  queuedBytes(): number;
  /**
   * Sends a data request, batched with others from the same event-loop turn. Calls `done` exactly
   * once, possibly synchronously, with the reply or `{ kind: 'failed' }`. The failure code is
   * KV_OVERLOADED if the queue is full, KV_UNREACHABLE if the link is broken or breaks, and
   * 'timeout' at the deadline.
   */
  data(request: DataRequest, remainingMs: number, done: (reply: DataReply) => void): void;
  /**
   * Like `data`, and the peer also forwards the request to the targets. It is sent once, and each
   * target gets its own reply or failure.
   */
  forward(call: ForwardCall, done: (reply: DataReply) => void): void;
  /** @throws KvError KV_UNREACHABLE, KV_OVERLOADED, or the code with which the peer refused. */
  control(request: ControlRequest, remainingMs: number): Promise<ControlReply>;
  /**
   * @throws KvError as `control` does, or KV_ANSWER_LOST for an admin command that the peer may
   * have executed.
   */
  meta(request: MetaRequest, remainingMs: number): Promise<MetaReply>;
  /** Sends an anti-entropy request on a separate connection. @throws KvError as `control` does. */
  repair(request: RepairRequest, remainingMs: number): Promise<RepairReply>;
  close(): void;
}

/** An incoming data request and its remaining timeout. */
export interface DataCall {
  readonly request: DataRequest;
  readonly remainingMs: number;
  /** Set if the request is for this replica, instead of the receiver. */
  readonly forwardTo?: ForwardTarget | undefined;
}

/** An outgoing data request for a peer, and for other replicas in its data centre. */
export interface ForwardCall {
  readonly request: DataRequest;
  readonly remainingMs: number;
  readonly targets: readonly (ForwardTarget & { readonly done: (reply: DataReply) => void })[];
}

/** Handles requests from peers. A rejected hello closes the connection. */
export interface PeerHandler {
  /**
   * Validates the peer's hello, on both sides of a connection. Returns undefined to accept, or an
   * error to send to the peer.
   */
  admit(remote: Hello): KvError | undefined;
  data(from: Hello, call: DataCall, done: (reply: DataReply) => void): void;
  control(from: Hello, request: ControlRequest, remainingMs: number): Promise<ControlReply>;
  meta(from: Hello, request: MetaRequest, remainingMs: number): Promise<MetaReply>;
  repair(from: Hello, request: RepairRequest, remainingMs: number): Promise<RepairReply>;
  /** Called when the peer rejects this node's hello. `by` is the peer's hello, if it sent one. */
  refused(address: PeerAddress, error: KvError, by?: Hello): void;
}

/** The network between nodes. A malformed frame is counted and closes its connection. */
export interface Transport {
  /**
   * Starts serving peers. Calls `hello` for each connection, because a node's hello changes once it
   * has joined. The side that dials passes the address.
   */
  start(handler: PeerHandler, hello: (to?: PeerAddress) => Hello): void;
  /** Creates a link, which the caller owns and must close. It dials on the first request. */
  link(address: PeerAddress): PeerLink;
  /** Stops accepting connections and closes all links. */
  close(): Promise<void>;
}
