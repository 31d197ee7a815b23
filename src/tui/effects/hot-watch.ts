import { HOT_LIMITS } from '../../core/hot/hot-limits.js';
import { tickIntervalMs } from '../../core/views/event-views.js';
import { messageOf, withDeadline } from './deadline.js';
import type { WatchParts } from './watch-parts.js';

/** Each request goes to every node, and the counts change once a second. */
const LATEST_MS = 900;
const PEAKS_MS = 5000;
const RESPONSE_MS = 4000;

type HotWatchParts = WatchParts<'hot'>;

/** Polls for the busiest keys while the Hot view is open. Ticks carry no keys, but trigger it. */
export class HotWatch {
  readonly #parts: HotWatchParts;
  #last: { readonly atMs: number; readonly isPeaks: boolean } | undefined;
  #isFetching = false;
  #isStopped = false;

  constructor(parts: HotWatchParts) {
    this.#parts = parts;
  }

  /** Fetches the keys if the view shows them and they are stale. */
  refresh(): void {
    const { view, frozen, facts, peaks, now } = this.#parts.state();
    if (view !== 'hot' || frozen !== undefined || this.#isFetching || this.#isStopped) return;
    if (facts.tick === undefined || this.#parts.target() === undefined) return;
    const everyMs = tickIntervalMs(peaks ? PEAKS_MS : LATEST_MS, facts.tick.status.nodes.length);
    if (this.#last?.isPeaks === peaks && now.monoMs - this.#last.atMs < everyMs) return;
    this.#last = { atMs: now.monoMs, isPeaks: peaks };
    this.#isFetching = true;
    void this.#fetch(peaks);
  }

  stop(): void {
    this.#isStopped = true;
  }

  async #fetch(isPeaks: boolean): Promise<void> {
    const query = { sinceMs: isPeaks ? HOT_LIMITS.historyMs : undefined, limit: 50 };
    const pending = this.#parts.source.hot(query, this.#parts.target());
    const result = await withDeadline(pending, RESPONSE_MS, 'no reply').then(
      (view) => ({ view, error: undefined }),
      (error: unknown) => ({ view: undefined, error: messageOf(error) }),
    );
    this.#isFetching = false;
    if (!this.#isStopped) this.#parts.dispatch({ type: 'hot', hot: { query, ...result } });
  }
}
