/** The hints that one node stores for one target. */
export interface HintReport {
  /** Id of the node that missed the writes. */
  readonly target: string;
  readonly count: number;
  readonly bytes: number;
  readonly oldestAgeMs: number;
  /** Time until the oldest hint expires. */
  readonly windowLeftMs: number;
  /** Current replay rate. */
  readonly bytesPerSecond: number;
  readonly state: 'waiting' | 'replaying' | 'paused';
}

/** An operator action on hints. `purge` drops them and marks their slots dirty for repair. */
export type HintsAction = 'pause' | 'resume' | 'replay' | 'purge';

/** The result of a hints action on one node. */
export interface HintsDone {
  readonly node: string;
  /** Number of hints affected, whether still stored or purged. */
  readonly hints: number;
}
