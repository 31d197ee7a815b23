import type { ServedAdminCalls } from '../../../core/admin-calls.js';
import type { AdminCall } from '../../../core/messages.js';
import type { DataFacade } from '../../../server/grpc/data-facade.js';
import type { DataServiceEnv } from '../../../server/grpc/data-service-env.js';
import type { UserAdmin } from '../../changes/user-admin.js';
import type { ForwardResult } from '../../reports/admin-forwarder.js';
import type { SecurityAdmin } from '../../security/security-admin.js';

/** The node's interface to its client port: the coordinator and the admin API. */
export interface ClientFacade extends DataFacade {
  /** The server side of the client library's admin calls. */
  readonly admin: ServedAdminCalls;
  /** @throws KvError until the node has started */
  readonly users?: () => UserAdmin;
  /** Serves kv.v1.Security. @throws KvError while the node is starting */
  readonly security?: () => SecurityAdmin;
  /** Forwards a call to the node with this name or id. @throws KvError if the call was not sent */
  readonly forward: (node: string, call: AdminCall, remainingMs: number) => Promise<ForwardResult>;
}

/** Dependencies of the services on a node's client port. */
export interface ClientServiceEnv extends DataServiceEnv {
  readonly facade: ClientFacade;
}
