import { FEED_LIMITS } from '../../core/feed/feed-limits.js';
import { PACE } from '../../core/pace-limits.js';
import { SCAN_LIMITS } from '../../core/scan/scan-limits.js';
import { meterOf } from '../../env/latency-meter.js';
import { Pacer } from '../../env/pacer.js';
import { Semaphore } from '../../stdx/semaphore.js';
import { ClientPressure, type ClientPressureParts } from '../admission/client-pressure.js';
import type { ContextParts } from '../services.js';

export interface FeedPaceParts extends ContextParts<'clock' | 'tasks' | 'facts'> {
  /** Must not count the reads of feeds, or a consumer would yield to itself on an idle node. */
  readonly served: ClientPressureParts['served'];
}

/**
 * Makes consumers yield to clients. Those that are behind share one pause, so that several together
 * put no more load on the replicas than one. Those that keep up get fewer pages from a busy node.
 */
export class FeedPace {
  readonly #parts: FeedPaceParts;
  readonly #pacer: Pacer;
  readonly #pressure: ClientPressure;
  /** The number of streams bounds the waiters. A refusal would lose the changes of a begun page. */
  readonly #turns = new Semaphore({ permits: FEED_LIMITS.waves, maxWaiting: Infinity });
  #restUntilMs = 0;

  constructor(parts: FeedPaceParts) {
    const pressure = new ClientPressure(parts);
    this.#parts = parts;
    this.#pressure = pressure;
    this.#pacer = new Pacer(
      { clock: parts.clock, clients: () => ({ state: 'served', pressure: pressure.sample() }) },
      PACE.feed,
    );
  }

  /** Returns the keys in a wave, given their number on an idle node. */
  step(keys: number): number {
    return this.#pacer.step(keys);
  }

  /** Returns how long changes gather before the next page of a consumer that keeps up. */
  gatherMs(): number {
    const { gatherMs, gatherUtilisation } = FEED_LIMITS;
    if (!this.#pacer.isYielding) return gatherMs.min;
    const { from, to } = gatherUtilisation;
    const share = Math.min(1, Math.max(0, (this.#pressure.utilisation - from) / (to - from)));
    return gatherMs.min + share * (gatherMs.max - gatherMs.min);
  }

  /** Runs the reads of a full wave in their turn. Each read has a deadline, which bounds the wait. */
  run<T>(read: () => Promise<T>, deadlineMs: number): Promise<T> {
    const { clock, tasks } = this.#parts;
    return this.#turns.run(async () => {
      const nowMs = clock.monotonicMs();
      const waitMs = Math.min(this.#restUntilMs - nowMs, (deadlineMs - nowMs) / 4);
      if (waitMs > 0) await tasks.pause(waitMs);
      const startMs = clock.monotonicMs();
      const result = await read();
      meterOf(clock).worked('feeds', startMs);
      const endMs = clock.monotonicMs();
      const restMs = (endMs - startMs) * PACE.feed.busyIdleRatio * this.#pacer.busyShare();
      this.#restUntilMs = Math.min(
        endMs + SCAN_LIMITS.restMs,
        Math.max(endMs, this.#restUntilMs) + restMs,
      );
      return result;
    });
  }
}
