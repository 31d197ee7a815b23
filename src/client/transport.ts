import type { AdminCalls } from '../core/admin-calls.js';
import { KvError } from '../core/errors.js';
import type { ClientRequest, ClientResult } from '../core/operations.js';

/** A client listener of a node. */
export interface Endpoint {
  readonly host: string;
  readonly port: number;
}

/**
 * A connection to one node, with one long-lived session stream that carries all operations of a turn together.
 * Failures are KvErrors: KV_UNREACHABLE when nothing was sent, the node's own codes otherwise; when the stream broke, or the deadline
 * passed, after a write was sent: KV_WRITE_TIMEOUT with outcome `unknown`; for a read KV_READ_TIMEOUT. What the connection refuses by
 * itself, since too much waits for the node, is a QueueFull.
 */
export interface ClientConnection extends AdminCalls {
  readonly endpoint: Endpoint;
  state(): 'idle' | 'connecting' | 'ready' | 'broken';
  /** Dials, unless that has been done; without it the first operation dials. */
  connect?(): void;
  /**
   * True when `operate` ends an attempt by itself once the node has sent nothing for `LIMITS.requestMs`. It is given all the time that is left then, and what takes
   * longer to transfer arrives.
   */
  readonly endsSilence?: boolean;
  /** `done` is called exactly once. */
  operate(
    request: ClientRequest,
    remainingMs: number,
    done: (result: ClientResult | KvError) => void,
  ): void;
  /**
   * The administrative questions for another node, by its name or id, which this node passes on to it. A failure that is a NotForwarded
   * says that the other node was not asked. Absent where the transport cannot do that.
   */
  through?(node: string): AdminCalls;
  close(): void;
}

/** Why a client may not work with a node of that cluster; undefined when it may. */
export type AdmitsCluster = (clusterId: string) => KvError | undefined;

/** How a client reaches nodes: gRPC in production, function calls in the simulator. */
export interface ClientTransport {
  /**
   * A connection object; nothing is dialled before the first call. `admits` gets the cluster id of the node before an operation
   * is sent there, and says why none may be; a transport that does not know the id need not ask.
   */
  connect(endpoint: Endpoint, admits?: AdmitsCluster): ClientConnection;
}

/** A node did not pass a call on, and the node that it was meant for was not asked: another way to it may be tried. */
export class NotForwarded extends KvError {
  /** True when the node that should have passed it on works, and only cannot pass on this call: it can still be asked for itself. */
  readonly isSound: boolean;

  constructor(reason: KvError, { isSound }: { readonly isSound: boolean }) {
    const { code, message, hints } = reason;
    super(code, message, { hints, cause: reason });
    this.isSound = isSound;
  }
}

/** A connection refuses an operation by itself, since too much waits for the node: the node has not answered anything. */
export class QueueFull extends KvError {
  constructor() {
    super('KV_OVERLOADED', 'the queue to the node is full');
  }
}
