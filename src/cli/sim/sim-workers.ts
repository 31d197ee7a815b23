import { Worker } from 'node:worker_threads';
import type { SimReport } from '../../sim/run/report.js';
import type { SimOptions } from '../../sim/run/sim-options.js';
import { Interrupted } from '../errors/exit-codes.js';
import type { SimRunner, OnElapsed } from './sim-runner.js';
import type { WorkerMessage } from './sim-worker.js';

/** A queued or active run. */
interface Job {
  readonly options: SimOptions;
  readonly onProgress: OnElapsed | undefined;
  readonly resolve: (report: SimReport) => void;
  readonly reject: (error: unknown) => void;
}

/**
 * Runs `work` with a pool of simulation threads.
 * @throws Interrupted on Ctrl-C
 */
export async function withSimWorkers<T>(
  threads: number,
  work: (runner: SimRunner) => Promise<T>,
): Promise<T> {
  const workers = new SimWorkers(threads);
  const stop = (): void => {
    workers.fail(new Interrupted());
  };
  process.on('SIGINT', stop);
  try {
    return await work(workers);
  } finally {
    process.off('SIGINT', stop);
    await workers.end();
  }
}

/** A pool of threads, each of which takes the next run when idle. */
class SimWorkers implements SimRunner {
  /** Twice the thread count, so that a free thread need not wait for an earlier slow run. */
  readonly ahead: number;
  readonly #idle: Worker[];
  readonly #all: readonly Worker[];
  readonly #waiting: Job[] = [];
  readonly #running = new Map<Worker, Job>();
  #failure: Error | undefined;

  constructor(threads: number) {
    this.ahead = 2 * threads;
    this.#all = Array.from({ length: threads }, () => this.#start());
    this.#idle = [...this.#all];
  }

  run(options: SimOptions, onProgress?: OnElapsed): Promise<SimReport> {
    return new Promise((resolve, reject) => {
      if (this.#failure !== undefined) throw this.#failure;
      this.#waiting.push({ options, onProgress, resolve, reject });
      this.#next();
    });
  }

  /** Rejects all current and future runs. */
  fail(error: Error): void {
    this.#failure ??= error;
    for (const { reject } of [...this.#running.values(), ...this.#waiting.splice(0)]) reject(error);
    this.#running.clear();
  }

  async end(): Promise<void> {
    await Promise.all(this.#all.map((worker) => worker.terminate()));
  }

  #start(): Worker {
    const worker = new Worker(new URL('./sim-worker.js', import.meta.url));
    worker.on('message', (message: WorkerMessage) => {
      this.#onMessage(worker, message);
    });
    // A worker error, such as running out of memory, would also have been fatal in the main thread.
    worker.on('error', (error) => {
      this.fail(error instanceof Error ? error : new Error(String(error)));
    });
    return worker;
  }

  #onMessage(worker: Worker, message: WorkerMessage): void {
    const job = this.#running.get(worker);
    if (job === undefined) return;
    if (message.kind === 'passed') {
      job.onProgress?.(message.passedMs, message.ofMs).catch(job.reject);
      return;
    }
    this.#running.delete(worker);
    this.#idle.push(worker);
    job.resolve(message.report);
    this.#next();
  }

  #next(): void {
    while (this.#idle.length > 0 && this.#waiting.length > 0) {
      const [worker] = this.#idle.splice(0, 1);
      const [job] = this.#waiting.splice(0, 1);
      if (worker === undefined || job === undefined) return;
      this.#running.set(worker, job);
      worker.postMessage(job.options);
    }
  }
}
