import type { ServedAdminCalls } from '../../core/admin-calls.js';
import type { KvError } from '../../core/errors.js';
import type { AdminCall } from '../../core/messages.js';
import type { ClientRequest, ClientResult } from '../../core/operations.js';
import type { ScanRequest, ScanResult } from '../../core/scan/scan-messages.js';
import type { Caller } from '../../core/security/caller.js';
import type { UserAdmin } from '../../node/admin/user-admin.js';
import type { Forwarded } from '../../node/reports/admin-forwarder.js';
import type { SecurityAdmin } from '../../node/security/security-admin.js';

/** The caller and its remaining timeout. */
export interface CallContext {
  readonly caller: Caller;
  readonly remainingMs: number;
  /** Aborts when the caller cancels. Only a unary write on a router has one. */
  readonly signal?: AbortSignal | undefined;
}

/** What serves kv.v1.Kv: a node's coordinator, or a router. */
export interface DataFacade {
  /** `done` is called exactly once, possibly before this returns. */
  execute(
    request: ClientRequest,
    context: CallContext,
    done: (result: ClientResult | KvError) => void,
  ): void;
  /** Returns one page of a scan. @throws KvError */
  readonly scan: (request: ScanRequest, remainingMs: number, caller: Caller) => Promise<ScanResult>;
  /** This node's cluster id; empty until it belongs to a cluster. */
  readonly clusterId: () => string;
  /** Only on a router: its data centre. */
  readonly router?: { readonly dc: () => string };
}

/** The node's interface to its client port: the coordinator and the admin API. */
export interface ClientFacade extends DataFacade {
  /** The server side of the client library's admin calls. */
  readonly admin: ServedAdminCalls;
  /** @throws KvError until the node has started */
  readonly users?: () => UserAdmin;
  /** Serves kv.v1.Security. @throws KvError while the node is starting */
  readonly security?: () => SecurityAdmin;
  /** Checks that every member accepts routers' certificates. @throws KvError KV_PLAN_REFUSED */
  readonly checkRouterSupport?: () => Promise<void>;
  /** Forwards a call to the node with this name or id. @throws KvError if the call was not sent */
  readonly forward: (node: string, call: AdminCall, remainingMs: number) => Promise<Forwarded>;
}
