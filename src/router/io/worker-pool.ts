import cluster, { type Worker } from 'node:cluster';
import { AggregatorRegistry } from 'prom-client';
import { KvError } from '../../core/errors.js';
import type { Clock } from '../../env/clock.js';
import { TaskGroup } from '../../env/task-group.js';
import { within } from '../../env/within.js';
import { LARGEST_JOB_MS } from '../../redis/data/data-limits.js';
import { SystemClock } from '../../host/system-clock.js';
import { PrometheusMetrics } from '../../server/metrics/prometheus-metrics.js';
import { reportDroppedLines } from '../../server/process/process-log.js';
import type { LogLevel } from '../../server/settings/setting-values.js';
import { unreachable } from '../../stdx/unreachable.js';
import { ROUTER_LIMITS } from '../router-limits.js';
import type { RouterConfig } from './router-settings.js';
import type { WorkerStatus } from './router-worker.js';
import type { FromWorker, MetricValues, ToWorker } from './worker-process.js';
import type { Workers, WorkersContext } from './workers.js';

/** What a pool needs from the machine. */
export interface PoolEnv {
  readonly clock: Clock;
  /** Starts a worker process. */
  readonly fork: () => Worker;
}

interface Member {
  readonly worker: Worker;
  readonly exited: PromiseWithResolvers<void>;
  /** Set once it listens. */
  status?: WorkerStatus;
  /** Why it could not start. */
  error?: KvError;
  /** Ticks since its last message. Unlike a time, a pause of this process does not raise it. */
  silentTicks: number;
  metrics: MetricValues;
  scrape?: PromiseWithResolvers<void> | undefined;
}

/** The variable that tells a router's workers from those of a supervisor, such as pm2. */
export const WORKER_MARK = '_KV_ROUTER_WORKER';

/** Under a second, so that the task group keeps the period exact. */
const TICK_MS = 999;
/** A worker that is silent for this many ticks does not count, and is then replaced. */
const SILENT_TICKS = { ignored: 10, killed: 60 };
/** All workers share one budget of restarts a minute, which is `perWorker` times their number. */
const RESTARTS = { perWorker: 5, windowMs: 60_000, delayMs: 200 };
const SCRAPE_MS = 2_000;
/** Workers get this much longer than a drain may take. */
const EXIT_MS = 750;

/** Runs a router's workers as processes that share its ports, and replaces those that die. */
export class WorkerPool implements Workers {
  restarts = 0;
  readonly #context: WorkersContext;
  readonly #clock: Clock;
  readonly #forkWorker: PoolEnv['fork'];
  readonly #members = new Set<Member>();
  readonly #started = Promise.withResolvers<KvError | undefined>();
  /** This process's share of the workers' metrics. */
  readonly #own = new PrometheusMetrics();
  #config: RouterConfig;
  #phase: 'starting' | 'running' | 'stopping' = 'starting';
  #restartsMs: readonly number[] = [];
  /** The counters of workers that have ended, so that the sums never fall. */
  #retired: Promise<MetricValues> = Promise.resolve([]);
  readonly #lastLines = { cluster: '', warning: '' };
  readonly #tasks: TaskGroup;

