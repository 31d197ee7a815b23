import type { PartitionAddress } from '../../core/serial/state-format.js';
import type { Clock } from '../../env/clock.js';
import { LruCache } from '../../stdx/lru-cache.js';
import { nameOf } from './lanes.js';
import { SERIAL_LIMITS } from './serial-limits.js';

/** The partitions in which this node recently lost a ballot to another coordinator. */
export class ContendedPartitions {
  readonly #clock: Clock;
  /** When each entry expires, in monotonic time. */
  readonly #untilMs = new LruCache<string, number>({
    maxEntries: SERIAL_LIMITS.contendedPartitions,
  });

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(address: PartitionAddress): void {
    this.#untilMs.set(nameOf(address), this.#clock.monotonicMs() + SERIAL_LIMITS.contendedMs);
  }

  has(address: PartitionAddress): boolean {
    if (this.#untilMs.size === 0) return false;
    const untilMs = this.#untilMs.get(nameOf(address));
    return untilMs !== undefined && untilMs > this.#clock.monotonicMs();
  }

  delete(address: PartitionAddress): void {
    this.#untilMs.delete(nameOf(address));
  }
}
