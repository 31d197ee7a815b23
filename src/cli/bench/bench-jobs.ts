import { fork, type ChildProcess } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { KvError } from '../../core/errors.js';
import type { Clock } from '../../env/clock.js';
import { pause } from '../../env/pause.js';
import type { JobFailure } from '../restore/job-failure.js';
import type { JobReport, JobSetup, Load } from './bench-job.js';
import { Tally } from './tally.js';

/** The results of all jobs in one phase. */
export interface PhaseResults extends Pick<JobReport, 'elapsedMs' | 'busy'> {
  readonly tally: Tally;
}

interface Job {
  readonly child: ChildProcess;
  report?: JobReport | undefined;
  silentTicks: number;
}

/** Waits count in ticks, so that they exclude the time in which the command is suspended. */
const TICK_MS = 500;
const MAX_SILENT_TICKS = 120;
/** How long a stopped phase waits for the operations in flight. */
const STOP_TICKS = 4;

/** The processes that generate the load. Each ends when this process does, even if it is killed. */
export class BenchJobs {
  readonly #jobs: readonly Job[];
  readonly #clock: Clock;
  readonly #stop: AbortController;
  #done = new AbortController();

  /** `stop` ends the load. A job that fails aborts it with a KvError. */
  constructor({ connection, spec }: JobSetup, clock: Clock, stop: AbortController) {
    this.#clock = clock;
    this.#stop = stop;
    this.#jobs = Array.from({ length: spec.workers ?? 1 }, (_, worker) =>
      this.#start({ connection, spec: { ...spec, worker } }),
    );
    stop.signal.addEventListener('abort', () => this.#send('stop'));
  }

  /** Runs one phase, and returns what was measured until it ended or was stopped. */
  async run(
    phase: Load | 'preload',
    onProgress: (sum: PhaseResults) => void,
  ): Promise<PhaseResults> {
    const { signal: done } = (this.#done = new AbortController());
    const isStopped = (): boolean => this.#stop.signal.aborted;
    for (const job of this.#jobs) job.report = undefined;
    if (isStopped()) return this.#sum();
    this.#send(phase);
    for (let left = STOP_TICKS; left > 0 && !done.aborted; left -= Number(isStopped())) {
      onProgress(this.#sum());
      await pause(this.#clock, TICK_MS, done);
      for (const job of this.#jobs)
        if (job.report?.isDone !== true && ++job.silentTicks > MAX_SILENT_TICKS)
          this.#fail('hangs');
    }
    return this.#sum();
  }

  end(): void {
    for (const { child } of this.#jobs) child.removeAllListeners('exit').kill('SIGKILL');
  }

  #start(setup: JobSetup): Job {
    const child = fork(fileURLToPath(new URL('./bench-job.js', import.meta.url)), {
      serialization: 'advanced',
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    });
    const job: Job = { child, silentTicks: 0 };
    child.on('message', (message: JobReport | JobFailure) => {
      job.silentTicks = 0;
      if ('code' in message) this.#stop.abort(new KvError(message.code, message.message, message));
      else job.report = message;
      if (this.#jobs.every(({ report }) => report?.isDone)) this.#done.abort();
    });
    child.on('error', (error) => this.#fail(`failed (${error.message})`));
    child.on('exit', (code, signal) => this.#fail(`ended with ${signal ?? `exit code ${code}`}`));
    if (child.connected) child.send(setup);
    return job;
  }

  #send(order: Load | 'preload' | 'stop'): void {
    for (const { child } of this.#jobs) if (child.connected) child.send(order);
  }

  #fail(how: string): void {
    const message = `a process of the benchmark ${how}: check the machine's memory, or use fewer --jobs`;
    this.#stop.abort(new KvError('KV_IO_FAILED', message));
  }

  #sum(): PhaseResults {
    const reports = this.#jobs.flatMap(({ report }) => report ?? []);
    return {
      tally: reports.reduce((sum, { tally }) => sum.merge(tally), new Tally()),
      elapsedMs: Math.max(0, ...reports.map(({ elapsedMs }) => elapsedMs)),
      busy: Math.max(0, ...reports.map(({ busy }) => busy)),
    };
  }
}
