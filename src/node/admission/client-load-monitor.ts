import { LIMITS } from '../../core/limits.js';
import type { ClientLoad } from '../../core/repair/repair-messages.js';
import type { Clock, Timer } from '../../env/clock.js';
import type { ProcessFacts } from '../../env/process-facts.js';

export interface ClientWatchParts {
  readonly clock: Pick<Clock, 'monotonicMs' | 'after'>;
  readonly facts: Pick<ProcessFacts, 'recentLoopDelayMs'>;
  /** Requests of clients that this node has served as a replica, since it began. */
  readonly served: () => number;
}

/**
 * Tells whether clients are served here, and whether they wait: the event loop, through which every request goes several times, is later than it
 * usually is. That shows within a second, at any rate of requests, where their own latency would need many of them.
 */
export class ClientLoadMonitor {
  readonly #parts: ClientWatchParts;
  #lookedMs: number;
  #served = 0;
  /** Of the last time in which nobody asked: no repair went on, nor other work that gives way. */
  #usualMs = 0;
  /** Of the last looks during such work: the least of them is what clients cause by themselves. */
  #delaysMs: readonly number[] = [];
  #load: ClientLoad = 'none';
  #isAsked = false;
  #timer: Timer | undefined;

  constructor(parts: ClientWatchParts) {
    this.#parts = parts;
    this.#lookedMs = parts.clock.monotonicMs();
  }

  /** Looks from time to time what is usual. */
  start(): void {
    this.#timer = this.#parts.clock.after(LIMITS.clientQuietMs, () => {
      if (!this.#isAsked) {
        this.#usualMs = this.#look().delayMs;
        [this.#load, this.#delaysMs] = ['none', []];
      }
      this.#isAsked = false;
      this.start();
    });
  }

  stop(): void {
    this.#timer?.cancel();
  }

  load(): ClientLoad {
    if (this.#parts.clock.monotonicMs() - this.#lookedMs < LIMITS.clientLookMs) return this.#load;
    this.#isAsked = true;
    const { delayMs, perSecond } = this.#look();
    this.#delaysMs = [...this.#delaysMs, delayMs].slice(-LIMITS.clientUsualLooks);
    const isLate = delayMs > Math.max(LIMITS.clientLateMs, 2 * this.#usual());
    if (perSecond < LIMITS.clientRequests) this.#load = 'none';
    else this.#load = isLate ? 'late' : 'served';
    return this.#load;
  }

  /** More clients may come while such work goes on: it is not what keeps them waiting. */
  #usual(): number {
    const isKnown = this.#delaysMs.length === LIMITS.clientUsualLooks;
    const leastMs = isKnown ? Math.min(...this.#delaysMs) : 0;
    return Math.min(LIMITS.clientLateMostMs, Math.max(this.#usualMs, leastMs));
  }

  /** How late the event loop was since the last look, and how many requests came. */
  #look(): { readonly delayMs: number; readonly perSecond: number } {
    const { clock, facts, served } = this.#parts;
    const [nowMs, count] = [clock.monotonicMs(), served()];
    const perSecond = ((count - this.#served) * 1000) / (nowMs - this.#lookedMs);
    [this.#lookedMs, this.#served] = [nowMs, count];
    return { delayMs: facts.recentLoopDelayMs(), perSecond };
  }
}
