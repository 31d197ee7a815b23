import { RouterWorker, type WorkerStatus } from '../../../src/router/io/router-worker.js';
import { routerConfig } from '../../../src/router/io/router-settings.js';
import { LogRecorder } from '../../../src/sim/recorders.js';

/** A router in the test's process, on real sockets. */
export class LocalRouter {
  readonly worker: RouterWorker;
  readonly #log = new LogRecorder();
  #status: WorkerStatus | undefined;

  /** @throws KvError if the certificate files are unusable */
  constructor(join: string, tlsDir?: string) {
    const ports = { listen: '127.0.0.1:0', 'redis-listen': '127.0.0.1:0' };
    const flags = { join, ...ports, 'drain-delay': '0s', ...(tlsDir && { 'tls-dir': tlsDir }) };
    const log = this.#log.logger('router');
    this.worker = new RouterWorker(routerConfig({ flags, env: {}, file: undefined }), {
      ...{ log, clusterLog: log, release: 'test', report: () => undefined },
      changed: (status) => {
        this.#status = status;
      },
    });
  }

  get address(): string {
    return `127.0.0.1:${this.#status?.port ?? 0}`;
  }

  get redis(): string {
    return `127.0.0.1:${this.#status?.redisPort ?? 0}`;
  }

  /** Returns `ready`, or the reason why it is not. */
  readonly state = (): string =>
    this.#status === undefined ? '' : (this.#status.unready ?? 'ready');

  errors(): readonly string[] {
    return this.#log.lines.flatMap(({ level, message }) => (level === 'error' ? message : []));
  }

  async start(): Promise<this> {
    await this.worker.start();
    return this;
  }
}
