import type { AdminCalls } from '../core/admin-calls.js';
import { KvError } from '../core/errors.js';
import type { ChangesRequest, ChangesResult } from '../core/feed/feed-messages.js';
import type { ClientRequest, ClientResult } from '../core/operations.js';
import type { ScanRequest, ScanResult } from '../core/scan/scan-messages.js';
import type { LoginCalls } from '../core/security/login-calls.js';
import type { LeaseRequest, SnapshotLease } from '../core/snapshot.js';
import type { DescribeQuery, DescribeView } from '../core/views/describe-views.js';

/** The address of a node's client listener. */
export interface Endpoint {
  readonly host: string;
  readonly port: number;
}

/**
 * A connection to one node, with a long-lived session stream that batches the operations of each
 * event-loop turn.
 *
 * Failures are KvErrors, either from the node or one of these:
 * - KV_UNREACHABLE: nothing was sent.
 * - KV_WRITE_TIMEOUT with outcome `unknown`: the stream broke or the deadline passed after a write
 *   was sent.
 * - KV_READ_TIMEOUT: the same for a read.
 * - QueueFull: too much is already queued for the node.
 */
export interface ClientConnection {
  readonly endpoint: Endpoint;
  describe(timeoutMs: number, query?: DescribeQuery): Promise<DescribeView>;
  state(): 'idle' | 'connecting' | 'ready' | 'broken';
  /** Dials if necessary. Otherwise the first operation dials. */
  connect?(): void;
  /**
   * True if `operate` fails an attempt once the node has been silent for `LIMITS.requestMs`. Such a
   * connection gets the whole remaining timeout, so slower transfers can complete.
   */
  readonly endsSilence?: boolean;
  /** Returns the number of operations that are about to leave in one message. */
  gathered?(): number;
  /** Returns the part of its usual operations that the node wants. It is below 1 soon after a start. */
  warmth?(): number;
  /** Returns when the node last sent anything in the session, such as part of a large value. */
  heardMs?(): number;
  /** Returns the data centre of the router at the other end. Undefined for a node, or before dialling. */
  routerDc?(): string | undefined;
  /** Whether the node takes requests with `direct` or `fallback`. If absent, none are sent. */
  servesDirect?(): boolean;
  /** Whether some operation still waits to be sent. If absent, the client assumes so. */
  hasUnsent?(): boolean;
  /** `done` is called exactly once. */
  operate(
    request: ClientRequest,
    remainingMs: number,
    done: (result: ClientResult | KvError) => void,
  ): void;
  /**
   * Returns admin calls that this node forwards to another node, identified by name or id. A
   * NotForwarded error means that the target was not contacted. Absent if the transport cannot
   * forward.
   * @internal
   */
  through?(node: string): AdminCalls;
  /** Makes nodes of other clusters refuse the calls, with KV_UNREACHABLE. @internal */
  expectCluster?(clusterId: () => string | undefined): void;
  /** For a router. Absent if the transport has no logins. @internal */
  readonly logins?: LoginCalls;
  /** Fetches one page of a scan. Absent if the transport cannot scan. */
  scan?(request: ScanRequest, timeoutMs: number): Promise<ScanResult>;
  /** Fetches one page of a change feed. Absent if the transport has none. */
  changes?(request: ChangesRequest, timeoutMs: number): Promise<ChangesResult>;
  /** Opens, renews or closes a snapshot. Absent if the transport has none. */
  lease?(request: LeaseRequest, timeoutMs: number): Promise<SnapshotLease>;
  close(): void;
}

/** Only kv's own tools make admin calls, so the published types omit them. @internal */
export interface ClientConnection extends AdminCalls {}

/** Whether a node refused for lack of processor time. No other overload names a wait. */
export function showsStarvation({ code, retryAfterMs }: KvError): boolean {
  return code === 'KV_OVERLOADED' && retryAfterMs !== undefined;
}

/** Returns an error if the client must not use a node of the given cluster. */
export type AdmitsCluster = (clusterId: string) => KvError | undefined;

/** What the tracing channel `kv:operation` publishes. All events of an operation get the same object. */
export interface OperationMessage {
  /** `scan` and `changes` stand for one page. */
  readonly operation: ClientRequest['kind'] | 'scan' | 'changes';
  readonly namespace: string;
  /** The first key. A page has none. */
  readonly key: Uint8Array | undefined;
  /** Empty for the namespace's default. */
  readonly level: string;
  /** Set once it has succeeded. A page has neither field. */
  readonly result?: { readonly coordinator?: string; readonly tookMs?: number };
  /** Set once it has failed. */
  readonly error?: unknown;
}

export interface OperationTracer {
  isActive(): boolean;
  trace<T>(message: OperationMessage, run: () => Promise<T>): Promise<T>;
}

/** How a client reaches nodes: gRPC in production, function calls in the simulator. */
export interface ClientTransport {
  /**
   * Creates a connection, which dials on first use. `admits` receives the node's cluster id before
   * any operation is sent, and can reject the node. A transport that does not know the id may skip
   * the check. `closed` aborts when the client closes, and then even calls in flight should end.
   */
  connect(endpoint: Endpoint, admits?: AdmitsCluster, closed?: AbortSignal): ClientConnection;
  /** Reports a warning of a client that has no `onWarning`. */
  warn?(warning: KvError): void;
  /** Publishes the operations of the transport's clients. @internal */
  readonly operationTracer?: OperationTracer;
}

/** A call was not forwarded and did not reach its target, so another route may be tried. */
export class NotForwarded extends KvError {
  /**
   * True if the forwarding node is healthy and only failed to forward this call. It can still serve
   * direct calls.
   */
  readonly isHealthy: boolean;

  constructor(reason: KvError, { isHealthy }: { readonly isHealthy: boolean }) {
    const { code, message, hints } = reason;
    super(code, message, { hints, cause: reason });
    this.isHealthy = isHealthy;
  }
}

/**
 * A local rejection because too much is queued for the node. It does not count as a reply from the
 * node.
 */
export class QueueFull extends KvError {
  constructor() {
    super('KV_OVERLOADED', 'the queue to the node is full');
  }
}
