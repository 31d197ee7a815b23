import { fork, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { KvError } from '../../core/errors.js';
import { errorOf, type JobFailure } from './job-failure.js';
import type { JobSetup } from './restore-job.js';
import type { OtherJobs } from './restore-run.js';
import type { WritePlan } from './write-share.js';

/** The other processes of a worker. Each ends when this process does, even if it is killed. */
export class RestoreJobs implements OtherJobs {
  readonly #setup: Omit<JobSetup, 'target' | 'nowMs'>;
  readonly #failed = new AbortController();
  readonly #running = new Set<ChildProcess>();

  constructor(setup: Omit<JobSetup, 'target' | 'nowMs'>) {
    this.#setup = setup;
  }

  /** Aborts with the first failure of a job. */
  get signal(): AbortSignal {
    return this.#failed.signal;
  }

  start(target: readonly string[], nowMs: number): void {
    const { request, connections } = this.#setup;
    for (let job = 1; job < request.share.jobs; job++) {
      const child = fork(fileURLToPath(new URL('./restore-job.js', import.meta.url)), {
        serialization: 'advanced',
        stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
      });
      this.#watch(child);
      const share = { ...request.share, job };
      child.send({ request: { ...request, share }, connections, target, nowMs } satisfies JobSetup);
    }
  }

  write(plan: WritePlan): void {
    for (const child of this.#running) child.send(plan);
  }

  /** Resolves when no job can write to the temporary files any more. */
  async stop(): Promise<void> {
    const running = [...this.#running].filter((child) => child.kill('SIGKILL'));
    await Promise.all(running.map((child) => once(child, 'exit')));
  }

  #watch(child: ChildProcess): void {
    const fail = (how: string): void => {
      this.#running.delete(child);
      const message = `a process of the restore ${how}: check the machine's memory, or use fewer --jobs`;
      this.#failed.abort(new KvError('KV_IO_FAILED', message, { outcome: 'unknown' }));
    };
    this.#running.add(child);
    child.on('message', (failure: JobFailure) => this.#failed.abort(errorOf(failure)));
    child.on('error', (error) => fail(`failed (${error.message})`));
    child.on('exit', (code, signal) => fail(`ended with ${signal ?? `exit code ${code}`}`));
  }
}
