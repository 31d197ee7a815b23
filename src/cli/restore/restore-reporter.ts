import type { RestoreChange } from '../../core/backup/restore-calls.js';
import { progressIntervalMs } from '../../core/backup/restore-state.js';
import type { RestoreStep } from '../../core/backup/snapshot.js';
import { expected } from '../../core/errors.js';
import type { WorkerProgress } from '../../core/views/job-views.js';
import { pause } from '../../env/pause.js';
import { TimeLeft } from '../../stdx/time-left.js';
import { callRestore, type RestoreEnv } from './restore-writer.js';

/** The part of a worker's progress that writing stands for. The check is the rest. */
const WRITING_SHARE = 0.8;

/** Tells the cluster how far one worker has come, and learns from it of a cancellation. */
export class RestoreReporter {
  /** The size of this worker's share, once the backup is read. */
  sizeBytes = 0;
  readonly #env: RestoreEnv;
  readonly #cancelled = new AbortController();
  readonly #timeLeft = new TimeLeft();
  #running: AbortController | undefined;
  #step: RestoreStep = 'reading';
  #share = 0;
  #leftMs: number | undefined;

  constructor(env: RestoreEnv) {
    this.#env = env;
  }

  /** Aborts once the restore is cancelled, or one of its namespaces is dropped. */
  get signal(): AbortSignal {
    return this.#cancelled.signal;
  }

  update(step: RestoreStep, done: number, total: number): void {
    this.#step = step;
    if ((step !== 'writing' && step !== 'verifying') || !(total > 0)) return;
    const [from, to] = step === 'writing' ? [0, WRITING_SHARE] : [WRITING_SHARE, 1];
    this.#share = Math.max(this.#share, Math.min(to, from + ((to - from) * done) / total));
    this.#leftMs = this.#timeLeft.reach(this.#share, this.#env.clock.monotonicMs());
  }

  /** Reports on a recorded restore until `stop`. */
  start(check: RestoreChange): void {
    this.stop();
    this.#running = new AbortController();
    const { signal } = this.#running;
    this.#run(check, signal).catch((error: unknown) => {
      if (!signal.aborted) this.#cancelled.abort(error);
    });
  }

  stop(): void {
    this.#running?.abort();
  }

  async #run(check: RestoreChange, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const failure = await this.#report(check).catch(expected);
      // The restore's own calls decide how long to bear any other failure.
      if (failure?.code === 'KV_RESTORE_REFUSED' || failure?.code === 'KV_NAMESPACE_UNKNOWN')
        throw failure;
      await pause(this.#env.clock, progressIntervalMs(check.workers), signal);
    }
  }

  async #report(check: RestoreChange): Promise<undefined> {
    const change = { progress: this.#progress(), ...check };
    await callRestore(this.#env.clients[0]!, (calls, ms) => calls.change(change, ms));
  }

  #progress(): WorkerProgress {
    const step = this.#step;
    const share = this.#share;
    const movedBytes = Math.round(Math.min(1, share / WRITING_SHARE) * this.sizeBytes);
    return { step, share, movedBytes, leftMs: this.#leftMs };
  }
}
