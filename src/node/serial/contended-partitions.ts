import type { PartitionAddress } from '../../core/serial/state-format.js';
import type { Clock } from '../../env/clock.js';
import { nameOf } from './lanes.js';
import { SERIAL_LIMITS } from './serial-limits.js';

/** The partitions in which this node recently lost a ballot to another coordinator. */
export class ContendedPartitions {
  readonly #clock: Clock;
  /** When each entry expires, in monotonic time. The earliest is first. */
  readonly #untilMs = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(address: PartitionAddress): void {
    const name = nameOf(address);
    this.#untilMs.delete(name);
    this.#untilMs.set(name, this.#clock.monotonicMs() + SERIAL_LIMITS.contendedMs);
    this.#trim();
  }

  has(address: PartitionAddress): boolean {
    if (this.#untilMs.size === 0) return false;
    this.#trim();
    return this.#untilMs.has(nameOf(address));
  }

  delete(address: PartitionAddress): void {
    this.#untilMs.delete(nameOf(address));
  }

  #trim(): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [name, untilMs] of this.#untilMs) {
      if (untilMs > nowMs && this.#untilMs.size <= SERIAL_LIMITS.contendedPartitions) return;
      this.#untilMs.delete(name);
    }
  }
}
