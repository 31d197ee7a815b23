import type { AdmittedCaller } from '../../core/security/requester.js';
import type { Clock } from '../../env/clock.js';
import type { LatencyMeter } from '../../measures/latency-meter.js';
import type { AccessGate } from './access-gate.js';
import type { CallObserver } from './call-observer.js';
import type { DataFacade } from './data-facade.js';
import type { ServerCall, GrpcListener } from './grpc-listener.js';

/** Dependencies of kv.v1.Kv, on a node or a router. */
export interface DataServiceEnv {
  readonly listener: GrpcListener;
  readonly clock: Clock;
  readonly meter: Pick<LatencyMeter, 'failed'>;
  readonly facade: DataFacade;
  readonly gate: Pick<AccessGate, 'refused' | 'admitForwarded' | 'routedBy'>;
  readonly observer: CallObserver | undefined;
  /** Returns the caller, who has already passed the method's access rule. */
  readonly identify: (call: ServerCall) => AdmittedCaller;
}
