import { LIMITS } from '../../core/limits.js';
import { PACE } from '../../core/pace-limits.js';
import type { PacerEnv } from '../../env/pacer.js';

/**
 * Decides when a node starts to move another group of ranges. The stream rates limit only bytes,
 * but comparing a group costs CPU however little it holds, so many small groups at once would fill
 * every turn of the event loop. Large groups last long enough to run side by side even on a busy
 * node.
 */
export class GroupStarts {
  readonly #env: PacerEnv;
  /**
   * When the client load is first known. A joining node has had no requests, so that takes one
   * sample. No second group starts earlier.
   */
  readonly #loadKnownMs: number;
  /** The time from which the gap before the next increase of `#width` is counted. */
  #lastMs = -Infinity;
  /** How many groups may run at once. */
  #width = 1;

  constructor(env: PacerEnv) {
    this.#env = env;
    this.#loadKnownMs = env.clock.monotonicMs() + LIMITS.clientSampleMs;
  }

  /**
   * Returns whether another group may start now, given the start times of the running groups.
   *
   * A group always starts while fewer than `#width` are running. Beyond that, one more may start
   * after each gap, which raises `#width`. The gap grows with the client load, and is zero on an
   * idle node. While clients wait longer than usual, `#width` falls back to one.
   */
  admit(startsMs: readonly number[]): boolean {
    const running = startsMs.length;
    // Count the gap from the newest group that still runs. Otherwise each small group that has
    // finished beside a large one would delay the next by a whole gap.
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
