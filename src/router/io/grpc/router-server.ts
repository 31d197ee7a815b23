import type { ServerHttp2Session } from 'node:http2';
import type { Clock } from '../../../env/clock.js';
import type { Logger } from '../../../env/log.js';
import type { Metrics } from '../../../env/metrics.js';
import type { Random } from '../../../env/random.js';
import type { Measures } from '../../../measures/thread-sampler.js';
import { AccessGate } from '../../../server/grpc/access-gate.js';
import type { DataFacade } from '../../../server/grpc/data-facade.js';
import type { DataServiceEnv } from '../../../server/grpc/data-service-env.js';
import { GrpcListener } from '../../../server/grpc/grpc-listener.js';
import { addHealthService } from '../../../server/grpc/health-service.js';
import { addKvService } from '../../../server/grpc/kv-service.js';
import { PageBudget } from '../../../server/grpc/page-budget.js';
import { addReflectionService } from '../../../server/grpc/reflection-service.js';
import { Sessions } from '../../../server/grpc/sessions.js';
import type { Watches } from '../../../server/grpc/watch-serving.js';
import { remoteOf } from '../../../server/tls/tls-inbound.js';
import { ROUTER_LIMITS } from '../../router-limits.js';
import type { Router } from '../../router.js';
import { routedRequest } from '../router-caller.js';
import type { RouterSecurity } from '../router-security.js';
import { addRelayedServices } from './relayed-calls.js';

export interface RouterServerParts extends Measures {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly metrics: Metrics;
  readonly router: Router;
  readonly security: RouterSecurity;
}

/** The calls that may stream for hours, and have no way to ask their client to move. */
const PAGED = /\.(Kv\/Scan|Kv\/Changes|Admin\/Watch)$/;

/** A router's client port: kv.v1.Kv, the calls that only view, health and reflection. */
export class RouterServer {
  readonly listener: GrpcListener;
  readonly gate: AccessGate;
  readonly #parts: RouterServerParts;
  readonly #sessions: Sessions;
  readonly #watches: Watches;
  readonly #setServing: (serving: boolean) => void;
  readonly #connections = new Set<ServerHttp2Session>();
  #hasLeft = false;

  constructor(parts: RouterServerParts) {
    const { clock, meter, sampler, log, metrics, router, security } = parts;
    const listener = new GrpcListener('client', {
      log,
      metrics,
      sampler,
      ...security.listenerEnv('client'),
    });
    const gate = new AccessGate({
      listener,
      clock,
      metrics,
      metadata: () => undefined,
      clusterId: () => router.clusterId,
      isRouter: true,
      maxClients: ROUTER_LIMITS.sessions,
      authenticator: security.authenticator,
      notStarted: () => router.refusal(),
      observer: undefined,
    });
    const identify: DataServiceEnv['identify'] = (call) => gate.callerOf(call);
    const facade = facadeOf(router);
    const env = { listener, clock, meter, gate, identify, facade, observer: undefined };
    this.#parts = parts;
    this.listener = listener;
    this.gate = gate;
    this.#sessions = new Sessions({ log, metrics, sampler, ...env }, ROUTER_LIMITS.sessions);
    addKvService(env, this.#sessions, new PageBudget(parts));
    this.#watches = addRelayedServices(env, router);
    this.#setServing = addHealthService(listener.server);
    addReflectionService(listener.server);
    listener.onSession((connection) => this.#track(connection));
    metrics.gaugeFrom(
      { name: 'kv_router_sessions', help: 'Open client sessions of a router.' },
      () => this.#sessions.size,
    );
  }

  /** Call it when the router's readiness may have changed. */
  review(): void {
    const { router } = this.#parts;
    this.#setServing(router.unready() === undefined);
    // Sessions from before the router knew its cluster have told their clients nothing about it.
    if (router.clusterId !== '') this.#sessions.entered();
  }

  /** Accepts no more connections, and asks every client to move. */
  leave(): void {
    this.#hasLeft = true;
    this.listener.stopAccepting();
    this.#watches.end();
    this.#sessions.leave();
    for (const connection of this.#connections) goAway(connection);
  }

  /** Whether a session has an operation in progress or an unsent reply. */
  isBusy(): boolean {
    return this.#sessions.isBusy();
  }

  /** Closes the sessions, and then each connection once its calls have ended. */
  end(): void {
    this.#sessions.end();
    for (const connection of this.#connections) connection.close();
  }

  /** Asks the client to move after about ten minutes, so that a new router gets its share. */
  #track(connection: ServerHttp2Session): void {
    const { clock, random } = this.#parts;
    const peer = remoteOf(connection.socket);
    const ageMs = ROUTER_LIMITS.connectionAgeMs * (0.9 + 0.2 * random.nextFloat());
    let streams = 0;
    let isDue = false;
    // Node.js closes a connection after GOAWAY, and its next keepalive ping ends the open calls.
    const moveIfDue = (): void => {
      if (!isDue || streams > 0) return;
      isDue = false;
      if (!this.#sessions.leave(peer)) goAway(connection);
    };
    const timer = clock.after(ageMs, () => {
      isDue = !this.#sessions.leave(peer);
      moveIfDue();
    });
    connection.on('stream', (stream, headers) => {
      if (!PAGED.test(headers[':path'] ?? '')) return;
      streams += 1;
      stream.once('close', () => {
        streams -= 1;
        moveIfDue();
      });
    });
    this.#connections.add(connection);
    connection.once('close', () => {
      timer.cancel();
      this.#connections.delete(connection);
    });
    if (this.#hasLeft) goAway(connection);
  }
}

/** Sends GOAWAY without `close`, after which gRPC's next keepalive ping would end running calls. */
function goAway(connection: ServerHttp2Session): void {
  if (!connection.destroyed && !connection.closed) connection.goaway();
}

function facadeOf(router: Router): DataFacade {
  return {
    execute: (request, context, done) => {
      const refusal = router.leaveRefusal();
      if (refusal === undefined)
        router.executeCall(routedRequest(context.caller, request), context, done);
      else done(refusal);
    },
    scan: async (request, remainingMs, caller) => {
      const refusal = router.leaveRefusal();
      if (refusal !== undefined) throw refusal;
      return await router.scan({ ...request, caller: caller.routed }, remainingMs);
    },
    lease: async (request, remainingMs, caller) => {
      const refusal = router.leaveRefusal();
      if (refusal !== undefined) throw refusal;
      return await router.lease({ ...request, caller: caller.routed }, remainingMs);
    },
    changes: async (request, remainingMs, { caller }) => {
      const refusal = router.leaveRefusal();
      if (refusal !== undefined) throw refusal;
      return await router.changes({ ...request, caller: caller.routed }, remainingMs);
    },
    clusterId: () => router.clusterId,
    slow: router.slow,
    router: { dc: () => router.dc },
  };
}
