import type { KvError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import type { MetadataSource } from '../../../core/security/caller.js';
import type { ClientReport } from '../../../core/views/node-views.js';
import type { Clock } from '../../../env/clock.js';
import { pause } from '../../../env/pause.js';
import type { HostPort } from '../../../host/host-port.js';
import type { Measures } from '../../../measures/thread-sampler.js';
import { AccessGate } from '../../../server/grpc/access-gate.js';
import type { CallObserver } from '../../../server/grpc/call-observer.js';
import { GrpcListener, type ListenerEnv } from '../../../server/grpc/grpc-listener.js';
import { addHealthService } from '../../../server/grpc/health-service.js';
import { addKvService } from '../../../server/grpc/kv-service.js';
import { PageBudget } from '../../../server/grpc/page-budget.js';
import { addReflectionService } from '../../../server/grpc/reflection-service.js';
import { Sessions } from '../../../server/grpc/sessions.js';
import type { Watches } from '../../../server/grpc/watch-serving.js';
import { Authenticator } from '../../../server/login/authenticator.js';
import { Passwords } from '../../../server/login/passwords.js';
import type { Inbound } from '../../../server/tls/tls-inbound.js';
import type { HandleAdminCall } from '../../services.js';
import { addAdminService, serveForwarded } from './admin-service.js';
import type { ClientFacade, ClientServiceEnv } from './client-facade.js';
import { addLoginsService } from './logins-service.js';
import { addRestoreService } from './restore-service.js';
import { addSecurityService } from './security-service.js';
import { addUsersService } from './users-service.js';

/** Polling interval while draining. */
const DRAIN_STEP_MS = 10;
/** How long a session stays open after `leave`, for the operations that are on their way. */
const LEAVE_GRACE_MS = 1_000;

/** Dependencies of the client server. */
export interface ClientServerEnv extends ListenerEnv, Measures {
  readonly clock: Clock;
  readonly facade: ClientFacade;
  /** Holds the users and the security stage. Without it, every caller has the rights of stage `off`. */
  readonly metadata?: MetadataSource | undefined;
  /** Returns the error that calls get until the node has loaded its users. */
  readonly notStarted?: (() => KvError | undefined) | undefined;
  readonly maxClients?: number | undefined;
  readonly pageBudgetBytes?: number | undefined;
  readonly observer?: CallObserver | undefined;
}

/** The client port: kv.v1.Kv, kv.v1.Admin, health and reflection. */
export class GrpcClientServer {
  readonly #clock: Clock;
  readonly #listener: GrpcListener;
  readonly #gate: AccessGate;
  readonly #sessions: Sessions;
  readonly #watches: Watches;
  /** Handles an admin call forwarded by another node. */
  readonly handleAdmin: HandleAdminCall;
  /** Sets the readiness reported to health checks. Initially not serving. */
  readonly setServing: (serving: boolean) => void;

  constructor(env: ClientServerEnv) {
    const listener = new GrpcListener('client', env);
    const {
      clock,
      meter,
      facade,
      observer,
      metadata = () => undefined,
      maxClients = LIMITS.clientsMin,
    } = env;
    const passwords = new Passwords(env);
    const authenticator = new Authenticator({ clock, metadata, passwords });
    const gate = new AccessGate({
      ...env,
      listener,
      clusterId: facade.clusterId,
      metadata,
      authenticator,
      observer,
    });
    const identify: ClientServiceEnv['identify'] = (call) => gate.callerOf(call);
    const services: ClientServiceEnv = { listener, clock, meter, facade, gate, observer, identify };
    this.#gate = gate;
    this.#clock = clock;
    this.#listener = listener;
    this.#sessions = new Sessions({ ...env, ...services }, maxClients);
    addKvService(services, this.#sessions, new PageBudget(env, env.pageBudgetBytes));
    this.#watches = addAdminService(services);
    this.handleAdmin = (call, remainingMs) => serveForwarded(services, call, remainingMs);
    if (facade.security !== undefined) addSecurityService(services, facade.security);
    addRestoreService(services);
    addUsersService(services, passwords);
    addLoginsService(services, { authenticator, metadata });
    this.setServing = addHealthService(listener.server);
    addReflectionService(listener.server);
    env.metrics.gaugeFrom(
      { name: 'kv_client_sessions', help: 'Open client sessions.' },
      () => this.#sessions.size,
    );
  }

  /** Resolves to the bound port. @throws KvError KV_ADDRESS_IN_USE, KV_CONFIG_INVALID */
  listen(address: HostPort): Promise<number> {
    return this.#listener.listen(address);
  }

  /** Checks the logins of the Redis port too. */
  get gate(): AccessGate {
    return this.#gate;
  }

  /** Returns the open connections. */
  connections(): Inbound[] {
    return this.#listener.connections();
  }

  report(): ClientReport {
    return { clientStreams: this.streams(), clientLimit: this.#sessions.nearLimit() };
  }

  /** Returns the number of open sessions and watches. */
  streams(): number {
    return this.#sessions.size + this.#watches.size;
  }

  /**
   * Call once the node is in a cluster. Closes earlier sessions, so that their clients reconnect
   * and learn the cluster id.
   */
  entered(): void {
    this.#sessions.entered();
  }

  /** Call when the node's join ends. Clients turn to it only then, perhaps hours after its start. */
  joined(): void {
    this.#sessions.startWarmUp();
  }

  /** Call when the metadata changes. Disconnects the callers who are no longer accepted. */
  reviewCallers(): void {
    this.#gate.admitted.review();
  }

  /**
   * Stops accepting connections, and asks the clients to move. Resolves once all session operations
   * have finished and their replies are sent, or after `graceMs`.
   */
  async drain(graceMs: number): Promise<void> {
    this.#listener.stopAccepting();
    this.#watches.end();
    this.#sessions.leave();
    const startMs = this.#clock.monotonicMs();
    // A client that knows `leave` closes its session after the last reply.
    while (this.#sessions.size > 0) {
      const tookMs = this.#clock.monotonicMs() - startMs;
      if (tookMs >= graceMs || (tookMs >= LEAVE_GRACE_MS && !this.#sessions.isBusy())) break;
      await pause(this.#clock, DRAIN_STEP_MS);
    }
    this.#sessions.end();
  }

  /** Closes all connections. */
  close(): void {
    this.#gate.admitted.stop();
    this.#listener.close();
  }
}
