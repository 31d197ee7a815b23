import { FEED_LIMITS } from '../../core/feed/feed-limits.js';
import { BUDGET, PACE } from '../../core/pace-limits.js';
import type { TurnRequest } from '../../env/background.js';
import { inTurn } from '../../pacing/work-scheduler.js';
import { Semaphore } from '../../stdx/semaphore.js';
import type { ContextParts } from '../services.js';

export interface FeedPaceParts extends ContextParts<'clock' | 'meter' | 'background'> {
  /** The event loop's busy share. Undefined without other clients, or a feed would yield to itself. */
  readonly utilisation: () => number | undefined;
}

/** Consumers that are behind read in turns. Those that keep up get fewer pages from a busy node. */
export class FeedPace {
  readonly #parts: FeedPaceParts;
  /** The number of streams bounds the waiters. A refusal would lose the changes of a begun page. */
  readonly #waves = new Semaphore({ permits: FEED_LIMITS.waves, maxWaiting: Infinity });

  constructor(parts: FeedPaceParts) {
    this.#parts = parts;
  }

  /** Returns the keys in a wave, given their number on an idle node. */
  step(keys: number): number {
    const { utilisation, background } = this.#parts;
    if (utilisation() === undefined) return keys;
    // Round trips bound small waves, so more time alone would not save a consumer from its gap.
    const urgency = background?.urgencyOf('feeds') ?? 0;
    return Math.ceil(keys * Math.max(1 / PACE.feed.stepDivisor, urgency));
  }

  /** Returns how long changes gather before the next page of a consumer that keeps up. */
  gatherMs(): number {
    const { gatherMs, gatherUtilisation } = FEED_LIMITS;
    const { from, to } = gatherUtilisation;
    const share = Math.min(1, Math.max(0, ((this.#parts.utilisation() ?? 0) - from) / (to - from)));
    return gatherMs.min + share * (gatherMs.max - gatherMs.min);
  }

  /** Runs the reads of a full wave in their turn. Each read has a deadline, which bounds the wait. */
  run<T>(read: () => Promise<T>, deadlineMs: number, urgency: number): Promise<T> {
    return this.#waves.run(() => this.inTurn(read, deadlineMs, { urgency, awaitsOthers: true }));
  }

  inTurn<T>(read: () => Promise<T>, deadlineMs: number, turn: Partial<TurnRequest>): Promise<T> {
    const { clock, meter, background, utilisation } = this.#parts;
    if (utilisation() === undefined) return meter.work(PACE.feed.work, read);
    const maxWaitMs = (deadlineMs - clock.monotonicMs()) * BUDGET.waitShare;
    return inTurn(background, { work: PACE.feed.work, maxWaitMs, ...turn }, read);
  }
}
