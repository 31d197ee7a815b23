import { LIMITS } from '../../core/limits.js';
import { PACE } from '../../core/pace-limits.js';
import type { PacerEnv } from '../../env/pacer.js';

/**
 * Decides when a node starts to move another group of ranges. The rates cover only a group's bytes.
 * Its comparisons cost CPU however little it holds, so many small groups at once would fill every
 * turn of the event loop. Large groups last long enough to run side by side even on a busy node.
 */
export class GroupStarts {
  readonly #env: PacerEnv;
  /** A joining node has had no requests, so its load shows only after one sample. */
  readonly #loadKnownMs: number;
  #lastMs = -Infinity;
  /** The groups that may run at once. */
  #width = 1;

  constructor(env: PacerEnv) {
    this.#env = env;
    this.#loadKnownMs = env.clock.monotonicMs() + LIMITS.clientSampleMs;
  }

  /** Returns whether a group starts now, beside those that started at these times. */
  admit(startsMs: readonly number[]): boolean {
    const running = startsMs.length;
    // A large group is paced by its bytes, and must not hold up the small ones.
    this.#lastMs = Math.min(this.#lastMs, Math.max(...startsMs));
    const nowMs = this.#env.clock.monotonicMs();
    const load = this.#env.clients?.()?.state ?? 'none';
    if (load === 'late') this.#width = 1;
    const isDue = nowMs >= Math.max(this.#loadKnownMs, this.#lastMs + PACE.groupGapMs[load]);
    if (running >= this.#width && !isDue) return false;
    if (running >= this.#width || load === 'late') this.#lastMs = nowMs;
    this.#width = Math.max(this.#width, running + 1);
    return true;
  }
}
