import type { KvError } from '../../core/errors.js';
import type { RouterReport } from '../../core/views/router-views.js';
import type { PinoLogger } from '../../server/process/pino-logger.js';
import type { LogLevel } from '../../server/settings/setting-values.js';
import type { RouterConfig } from './router-settings.js';
import { RouterWorker, type WorkerStatus } from './router-worker.js';

export interface WorkersContext {
  readonly log: PinoLogger;
  readonly release: string;
  /** Returns the report of the whole router, once there is one. */
  readonly report: () => RouterReport | undefined;
  /** Called when a worker has a new status. */
  readonly changed: () => void;
  /** Called when the router cannot keep its workers running. */
  readonly failed: (error: KvError) => void;
}

/** The workers of a router, in this process or in others. */
export interface Workers {
  /** How many have been replaced. */
  readonly restarts: number;
  /** Resolves once all listen. @throws KvError; nothing is left running */
  start(): Promise<void>;
  /** The status of each worker that listens. */
  statuses(): readonly WorkerStatus[];
  /** Returns their metrics together, in Prometheus text format. */
  metrics(): Promise<string>;
  /** Reads the certificate files again, and sets the log level. */
  reload(level: LogLevel): void;
  drain(): Promise<void>;
  /** Releases what the workers hold before `start`, such as the thread for Redis scripts. */
  discard?(): void;
}

/** The only worker of a router, which needs no second process. */
export class OwnWorker implements Workers {
  readonly restarts = 0;
  readonly #worker: RouterWorker;
  #status: WorkerStatus | undefined;

  /** @throws KvError KV_CONFIG_INVALID */
  constructor(config: RouterConfig, context: WorkersContext) {
    this.#worker = new RouterWorker(config, {
      ...context,
      clusterLog: context.log,
      changed: (status) => {
        const isFirst = this.#status === undefined;
        this.#status = status;
        context.changed();
        if (isFirst) this.#worker.reportNow();
      },
    });
  }

  start(): Promise<void> {
    return this.#worker.start();
  }

  statuses(): readonly WorkerStatus[] {
    return this.#status === undefined ? [] : [this.#status];
  }

  metrics(): Promise<string> {
    return this.#worker.metrics.registry.metrics();
  }

  reload(): void {
    this.#worker.reloadTls();
  }

  drain(): Promise<void> {
    return this.#worker.drain();
  }

  discard(): void {
    this.#worker.close();
  }
}
