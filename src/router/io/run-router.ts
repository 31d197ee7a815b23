import cluster from 'node:cluster';
import { randomBytes } from 'node:crypto';
import { hostname } from 'node:os';
import { asKvError, type KvError } from '../../core/errors.js';
import type { OperationView } from '../../core/views/node-views.js';
import type { RouterReport } from '../../core/views/router-views.js';
import { isWildcard, type HostPort } from '../../host/host-port.js';
import { leaveClusterWorker } from '../../host/supervised.js';
import { listenHttp, type HttpListener } from '../../server/metrics/http-server.js';
import { PrometheusMetrics } from '../../server/metrics/prometheus-metrics.js';
import {
  holdStopSignals,
  reloadAtHangup,
  runDaemon,
  type DaemonEnd,
} from '../../server/process/daemon.js';
import { tuneHeap } from '../../server/process/heap.js';
import { notifySystemd } from '../../server/process/notify-systemd.js';
import type { PinoLogger } from '../../server/process/pino-logger.js';
import { processLog } from '../../server/process/process-log.js';
import { clearReadyFile, writeReadyFile } from '../../server/process/ready-file.js';
import { exposedPorts } from '../../server/settings/server-config.js';
import { formatAddress } from '../../stdx/address.js';
import type { RouterConfig } from './router-settings.js';
import type { WorkerStatus } from './router-worker.js';
import { WORKER_MARK, WorkerPool } from './worker-pool.js';
import { runWorkerProcess } from './worker-process.js';
import { OwnWorker, type Workers } from './workers.js';

export interface RunRouterOptions {
  /** Reads the settings, at startup and on SIGHUP. @throws KvError KV_CONFIG_INVALID */
  readonly config: () => RouterConfig;
  readonly release: string;
}

/** The contents of the ready file. */
export interface RouterFacts {
  readonly clusterId: string;
  readonly pid: number;
  readonly listen: string;
  readonly http: string;
  /** Only with `--redis-listen`. */
  readonly redis?: string | undefined;
}

/**
 * Runs a router, or one of its workers, until a signal or failure stops it.
 * @throws KvError if it cannot start
 */
export async function runRouter(options: RunRouterOptions): Promise<DaemonEnd> {
  tuneHeap();
  if (cluster.isWorker && process.env[WORKER_MARK] !== undefined) {
    await runWorkerProcess();
    return { kind: 'drained' };
  }
  const config = options.config();
  // A single worker stays, so that a supervisor's instances can share their ports.
  if (config.workers > 1) await leaveClusterWorker();
  const log = processLog(config, 'router');
  const primary = new Primary(config, log, options.release);
  reloadAtHangup(log, () => {
    const { logLevel } = options.config();
    primary.workers.reload(logLevel);
    log.setLevel(logLevel);
    log.info(`SIGHUP: log level ${logLevel}`);
  });
  await primary.start();
  const open = config.isInsecure ? exposedPorts(config) : [];
  if (open.length > 0)
    log.warn(
      `--insecure: anyone can read and change all data at ${open.join(', ')}, unless the cluster's security stage is required`,
    );
  return await runDaemon({ log, drain: () => primary.drain(), failed: primary.failed.promise });
}

/** What a router has once, however many workers it has: the HTTP port, the report and the ready file. */
class Primary {
  readonly workers: Workers;
  readonly failed = Promise.withResolvers<KvError>();
  readonly #config: RouterConfig;
  readonly #log: PinoLogger;
  readonly #release: string;
  readonly #routerId = randomBytes(8).toString('hex');
  readonly #metrics = new PrometheusMetrics();
  #http: HttpListener | undefined;
  #phase: 'starting' | 'listening' | 'announced' | 'draining' = 'starting';

