import { KvError } from '../core/errors.js';
import type { NodeEnv } from '../env/env.js';
import { pause } from '../env/pause.js';

/** Background work that repeats until it is stopped. A KvError is logged and retried. */
export abstract class BackgroundLoop {
  readonly #env: Pick<NodeEnv, 'clock' | 'log'>;
  readonly #warning: string;
  readonly #abort = new AbortController();
  #running: Promise<void> | undefined;
  protected readonly stopping: AbortSignal = this.#abort.signal;

  /** @param warning the log message for a failure */
  constructor(env: Pick<NodeEnv, 'clock' | 'log'>, warning: string) {
    this.#env = env;
    this.#warning = warning;
  }

  /** Idempotent. */
  start(): void {
    this.#running ??= this.run();
  }

  /** Resolves when all work in progress has stopped. */
  async stop(): Promise<void> {
    this.#abort.abort();
    await this.#running;
  }

  protected abstract run(): Promise<void>;

  /** Alternates between `work` and a pause, whose length may depend on the outcome. */
  protected async repeat<T>(
    work: () => Promise<T>,
    restMs: (outcome: T | KvError) => number,
  ): Promise<void> {
    while (!this.stopping.aborted) {
      let outcome: T | KvError;
      try {
        outcome = await work();
      } catch (error) {
        outcome = this.logFailure(error);
      }
      await pause(this.#env.clock, restMs(outcome), this.stopping);
    }
  }

  /** Logs a KvError unless the loop is stopping. Any other error is a bug, and is thrown. */
  protected logFailure(error: unknown): KvError {
    if (!(error instanceof KvError)) throw error;
    if (!this.stopping.aborted) this.#env.log.warn(this.#warning, { error });
    return error;
  }
}
