/** One entry of the event log. */
export interface TimelineEntry {
  /** Virtual time. */
  readonly atMs: number;
  /** The affected machine, or `all`. */
  readonly who: string;
  readonly what: string;
  /** End time, or undefined for an instantaneous event. */
  readonly untilMs?: number | undefined;
}

const LINES_MAX = 50_000;

/** The ordered log of a run's faults and node events. Drops new entries when full. */
export class Timeline {
  readonly #lines: TimelineEntry[] = [];
  readonly #nowMs: () => number;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** `forMs` is the event's duration. */
  add(who: string, what: string, forMs?: number): void {
    if (this.#lines.length >= LINES_MAX) return;
    const atMs = this.#nowMs();
    this.#lines.push({ atMs, who, what, untilMs: forMs === undefined ? undefined : atMs + forMs });
  }

  lines(): readonly TimelineEntry[] {
    return this.#lines;
  }
}