  constructor(config: RouterConfig, log: PinoLogger, release: string) {
    const context = {
      log,
      release,
      report: () => this.#report(),
      changed: () => this.#announce(),
      failed: (error: KvError) => this.failed.resolve(error),
    };
    this.#config = config;
    this.#log = log;
    this.#release = release;
    this.workers =
      config.workers === 1 ? new OwnWorker(config, context) : new WorkerPool(config, context);
    this.#metrics.gaugeFrom(
      { name: 'kv_router_ready', help: "1 while a router's health checks pass." },
      () => Number(this.#unready() === undefined),
    );
    this.#metrics.gaugeFrom(
      { name: 'kv_router_workers', help: 'Workers of a router that accept connections.' },
      () => this.workers.statuses().length,
    );
    this.#metrics.counterFrom(
      {
        name: 'kv_router_worker_restarts_total',
        help: 'Workers that a router replaced after they ended.',
      },
      () => this.workers.restarts,
    );
  }

  /** @throws KvError KV_ADDRESS_IN_USE, KV_CONFIG_INVALID */
  async start(): Promise<void> {
    const { registry } = this.#metrics;
    const metrics = async (): Promise<{ contentType: string; body: string }> => ({
      contentType: registry.contentType,
      body: `${await registry.metrics()}\n${await this.workers.metrics()}`,
    });
    const facade = { metrics, notReady: () => this.#unready(), refuseMetrics: () => undefined };
    this.#http = await listenHttp(this.#config.httpListen, facade).catch((error: unknown) => {
      this.workers.discard?.();
      throw error;
    });
    try {
      clearReadyFile(this.#config.readyFile);
      await this.workers.start();
    } catch (error) {
      await this.#http.close();
      throw error;
    }
    holdStopSignals();
    this.#phase = 'listening';
    const facts = this.#facts();
    const redis = facts.redis === undefined ? '' : `, Redis clients on ${facts.redis}`;
    this.#log.info(`listening for clients on ${facts.listen}${redis}, http on ${facts.http}`, {
      ...facts,
    });
    this.#announce();
  }

  async drain(): Promise<void> {
    this.#phase = 'draining';
    await this.workers.drain();
    await this.#http?.close();
    this.#log.info('drained and stopped');
  }

  #unready(): string | undefined {
    if (this.#phase === 'starting') return 'the router is starting';
    if (this.#phase === 'draining') return 'the router is draining';
    const statuses = this.workers.statuses();
    if (statuses.length === 0) return 'no worker is running';
    return statuses.find(({ unready }) => unready !== undefined)?.unready;
  }

  /** Writes the ready file and tells systemd when the router is ready for the first time. */
  #announce(): void {
    const { readyFile } = this.#config;
    if (this.#phase !== 'listening' || this.#unready() !== undefined) return;
    this.#phase = 'announced';
    try {
      if (readyFile !== undefined) writeReadyFile(readyFile, this.#facts());
      notifySystemd(this.#log);
    } catch (error) {
      this.failed.resolve(asKvError(error));
    }
  }

  #facts(): RouterFacts {
    const { listen, httpListen, redis } = this.#config;
    const [status] = this.workers.statuses();
    const at = ({ host }: HostPort, port = 0): string => formatAddress({ host, port });
    return {
      clusterId: status?.clusterId ?? '',
      pid: process.pid,
      listen: at(listen, status?.port),
      http: at(httpListen, this.#http?.port),
      redis: redis.listen && at(redis.listen, status?.redisPort),
    };
  }

  #report(): RouterReport | undefined {
    const statuses = this.workers.statuses();
    const [first] = statuses;
    if (first === undefined) return undefined;
    const { host } = this.#config.listen;
    const total = (of: (status: WorkerStatus) => number | undefined): number =>
      statuses.reduce((sum, status) => sum + (of(status) ?? 0), 0);
    return {
      routerId: this.#routerId,
      name: first.name,
      host: hostname(),
      address: formatAddress({ host: isWildcard(host) ? hostname() : host, port: first.port }),
      release: this.#release,
      state: this.#phase === 'draining' ? 'draining' : 'up',
      uptimeMs: Math.round(process.uptime() * 1000),
      workers: statuses.length,
      clients: total(({ clients }) => clients),
      reads: together(statuses.map(({ reads }) => reads)),
      writes: together(statuses.map(({ writes }) => writes)),
      cacheHitsPerSecond: total(({ cacheHitsPerSecond }) => cacheHitsPerSecond),
      cacheMissesPerSecond: total(({ cacheMissesPerSecond }) => cacheMissesPerSecond),
      redis: first.redis && {
        ...first.redis,
        connections: total(({ redis }) => redis?.connections),
        commandsPerSecond: total(({ redis }) => redis?.commandsPerSecond),
      },
    };
  }
}

/** Adds the rates of the workers, and takes the latencies of the slowest. */
function together(views: readonly OperationView[]): OperationView {
  const worst = (times: readonly number[]): number | undefined =>
    times.length === 0 ? undefined : Math.max(...times);
  return {
    perSecond: views.reduce((sum, { perSecond }) => sum + perSecond, 0),
    p50Ms: worst(views.flatMap(({ p50Ms }) => p50Ms ?? [])),
    p99Ms: worst(views.flatMap(({ p99Ms }) => p99Ms ?? [])),
  };
}
