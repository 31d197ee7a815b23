import type { Pace, WorkClass } from './pace-limits.js';

const MIB = 1024 * 1024;

/** The pace of work that must keep up with what causes it. */
export interface UpkeepPace extends Pace {
  readonly work: WorkClass;
  /** The urgency that the work reaches by age alone, if it has not caught up after `afterMs`. */
  readonly aged: { readonly urgency: number; readonly afterMs: number };
  readonly slowsWriters?: boolean;
}

/** How upkeep responds to a backlog that grows. Amounts are in records. */
export const UPKEEP = {
  /** What the work owes for each record that is added while it is behind. Above 1, it catches up. */
  perRecord: 1.5,
  /**
   * At `pressed`, the work stops yielding to clients, and its steps have grown by `stepRecords`.
   * From `slows` to `max`, it slows the writers more and more. Work that waits for something else
   * owes at most `suspended`.
   */
  owed: { suspended: 4_096, pressed: 8_192, slows: 16_384, max: 32_768 },
  stepRecords: 1_024,
  /** Work without a step for this long has stopped. */
  stoppedMs: 10_000,
  /** A backlog grows if its lowest sample has risen from each of three windows to the next. */
  growth: { sampleMs: 5_000, windowSamples: 4 },
} as const;

/** The backlogs that status names, with their units and the least rise that counts as growth. */
export const BACKLOGS = {
  expiry: { unit: 'seconds', rise: 1 },
  purge: { unit: 'records', rise: 1_000 },
  hints: { unit: 'records', rise: 1_000 },
  cleanup: { unit: 'records', rise: 1_000 },
  collector: { unit: 'bytes', rise: 32 * MIB },
} as const;

export type BacklogName = keyof typeof BACKLOGS;
