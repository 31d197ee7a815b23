import { BUDGET, type WorkClass } from '../core/pace-limits.js';
import type { Clock } from './clock.js';

/** Work that piles up. */
export interface Backlog {
  readonly work: WorkClass;
  /**
   * From 0 to 1. It raises the class's least share to `BUDGET.urgentShare`. Above
   * `BUDGET.slowWrites.from` it also slows the writers, so only a backlog that they feed may go there.
   */
  readonly urgency: () => number;
}

const READ_MS = 100;

/** The urgency of a node's backlogs, and the spacing that it imposes on clients' writes. */
export class Backlogs {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #backlogs: Backlog[] = [];
  readonly #urgency = new Map<WorkClass, number>();
  #readMs = -Infinity;
  #gapMs = 0;
  #nextWriteMs = -Infinity;

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** A class may have several backlogs. The most urgent one counts. */
  add(backlog: Backlog): void {
    this.#backlogs.push(backlog);
    this.#readMs = -Infinity;
  }

  urgencyOf(work: WorkClass): number {
    this.#read();
    return this.#urgency.get(work) ?? 0;
  }

  /** Returns how long a client's write must wait, or undefined if that would exceed `maxMs`. */
  admitWrite(maxMs: number): number | undefined {
    const nowMs = this.#read();
    if (this.#gapMs === 0) return 0;
    const waitMs = Math.max(0, this.#nextWriteMs - nowMs);
    if (waitMs > maxMs) return undefined;
    this.#nextWriteMs = nowMs + waitMs + this.#gapMs;
    // A timer takes a millisecond, so writes that are closer together pass as a group.
    return Math.floor(waitMs);
  }

  #read(): number {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#readMs < READ_MS) return nowMs;
    this.#readMs = nowMs;
    this.#urgency.clear();
    for (const { work, urgency } of this.#backlogs)
      this.#urgency.set(work, Math.max(this.#urgency.get(work) ?? 0, Math.min(1, urgency())));
    const { from, maxGapMs } = BUDGET.slowWrites;
    const level = (Math.max(from, ...this.#urgency.values()) - from) / (1 - from);
    this.#gapMs = maxGapMs * level * level * level;
    return nowMs;
  }
}
