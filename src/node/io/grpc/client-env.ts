import { ANONYMOUS_ROLES, type Caller } from '../../../core/access/caller.js';
import type { Clock } from '../../../env/clock.js';
import type { ClientFacade } from './client-facade.js';
import type { Call, GrpcListener } from './grpc-listener.js';

/** Dependencies of the services on the client port. */
export interface ClientServiceEnv {
  readonly listener: GrpcListener;
  readonly clock: Clock;
  readonly facade: ClientFacade;
  /** Identifies the caller. */
  readonly identify: (call: Call) => Caller;
}

/** Grants all roles to any caller that can connect. Callers are identified only by address. */
export function anonymous(call: Call): Caller {
  return { kind: 'client', id: call.getPeer(), roles: ANONYMOUS_ROLES };
}
