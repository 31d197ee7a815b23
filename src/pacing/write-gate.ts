import { BUDGET, type FedBacklog } from '../core/pace-limits.js';
import type { Pressure, RecordFate, WriteSpacing } from '../env/background.js';
import type { Clock } from '../env/clock.js';

interface Lane {
  pressure: Pressure | undefined;
  nextWriteMs: number;
  slowedAtMs: number;
}

/**
 * Spaces the clients' writes that add to a backlog, and no others.
 *
 * A tombstone belongs to the purge's backlog. A value belongs to those of the sweep and the purge
 * if it expires within the time for which that work has been behind. A write adds to a backlog if
 * its record belongs there, and the record that it replaces does not.
 */
export class WriteGate implements WriteSpacing {
  readonly #clock: Pick<Clock, 'monotonicMs' | 'wallMs'>;
  readonly #lanes: Readonly<Record<FedBacklog, Lane>> = { expiry: newLane(), purge: newLane() };
  #slowing: readonly FedBacklog[] = [];

  constructor(clock: Pick<Clock, 'monotonicMs' | 'wallMs'>) {
    this.#clock = clock;
  }

  /** False means that no write waits. It may stay true after a pressure has lapsed. */
  get isSlowing(): boolean {
    return this.#slowing.length > 0;
  }

  /** Replaces a backlog's pressure. */
  setPressure(backlog: FedBacklog, pressure: Pressure | undefined): void {
    const slows = pressure !== undefined && pressure.urgency > BUDGET.slowWrites.from;
    this.#lanes[backlog].pressure = slows ? pressure : undefined;
    const others = this.#slowing.filter((one) => one !== backlog);
    this.#slowing = slows ? [...others, backlog] : others;
  }

  /** The backlogs under pressure to which a record belongs. */
  backlogsOf({ tombstone, expiresAtMs = Infinity }: RecordFate): readonly FedBacklog[] {
    const nowMs = this.#clock.monotonicMs();
    return this.#slowing.filter((backlog) => {
      const { pressure } = this.#lanes[backlog];
      if (pressure === undefined || nowMs >= pressure.untilMs) return false;
      if (tombstone) return backlog === 'purge';
      return expiresAtMs - this.#clock.wallMs() <= nowMs - pressure.sinceMs;
    });
  }

  /** Returns how long a write that adds to `backlogs` must wait, or undefined above `maxMs`. */
  admit(backlogs: readonly FedBacklog[], maxMs: number): number | undefined {
    const nowMs = this.#clock.monotonicMs();
    const lanes = backlogs.map((backlog) => this.#lanes[backlog]);
    let waitMs = 0;
    for (const lane of lanes) {
      if (lane.nextWriteMs - nowMs >= 1) lane.slowedAtMs = nowMs;
      waitMs = Math.max(waitMs, lane.nextWriteMs - nowMs);
    }
    if (waitMs > maxMs) return undefined;
    for (const lane of lanes) lane.nextWriteMs = Math.max(nowMs, lane.nextWriteMs) + gapMs(lane);
    // A timer takes a millisecond, so writes that are closer together pass as a group.
    return Math.floor(waitMs);
  }

  /** When a write last waited or was refused for a backlog. */
  slowedAtMs(backlog: FedBacklog): number {
    return this.#lanes[backlog].slowedAtMs;
  }
}

function newLane(): Lane {
  return { pressure: undefined, nextWriteMs: -Infinity, slowedAtMs: -Infinity };
}

/** gap = maxGapMs × ((urgency - from) / (1 - from))³, so the first slowing is gentle. */
function gapMs({ pressure }: Lane): number {
  const { from, maxGapMs } = BUDGET.slowWrites;
  const level = Math.min(1, ((pressure?.urgency ?? from) - from) / (1 - from));
  return maxGapMs * level * level * level;
}
