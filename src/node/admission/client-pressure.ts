import { LIMITS } from '../../core/limits.js';
import type { Clock } from '../../env/clock.js';
import type { ProcessFacts } from '../../env/process-facts.js';

export interface ClientPressureParts {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly facts: Pick<ProcessFacts, 'loopBusyMs'>;
  /** Number of client requests this node has served as a replica since startup. */
  readonly served: () => number;
}

/** Background work reacts to the utilisation that it causes. Unaveraged, that would oscillate. */
const AVERAGE_MS = 2_000;

/**
 * Measures how far background work must yield to clients, from 0 (not at all) to 1 (fully).
 *
 * It follows the share of the node's time that clients take, which has two upper bounds. The
 * utilisation of the event loop is exact, but includes the background work. The request rate times
 * a generous cost per request excludes that work, but overestimates on a fast machine.
 */
export class ClientPressure {
  readonly #parts: ClientPressureParts;
  #last: { readonly atMs: number; readonly served: number; readonly busyMs: number };
  #utilisation = 1;
  #pressure = 0;

  constructor(parts: ClientPressureParts) {
    this.#parts = parts;
    this.#last = { atMs: parts.clock.monotonicMs(), served: 0, busyMs: parts.facts.loopBusyMs() };
  }

  /** The event loop's busy share, averaged up to the last sample. */
  get utilisation(): number {
    return this.#utilisation;
  }

  /** Returns the pressure since the previous sample. */
  sample(): number {
    const { clock, facts, served } = this.#parts;
    const [last, atMs] = [this.#last, clock.monotonicMs()];
    const spanMs = atMs - last.atMs;
    if (spanMs < LIMITS.clientPressureMs) return this.#pressure;
    this.#last = { atMs, served: served(), busyMs: facts.loopBusyMs() };
    const utilisation = (this.#last.busyMs - last.busyMs) / spanMs;
    this.#utilisation += (utilisation - this.#utilisation) * Math.min(1, spanMs / AVERAGE_MS);
    const requested = ((this.#last.served - last.served) * LIMITS.clientRequestMs) / spanMs;
    const { from, to } = LIMITS.clientBusyShare;
    const level = (Math.min(requested, this.#utilisation) - from) / (to - from);
    const bounded = Math.min(1, Math.max(0, level));
    // Squared, because queueing delay also grows slowly at first.
    this.#pressure = bounded * bounded;
    return this.#pressure;
  }
}
