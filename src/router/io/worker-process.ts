import { deserialize, serialize } from 'node:v8';
import type { Registry } from 'prom-client';
import { asKvError, type ErrorCode } from '../../core/errors.js';
import type { RouterReport } from '../../core/views/router-views.js';
import type { LogFields } from '../../env/log.js';
import type { SlowChange } from '../../measures/slow-log.js';
import { processLog } from '../../server/process/process-log.js';
import type { LogLevel } from '../../server/settings/setting-values.js';
import { unreachable } from '../../stdx/unreachable.js';
import type { RouterConfig } from './router-settings.js';
import { RouterWorker, type WorkerStatus } from './router-worker.js';

export type MetricValues = Awaited<ReturnType<Registry['getMetricsAsJSON']>>;

interface Start {
  readonly kind: 'start';
  readonly config: RouterConfig;
  readonly release: string;
}

/** A `SlowChange` for the other workers. It is encoded, because JSON has no bytes. */
interface Slow {
  readonly kind: 'slow';
  readonly base64: string;
}

/** A message from the primary process to a worker. */
export type ToWorker =
  | Start
  | Slow
  | { readonly kind: 'report'; readonly report: RouterReport }
  | { readonly kind: 'metrics' }
  | { readonly kind: 'reload'; readonly level: LogLevel }
  | { readonly kind: 'drain' };

/** A message from a worker to the primary process. */
export type FromWorker =
  | { readonly kind: 'hello' }
  | Slow
  | {
      readonly kind: 'failed';
      readonly code: ErrorCode;
      readonly message: string;
      readonly hints: readonly string[];
      readonly subject: string | undefined;
    }
  | { readonly kind: 'status'; readonly status: WorkerStatus }
  | {
      readonly kind: 'log';
      readonly level: 'info' | 'warn' | 'error';
      readonly message: string;
      readonly fields: LogFields | undefined;
    }
  | { readonly kind: 'metrics'; readonly values: MetricValues };

/**
 * Runs this process as a worker, and resolves when it has drained or has failed to start. Node.js
 * ends a worker whose primary has gone.
 */
export async function runWorkerProcess(): Promise<void> {
  // A terminal or a service manager signals every process, but only the primary decides.
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => undefined);
  const start = await new Promise<Start>((resolve) => {
    process.on('message', (message: ToWorker) => {
      if (message.kind === 'start') resolve(message);
    });
    void send({ kind: 'hello' });
  });
  try {
    await serve(start);
  } catch (error) {
    const { code, message, hints, subject } = asKvError(error);
    await send({ kind: 'failed', code, message, hints, subject });
  }
}

async function serve({ config, release }: Start): Promise<void> {
  const log = processLog(config, 'router');
  const logged = (level: 'info' | 'warn' | 'error') => (message: string, fields?: LogFields) =>
    void send({ kind: 'log', level, message, fields });
  let report: RouterReport | undefined;
  const worker = new RouterWorker(config, {
    log,
    clusterLog: { info: logged('info'), warn: logged('warn'), error: logged('error') },
    release,
    report: () => report,
    shareSlow: (change) =>
      void send({ kind: 'slow', base64: serialize(change).toString('base64') }),
    changed: (status) => void send({ kind: 'status', status }),
  });
  const drainRequested = new Promise<void>((resolve) => {
    process.on('message', (message: ToWorker) => {
      switch (message.kind) {
        case 'report': {
          const isFirst = report === undefined;
          report = message.report;
          if (isFirst) worker.reportNow();
          return;
        }
        case 'metrics':
          void worker.metrics.registry
            .getMetricsAsJSON()
            .then((values) => send({ kind: 'metrics', values }));
          return;
        case 'slow':
          worker.applySlow(deserialize(Buffer.from(message.base64, 'base64')) as SlowChange);
          return;
        case 'reload':
          log.setLevel(message.level);
          worker.reloadTls();
          return;
        case 'drain':
          resolve();
          return;
        case 'start':
          return;
        default:
          unreachable(message);
      }
    });
  });
  await worker.start();
  await drainRequested;
  await worker.drain();
}

/** Resolves even if the primary has gone, because this process then ends anyway. */
function send(message: FromWorker): Promise<void> {
  return new Promise((resolve) => process.send?.(message, undefined, {}, () => resolve()));
}
