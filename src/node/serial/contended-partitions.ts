import type { PartitionAddress } from '../../core/serial/state-format.js';
import type { Clock } from '../../env/clock.js';
import { LruCache } from '../../stdx/lru-cache.js';
import { nameOf } from './paxos/registers.js';
import { SERIAL_LIMITS } from './serial-limits.js';

/** The partitions in which this node recently lost a ballot to another coordinator, or met a lock. */
export class ContendedPartitions {
  readonly #clock: Clock;
  /** When each entry expires, in monotonic time. */
  readonly #untilMs = new LruCache<string, number>({
    maxEntries: SERIAL_LIMITS.contendedPartitions,
  });
  #lastUntilMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(address: PartitionAddress): void {
    this.#lastUntilMs = this.#clock.monotonicMs() + SERIAL_LIMITS.contendedMs;
    this.#untilMs.set(nameOf(address), this.#lastUntilMs);
  }

  has(address: PartitionAddress): boolean {
    if (this.#untilMs.size === 0) return false;
    const nowMs = this.#clock.monotonicMs();
    if (nowMs >= this.#lastUntilMs) this.#untilMs.clear();
    return (this.#untilMs.get(nameOf(address)) ?? 0) > nowMs;
  }

  delete(address: PartitionAddress): void {
    this.#untilMs.delete(nameOf(address));
  }
}
