import { hostname } from 'node:os';
import type { RedisReport } from '../../core/views/node-views.js';
import type { RouterReport } from '../../core/views/router-views.js';
import type { Clock } from '../../env/clock.js';
import type { Logger } from '../../env/log.js';
import { pause } from '../../env/pause.js';
import { SystemClock } from '../../host/system-clock.js';
import type { SlowChange } from '../../measures/slow-log.js';
import { createMeasures } from '../../measures/thread-sampler.js';
import { collectProcessMetrics } from '../../server/metrics/process-metrics.js';
import { PrometheusMetrics } from '../../server/metrics/prometheus-metrics.js';
import { reportDroppedLines } from '../../server/process/process-log.js';
import { SystemRandom } from '../../server/process/system-random.js';
import { RedisPort } from '../../server/redis/redis-port.js';
import { guardedPorts } from '../../server/settings/server-config.js';
import type { Inbound } from '../../server/tls/tls-inbound.js';
import type { RouterRates } from '../router-metrics.js';
import { Router, type RouterOptions } from '../router.js';
import { RouterServer } from './grpc/router-server.js';
import { routerLogIn } from './router-login.js';
import { RouterSecurity } from './router-security.js';
import type { RouterConfig } from './router-settings.js';

export interface WorkerContext extends Pick<RouterOptions, 'shareSlow'> {
  readonly log: Logger;
  /** Gets the lines about finding and losing the cluster, which are the same for all workers. */
  readonly clusterLog: RouterOptions['log'];
  readonly release: string;
  /** Returns the report of the whole router, once there is one. */
  readonly report: () => RouterReport | undefined;
  /** Called at least every few seconds, and when the readiness changes. */
  readonly changed: (status: WorkerStatus) => void;
}

/** What a worker that listens says about itself. */
export interface WorkerStatus extends RouterRates {
  /** Why its health checks fail, if they do. */
  readonly unready: string | undefined;
  /** Both are empty until it has been ready. */
  readonly clusterId: string;
  readonly dc: string;
  /** The name in its certificate, or empty. */
  readonly name: string;
  readonly port: number;
  readonly redisPort: number | undefined;
  readonly clients: number;
  readonly redis: RedisReport | undefined;
}

/** The time for the last responses to leave their sockets. */
const CLOSE_MS = 500;
const CLOSE_STEP_MS = 10;

/** One process's share of a router: its connections to the nodes, and its listeners. */
export class RouterWorker {
  readonly metrics = new PrometheusMetrics();
  readonly #config: RouterConfig;
  readonly #context: WorkerContext;
  readonly #clock: Clock = new SystemClock();
  readonly #security: RouterSecurity;
  readonly #router: Router;
  readonly #server: RouterServer;
  readonly #redis: RedisPort | undefined;
  readonly #firstHeartbeat = Promise.withResolvers<void>();
  #ports: Pick<WorkerStatus, 'port' | 'redisPort'> | undefined;

  /** @throws KvError KV_CONFIG_INVALID if the certificate files are unusable */
  constructor(config: RouterConfig, context: WorkerContext) {
    const { log, release } = context;
    const { metrics } = this;
    // Unlike the library's clock, this one counts pauses: the callers' deadlines pass meanwhile.
    const env = { clock: this.#clock, random: new SystemRandom() };
    const base = { ...env, ...createMeasures(env.clock), log, metrics };
    const isGuarded = guardedPorts(config).length > 0;
    const security = new RouterSecurity({ ...base, tlsDir: config.tlsDir, isGuarded });
    const router: Router = new Router({
      ...env,
      endpoints: config.join,
      transport: security.transport(env),
      dc: config.dc,
      rack: config.rack,
      direct: config.direct,
      clusterId: config.clusterId,
      log: context.clusterLog,
      metrics,
      report: context.report,
      shareSlow: context.shareSlow,
      changed: () => this.#review(),
      refusedByNodes: (failure) => security.problem(failure),
      observeEpoch: (epoch) => {
        security.observeEpoch(epoch);
        // The record of slow requests needs the ids of new namespaces.
        if (epoch > (router.dispatcher.ring.map?.epoch ?? epoch)) router.dispatcher.ring.renew();
      },
    });
    this.#config = config;
    this.#context = context;
    this.#security = security;
    this.#router = router;
    this.#server = new RouterServer({ ...base, router, security });
    this.#redis =
      config.redis.listen &&
      new RedisPort({
        ...base,
        ...security.listenerEnv('redis'),
        config: config.redis,
        release,
        logIn: (inbound) => routerLogIn(security, router, inbound),
        refusal: () => router.refusal(),
        slow: router.slow,
      });
    collectProcessMetrics(metrics.registry, base.sampler);
    reportDroppedLines(metrics);
  }

  /**
   * Tries to reach the cluster once, and then listens. The other order would refuse the first clients.
   * @throws KvError KV_ADDRESS_IN_USE, KV_CONFIG_INVALID; nothing is left open
   */
  async start(): Promise<void> {
    const { listener, gate } = this.#server;
    const connections = (): Inbound[] => [
      ...listener.connections(),
      ...(this.#redis?.connections() ?? []),
    ];
    this.#security.start({ dispatcher: this.#router.dispatcher, listener: { connections }, gate });
    this.#router.start();
    try {
      await this.#firstHeartbeat.promise;
      const port = await listener.listen(this.#config.listen);
      this.#ports = { port, redisPort: await this.#redis?.listen() };
    } catch (error) {
      this.close();
      throw error;
    }
    this.#review();
  }

  /** Sends the next report to a node now. */
  reportNow(): void {
    this.#router.reportNow();
  }

  /** Takes another worker's change, so that SLOWLOG answers for the whole router. */
  applySlow(change: SlowChange): void {
    this.#router.slow.apply(change);
  }

  /** Reads the certificate files now. */
  reloadTls(): void {
    this.#security.reload();
  }

  /** Moves the clients to other routers, and closes everything. */
  async drain(): Promise<void> {
    const server = this.#server;
    const areConnected = (): boolean => server.listener.connections().length > 0;
    let redisDrained: Promise<void> | undefined;
    const leave = (): void => {
      server.leave();
      redisDrained = this.#redis?.drain();
    };
    const areWaiting = (): boolean => server.isBusy();
    await this.#router.drain({ leave, areConnected, areWaiting }, this.#config.drainDelayMs);
    // A Redis client would send a transaction again that may have applied. That drain has its own limit.
    await redisDrained;
    server.end();
    const { signal } = new AbortController();
    for (let ms = 0; ms < CLOSE_MS && areConnected(); ms += CLOSE_STEP_MS)
      await pause(this.#clock, CLOSE_STEP_MS, signal);
    this.close();
  }

  close(): void {
    this.#security.stop();
    this.#redis?.close();
    this.#server.listener.close();
    this.#router.close();
  }

  #review(): void {
    const router = this.#router;
    this.#firstHeartbeat.resolve();
    this.#server.review();
    this.#redis?.review();
    if (this.#ports === undefined) return;
    this.#context.changed({
      unready: router.unready(),
      clusterId: router.clusterId,
      dc: router.dc,
      name: this.#security.name ?? '',
      clients: this.#server.listener.connections().length,
      redis: this.#redis?.report(hostname()),
      ...this.#ports,
      ...router.rates(),
    });
  }
}