  constructor(config: RouterConfig, context: WorkersContext, env: PoolEnv = systemEnv()) {
    this.#config = config;
    this.#context = context;
    this.#clock = env.clock;
    this.#tasks = new TaskGroup(env.clock);
    this.#forkWorker = env.fork;
    reportDroppedLines(this.#own);
  }

  async start(): Promise<void> {
    for (let i = 0; i < this.#config.workers; i++) this.#fork();
    this.#tasks.every(TICK_MS, () => this.#tick());
    const error = await this.#started.promise;
    if (error === undefined) {
      this.#sendReport();
      return;
    }
    await this.#stop();
    throw error;
  }

  statuses(): readonly WorkerStatus[] {
    return [...this.#members].flatMap(({ status, silentTicks }) =>
      status === undefined || silentTicks > SILENT_TICKS.ignored ? [] : status,
    );
  }

  async metrics(): Promise<string> {
    const scrapes = [...this.#members].flatMap((member) => {
      if (member.status === undefined) return [];
      if (member.scrape === undefined) send(member, { kind: 'metrics' });
      return (member.scrape ??= Promise.withResolvers()).promise;
    });
    // A worker that does not answer in time counts with its previous values.
    await within(this.#clock, SCRAPE_MS, Promise.all(scrapes));
    const own = await this.#own.registry.getMetricsAsJSON();
    const living = [...this.#members].map(({ metrics }) => metrics);
    return await sum([own, ...living, await this.#retired]).metrics();
  }

  reload(logLevel: LogLevel): void {
    this.#config = { ...this.#config, logLevel };
    for (const member of this.#members) send(member, { kind: 'reload', level: logLevel });
  }

  async drain(): Promise<void> {
    const { drainMs, drainDelayMs } = ROUTER_LIMITS;
    this.#phase = 'stopping';
    for (const member of this.#members)
      if (member.status === undefined) member.worker.process.kill('SIGKILL');
      else send(member, { kind: 'drain' });
    const { listen, timeoutMs } = this.#config.redis;
    const redisMs = listen === undefined ? 0 : timeoutMs + LARGEST_JOB_MS;
    const maxMs = this.#config.drainDelayMs + drainMs - drainDelayMs + redisMs + EXIT_MS;
    await within(this.#clock, maxMs, this.#allExited());
    await this.#stop();
  }

  async #stop(): Promise<void> {
    this.#phase = 'stopping';
    this.#tasks.abort();
    for (const { worker } of this.#members) worker.process.kill('SIGKILL');
    await within(this.#clock, EXIT_MS, this.#allExited());
  }

  #allExited(): Promise<unknown> {
    return Promise.all([...this.#members].map(({ exited }) => exited.promise));
  }

  #fork(): void {
    const worker = this.#forkWorker();
    const member: Member = { worker, exited: Promise.withResolvers(), silentTicks: 0, metrics: [] };
    this.#members.add(member);
    worker.on('message', (message: FromWorker) => this.#receive(member, message));
    worker.on('error', (error) => {
      // A message to a dying worker fails too, but that one has an exit.
      if (worker.process.pid === undefined)
        this.#onExit(member, `could not start: ${error.message}`);
    });
    worker.process.once('close', (code, signal) => {
      this.#onExit(
        member,
        signal === null ? `exited with code ${code ?? 0}` : `ended by ${signal}`,
      );
    });
  }

  #receive(member: Member, message: FromWorker): void {
    member.silentTicks = 0;
    switch (message.kind) {
      case 'hello':
        send(member, { kind: 'start', config: this.#config, release: this.#context.release });
        return;
      case 'failed': {
        const { code, hints, subject } = message;
        member.error = new KvError(code, message.message, { hints, subject });
        return;
      }
      case 'status':
        this.#onStatus(member, message.status);
        return;
      case 'slow':
        for (const other of this.#members) if (other !== member) send(other, message);
        return;
      case 'log': {
        const line = `${message.level} ${JSON.stringify(message.fields?.['code'])}`;
        // Each worker warns once, between its lines about the cluster.
        const topic = message.level === 'warn' ? 'warning' : 'cluster';
        if (line !== this.#lastLines[topic])
          this.#context.log[message.level](message.message, message.fields);
        this.#lastLines[topic] = line;
        return;
      }
      case 'metrics':
        member.metrics = message.values;
        member.scrape?.resolve();
        member.scrape = undefined;
        return;
      default:
        unreachable(message);
    }
  }

  #onStatus(member: Member, status: WorkerStatus): void {
    const { clusterId, dc } = status;
    member.status = status;
    // A replacement must not choose again.
    if (clusterId !== '') this.#config = { ...this.#config, clusterId, dc };
    if (this.#phase === 'starting' && this.statuses().length === this.#config.workers) {
      this.#phase = 'running';
      this.#started.resolve(undefined);
    }
    this.#context.changed();
  }

  #onExit(member: Member, how: string): void {
    if (!this.#members.delete(member)) return;
    member.exited.resolve();
    member.scrape?.resolve();
    const error = member.error ?? new KvError('KV_INTERNAL', `a worker ${how}`);
    if (this.#phase === 'starting') this.#started.resolve(error);
    if (this.#phase !== 'running') return;
    const counters = member.metrics.filter(({ type }) => String(type) !== 'gauge');
    this.#retired = this.#retired.then((before) => sum([before, counters]).getMetricsAsJSON());
    if (member.status !== undefined && this.#members.size === 0) this.#keepPorts(member.status);
    this.#replace(error);
  }

  /** The ports close with the last worker, and port 0 would then choose others. */
  #keepPorts({ port, redisPort = 0 }: WorkerStatus): void {
    const { listen, redis } = this.#config;
    this.#config = {
      ...this.#config,
      listen: { ...listen, port },
      redis: { ...redis, listen: redis.listen && { ...redis.listen, port: redisPort } },
    };
  }

  #replace(error: KvError): void {
    const { log, failed } = this.#context;
    const nowMs = this.#clock.monotonicMs();
    this.#restartsMs = [...this.#restartsMs.filter((ms) => nowMs - ms < RESTARTS.windowMs), nowMs];
    const count = this.#restartsMs.length;
    if (count > RESTARTS.perWorker * this.#config.workers) {
      const message = `workers ended ${count} times within a minute, last because: ${error.message}`;
      void this.#stop().then(() =>
        failed(new KvError(error.code, message, { hints: error.hints })),
      );
      return;
    }
    log.error(`${error.message}; starting another worker`);
    this.restarts += 1;
    this.#tasks.after(RESTARTS.delayMs, () => {
      if (this.#phase === 'running') this.#fork();
    });
  }

  #tick(): void {
    for (const member of this.#members) {
      if (++member.silentTicks <= SILENT_TICKS.killed) continue;
      member.error = new KvError('KV_INTERNAL', 'a worker did not respond for a minute');
      member.worker.process.kill('SIGKILL');
    }
    this.#sendReport();
  }

  #sendReport(): void {
    const report = this.#context.report();
    if (report !== undefined)
      for (const member of this.#members) send(member, { kind: 'report', report });
  }
}

function systemEnv(): PoolEnv {
  // The default on Windows leaves the choice to the system, which favours a few workers.
  cluster.schedulingPolicy = cluster.SCHED_RR;
  return { clock: new SystemClock(), fork: () => cluster.fork({ [WORKER_MARK]: '1' }) };
}

function send({ worker }: Member, message: ToWorker): void {
  if (worker.isConnected()) worker.send(message);
}

/** Adds the metrics of several workers. A point in time, such as an expiry, takes the earliest. */
function sum(workers: readonly MetricValues[]): ReturnType<typeof AggregatorRegistry.aggregate> {
  return AggregatorRegistry.aggregate(
    workers.map((values) =>
      values.map((one) =>
        one.name.endsWith('_timestamp_seconds') ? { ...one, aggregator: 'min' } : one,
      ),
    ),
  );
}
