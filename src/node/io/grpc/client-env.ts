import type { AdmittedCaller } from '../../../core/security/requester.js';
import type { Clock } from '../../../env/clock.js';
import type { AccessGate } from './access-gate.js';
import type { CallObserver } from './call-observer.js';
import type { ClientFacade } from './client-facade.js';
import type { Call, GrpcListener } from './grpc-listener.js';

/** Dependencies of the services on the client port. */
export interface ClientServiceEnv {
  readonly listener: GrpcListener;
  readonly clock: Clock;
  readonly facade: ClientFacade;
  readonly gate: Pick<AccessGate, 'refused' | 'admitForwarded' | 'routedBy'>;
  readonly observer: CallObserver | undefined;
  /** Returns the caller, who has already passed the method's access rule. */
  readonly identify: (call: Call) => AdmittedCaller;
}
