import type { TlsOptions } from '../../client/credentials.js';
import { GrpcClientTransport } from '../../client/grpc/grpc-client-transport.js';
import type { SystemEnv } from '../../client/grpc/system-env.js';
import type { Dispatcher } from '../../client/operations/dispatcher.js';
import type { ClientTransport } from '../../client/transport.js';
import type { KvError } from '../../core/errors.js';
import { CERTIFICATE_FAULTS } from '../../core/security/certificate-times.js';
import { mergeClients } from '../../core/security/security-summary.js';
import type { AnonymousClient } from '../../core/security/security-views.js';
import type { Clock } from '../../env/clock.js';
import type { Logger } from '../../env/log.js';
import type { Metrics } from '../../env/metrics.js';
import type { StreamEnv } from '../../rpc/stream-link.js';
import { TaskGroup } from '../../env/task-group.js';
import type { AccessGate } from '../../server/grpc/access-gate.js';
import type { ListenerEnv } from '../../server/grpc/grpc-listener.js';
import { RELOAD_MS, reportExpiries, TlsDirectory } from '../../server/tls/tls-directory.js';
import type { Inbound } from '../../server/tls/tls-inbound.js';
import { Refusals } from '../../server/tls/tls-refusals.js';
import { ClientRights } from './client-rights.js';
import { RouterAuthenticator } from './router-authenticator.js';
import { refusal, routerRefusal } from './router-refusal.js';

export interface RouterSecurityParts {
  /** Without it, the router and all its clients are anonymous and use no TLS. */
  readonly tlsDir: string | undefined;
  /** Whether it refuses clients without a login at every stage. It then has a certificate. */
  readonly isGuarded: boolean;
  readonly clock: Clock;
  readonly log: Logger;
  readonly metrics: Metrics;
}

/** The running router. */
export interface SecuredParts {
  readonly dispatcher: Dispatcher;
  /** Lists the connections of all clients. */
  readonly listener: { connections(): readonly Inbound[] };
  readonly gate: Pick<AccessGate, 'admitted'>;
}

/** Bounds the size of a recheck. */
const HOSTS_MAX = 32;

/** A router's certificate, the logins of its clients, and the connections that depend on them. */
export class RouterSecurity {
  readonly authenticator: RouterAuthenticator;
  /** What a listener needs to accept TLS. */
  readonly listenerEnv: (port: 'client' | 'redis') => Pick<ListenerEnv, 'tls' | 'handshakeFailed'>;
  readonly #parts: RouterSecurityParts;
  readonly #directory: TlsDirectory | undefined;
  readonly #reviews = new Set<() => void>();
  #transport: GrpcClientTransport | undefined;
  #running: SecuredParts | undefined;
  #rights: ClientRights | undefined;
  readonly #tasks: TaskGroup;

  /** @throws KvError KV_CONFIG_INVALID if the files are missing, unusable or not a router's */
  constructor(parts: RouterSecurityParts) {
    const { tlsDir: path, clock, log, metrics } = parts;
    const events = {
      emit: ({ severity, message }: { severity: string; message: string }) =>
        severity === 'info' ? log.info(message) : log.warn(message),
    };
    const owner = { kind: 'router' } as const;
    // A reload cannot move a router to another cluster.
    const cluster = (): string | undefined =>
      this.problem() === undefined ? this.#directory?.current()?.own.cluster : undefined;
    this.#parts = parts;
    this.#tasks = new TaskGroup(clock);
    this.#directory =
      path === undefined
        ? undefined
        : new TlsDirectory({ path, isExplicit: true, owner, cluster, clock, events });
    if (this.#directory !== undefined) reportExpiries(metrics, this.#directory);
    const refusals = new Refusals({ clock, metrics }, events);
    this.listenerEnv = (port) => ({
      tls: this.#directory,
      handshakeFailed: (host, why) => refusals.add(port, host, why),
    });
    this.authenticator = new RouterAuthenticator({
      clock,
      rights: () => this.#rights,
      hasCertificate: path !== undefined,
      isGuarded: parts.isGuarded,
      refused: (host, why) => refusals.add('client', host, why),
    });
  }

  /** The name in the router's certificate, if it has one. */
  get name(): string | undefined {
    return this.#directory?.current()?.own.name;
  }

  /** Whether nodes record each operation with its client's address. */
  get auditsData(): boolean {
    return this.#rights?.cluster.auditsData === true;
  }

  /** Returns the transport to the nodes, whose connections follow the certificate. */
  transport(env: SystemEnv): ClientTransport {
    const first = this.#directory?.current();
    const loadTls =
      first &&
      ((): TlsOptions => {
        const { ca, cert, key } = this.#directory?.current() ?? first;
        return { ca, cert, key };
      });
    const streams: SystemEnv & StreamEnv = { datesFrames: true, ...env };
    const options = { tls: loadTls?.(), loadTls, keepsAdvice: true };
    return (this.#transport = new GrpcClientTransport(streams, options));
  }

  /** Watches the files and the logins until `stop`. */
  start(running: SecuredParts): void {
    this.#running = running;
    this.#rights = new ClientRights({
      clock: this.#parts.clock,
      tasks: this.#tasks,
      dispatcher: running.dispatcher,
      workerId: running.dispatcher.context.random.bytes(8).toHex(),
      anonymousClients: () => this.#anonymousClients(),
      ended: () => this.#review(),
    });
    this.#rights.start();
    if (this.#directory === undefined) return;
    this.#tasks.every(RELOAD_MS, () => {
      this.#directory?.whenReadable(() => {
        if (!this.#tasks.isStopping()) this.reload();
      });
    });
  }

  stop(): void {
    this.#tasks.abort();
    this.#running?.gate.admitted.stop();
  }

  /** Takes note of an epoch. The cache serves nobody until their login has been checked at it. */
  observeEpoch(epoch: number): void {
    this.#rights?.observeEpoch(epoch);
  }

  /** Returns why nodes refuse the router, if they do. `failure` is that of one of its own calls. */
  problem(failure?: KvError): KvError | undefined {
    const fault = this.#directory?.fault();
    if (fault !== undefined)
      return refusal(`the certificate of this router ${CERTIFICATE_FAULTS[fault]}`);
    return this.#rights?.refusal ?? (failure && routerRefusal(failure));
  }

  /** Calls `review` whenever a login may have ended. Returns a function that stops it. */
  onReview(review: () => void): () => void {
    this.#reviews.add(review);
    return () => this.#reviews.delete(review);
  }

  /** Reads the certificate files now. */
  reload(): void {
    const directory = this.#directory;
    const running = this.#running;
    if (directory === undefined || running === undefined) return;
    const before = directory.generation();
    directory.reload();
    for (const inbound of running.listener.connections())
      if (inbound.certificate && directory.hasLapsed(inbound.certificate)) inbound.end();
    if (directory.generation() !== before) void this.#transport?.reloadTls();
  }

  #review(): void {
    this.#running?.gate.admitted.review();
    for (const review of this.#reviews) review();
  }

  #anonymousClients(): readonly AnonymousClient[] {
    if (this.#directory === undefined) return [];
    const anonymous = this.#running?.listener.connections().filter(({ auth }) => auth === 'none');
    const clients = (anonymous ?? []).map(({ host, tls }) => ({ host, tls, connections: 1 }));
    return mergeClients(clients).slice(0, HOSTS_MAX);
  }
}
