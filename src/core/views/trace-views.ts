export interface TraceStep {
  readonly node: string;
  /** `route`, `full read`, `digest`, `write`, `repair`, `reply` ... */
  readonly what: string;
  readonly startMs: number;
  readonly tookMs: number | undefined;
  readonly note: string;
  /** The replica was not alive, so nothing was sent to it. */
  readonly unsent?: boolean | undefined;
}

/** The hop-by-hop trace of one operation. Times are in ms since the coordinator received it. */
export interface TraceView {
  readonly operation: string;
  readonly coordinator: string;
  readonly coordinatorIsReplica: boolean;
  readonly level: string;
  readonly needed: number;
  readonly replicas: number;
  readonly tookMs: number;
  readonly outcome: 'ok' | 'applied' | 'not_applied' | 'unknown';
  readonly readRepair: string;
  readonly steps: readonly TraceStep[];
}
