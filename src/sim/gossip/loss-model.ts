import type { Prng } from '../../stdx/prng.js';

const MIN_LATENCY_MS = 1;
const MAX_LATENCY_MS = 20;

/** Drops each message with a fixed probability, or delays it by 1 to 20 ms. */
export class LossModel {
  readonly #loss: number;
  readonly #prng: Prng;

  constructor(loss: number, prng: Prng) {
    this.#loss = loss;
    this.#prng = prng;
  }

  isLost(): boolean {
    return this.#loss > 0 && this.#prng.nextFloat() < this.#loss;
  }

  latencyMs(): number {
    return MIN_LATENCY_MS + this.#prng.nextFloat() * (MAX_LATENCY_MS - MIN_LATENCY_MS);
  }

  /** Total latency of consecutive messages, or undefined if one is lost. */
  relayMs(messages: number): number | undefined {
    let totalMs = 0;
    let arrives = true;
    for (let i = 0; i < messages; i++) {
      if (this.isLost()) arrives = false;
      totalMs += this.latencyMs();
    }
    return arrives ? totalMs : undefined;
  }
}
