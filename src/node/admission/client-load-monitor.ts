import { LIMITS } from '../../core/limits.js';
import type { ClientLoad } from '../../core/repair/repair-messages.js';
import type { ProcessFacts } from '../../env/process-facts.js';
import type { TaskGroup } from '../../env/task-group.js';
import { ClientPressure, type ClientPressureParts } from './client-pressure.js';

export interface ClientLoadMonitorParts extends ClientPressureParts {
  readonly tasks: TaskGroup;
  readonly facts: Pick<ProcessFacts, 'recentLoopDelayMs' | 'loopBusyMs'>;
}

/**
 * Reports how busy this node is with clients, and whether they are being delayed.
 *
 * The sign of delay is event-loop delay above its baseline, because every request passes through
 * the loop several times. It shows within a second at any request rate, whereas request latency
 * would need many samples.
 */
export class ClientLoadMonitor implements ClientLoad {
  readonly #parts: ClientLoadMonitorParts;
  readonly #pressure: ClientPressure;
  #sampledMs: number;
  #served = 0;
  /** Baseline delay, from the last period in which no background work read `state`. */
  #baselineMs = 0;
  /**
   * Recent samples taken during background work. Their minimum is the delay that clients alone
   * cause.
   */
  #delaysMs: readonly number[] = [];
  #state: ClientLoad['state'] = 'none';
  /** Background work has read `state` in this period, so the period is no baseline. */
  #isQueried = false;

  constructor(parts: ClientLoadMonitorParts) {
    this.#parts = parts;
    this.#pressure = new ClientPressure(parts);
    this.#sampledMs = parts.clock.monotonicMs();
  }

  /** Starts sampling the baseline periodically. */
  start(): void {
    this.#parts.tasks.every(LIMITS.clientQuietMs, () => {
      if (!this.#isQueried) {
        this.#baselineMs = this.#sample().delayMs;
        [this.#state, this.#delaysMs] = ['none', []];
      }
      this.#pressure.sample();
      this.#isQueried = false;
    });
  }

  load(): ClientLoad {
    return { state: this.state, pressure: this.pressure };
  }

  get pressure(): number {
    return this.#pressure.sample();
  }

  get state(): ClientLoad['state'] {
    if (this.#parts.clock.monotonicMs() - this.#sampledMs < LIMITS.clientSampleMs)
      return this.#state;
    this.#isQueried = true;
    const { delayMs, perSecond } = this.#sample();
    this.#delaysMs = [...this.#delaysMs, delayMs].slice(-LIMITS.clientBaselineSamples);
    const isLate = delayMs > Math.max(LIMITS.clientLateMs, 2 * this.#baseline());
    if (perSecond < LIMITS.clientRequests) this.#state = 'none';
    else this.#state = isLate ? 'late' : 'served';
    return this.#state;
  }

  /**
   * Returns the baseline delay. It rises if client load grows during background work, so that work
   * is not blamed.
   */
  #baseline(): number {
    const isKnown = this.#delaysMs.length === LIMITS.clientBaselineSamples;
    const minMs = isKnown ? Math.min(...this.#delaysMs) : 0;
    return Math.min(LIMITS.clientMaxLateMs, Math.max(this.#baselineMs, minMs));
  }

  /** Samples the event-loop delay and the request rate since the previous sample. */
  #sample(): { readonly delayMs: number; readonly perSecond: number } {
    const { clock, facts, served } = this.#parts;
    const [nowMs, count] = [clock.monotonicMs(), served()];
    const perSecond = ((count - this.#served) * 1000) / (nowMs - this.#sampledMs);
    [this.#sampledMs, this.#served] = [nowMs, count];
    return { delayMs: facts.recentLoopDelayMs(), perSecond };
  }
}
