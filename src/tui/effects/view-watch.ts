import { HOT_LIMITS } from '../../core/hot/hot-limits.js';
import { LATENCY_LIMITS } from '../../core/latency/latency-views.js';
import { tickIntervalMs } from '../../core/views/event-views.js';
import type { Action } from '../state/actions.js';
import { messageOf, withDeadline } from './deadline.js';
import type { WatchParts } from './watch-parts.js';

/** Each request goes to every node, and the figures change once a second. */
const LATEST_MS = 900;
const HOUR_MS = 5000;
const RESPONSE_MS = 4000;

type PolledView = 'hot' | 'latency';

/** Polls for what the Hot or the Latency view shows, while it is open. Ticks trigger it. */
export class ViewWatch {
  readonly #parts: WatchParts<PolledView>;
  #last: { readonly atMs: number; readonly view: PolledView; readonly isHour: boolean } | undefined;
  #isFetching = false;
  #isStopped = false;

  constructor(parts: WatchParts<PolledView>) {
    this.#parts = parts;
  }

  /** Fetches the figures if the view shows them and they are stale. */
  refresh(): void {
    const { view, frozen, facts, peaks, hour, now } = this.#parts.state();
    if (view !== 'hot' && view !== 'latency') return;
    if (frozen !== undefined || this.#isFetching || this.#isStopped) return;
    if (facts.tick === undefined || this.#parts.target() === undefined) return;
    const isHour = view === 'hot' ? peaks : hour;
    const everyMs = tickIntervalMs(isHour ? HOUR_MS : LATEST_MS, facts.tick.status.nodes.length);
    const last = this.#last;
    if (last?.view === view && last.isHour === isHour && now.monoMs - last.atMs < everyMs) return;
    this.#last = { atMs: now.monoMs, view, isHour };
    this.#isFetching = true;
    void (view === 'hot' ? this.#fetchHot(isHour) : this.#fetchLatency(isHour)).then((action) => {
      this.#isFetching = false;
      if (!this.#isStopped) this.#parts.dispatch(action);
    });
  }

  stop(): void {
    this.#isStopped = true;
  }

  async #fetchHot(isHour: boolean): Promise<Action> {
    const query = { sinceMs: isHour ? HOT_LIMITS.historyMs : undefined, limit: 50 };
    const pending = this.#parts.source.hot(query, this.#parts.target());
    const result = await withDeadline(pending, RESPONSE_MS, 'no reply').then(
      (view) => ({ view, error: undefined }),
      (error: unknown) => ({ view: undefined, error: messageOf(error) }),
    );
    return { type: 'hot', hot: { query, ...result } };
  }

  async #fetchLatency(isHour: boolean): Promise<Action> {
    const sinceMs = isHour ? LATENCY_LIMITS.historyMs : LATENCY_LIMITS.periodMs;
    const pending = this.#parts.source.latency({ sinceMs }, this.#parts.target());
    const view = await withDeadline(pending, RESPONSE_MS, 'no reply').catch(messageOf);
    return { type: 'latency', latency: { isHour, view } };
  }
}
