import { KvError } from '../../../core/errors.js';
import type { NodeEnv } from '../../../env/env.js';
import { formatDuration } from '../../../stdx/duration.js';

const PROGRESS_MS = 5_000;

export interface ProgressEnv extends Pick<NodeEnv, 'clock' | 'log'> {
  /** Sets the error that clients get until the node serves. */
  readonly setStartingError?: ((error: KvError) => void) | undefined;
}

/** Logs the progress of a rebuild step or of other work at startup, with an estimate of the time left. */
export class Progress {
  readonly #env: ProgressEnv;
  readonly #step: string;
  /** Where this run began, so that work before a restart does not distort the estimate. */
  #start: { readonly ms: number; readonly share: number } | undefined;
  #loggedMs: number;

  constructor(env: ProgressEnv, step: 1 | 2 | string) {
    this.#env = env;
    this.#step = typeof step === 'string' ? step : `rebuilding the index, step ${step} of 2`;
    this.#loggedMs = env.clock.monotonicMs();
  }

  reach(done: number, total: number): void {
    const nowMs = this.#env.clock.monotonicMs();
    const share = done / Math.max(1, done, total);
    const start = (this.#start ??= { ms: nowMs, share });
    if (nowMs - this.#loggedMs < PROGRESS_MS || share <= start.share) return;
    this.#loggedMs = nowMs;
    const left = formatDuration(((nowMs - start.ms) * (1 - share)) / (share - start.share));
    const line = `${this.#step}: ${Math.floor(share * 100)} %, ${left} left`;
    this.#env.log.info(line);
    this.#env.setStartingError?.(new KvError('KV_NOT_READY', `the node is ${line}`));
  }
}
