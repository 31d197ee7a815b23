import type { FedBacklog, WorkClass } from '../core/pace-limits.js';
import type { RecordHead } from '../core/version/record.js';
import type { ThrottledWork } from '../core/views/node-views.js';

/** Shares one budget of time among a node's background work. `WorkScheduler` has the rules. */
export interface Background {
  readonly usedMs: number;
  readonly isYielding: boolean;
  readonly writes: WriteSpacing;
  turn(request: TurnRequest): Promise<void>;
  afterRequests(): Promise<void>;
  begin(awaitsOthers?: boolean): StepStart;
  charge(work: WorkClass, start: StepStart, usesDisk?: boolean): void;
  shareOf(work: WorkClass): number;
  turnsIn(share: number, steps?: number): number;
  delayMs(work: WorkClass): number;
  urgencyOf(work: WorkClass): number;
  setBacklogUrgency(work: WorkClass, backlog: { readonly urgency: number }, untilMs: number): void;
  report(): readonly ThrottledWork[] | undefined;
}

export interface TurnRequest extends Pick<StepStart, 'awaitsOthers'> {
  readonly work: WorkClass;
  /** From 0 to 1. It raises the class's least share to `BUDGET.urgentShare`. */
  readonly urgency?: number | undefined;
  /** Either ends the wait early. The caller then goes on without a turn. */
  readonly signal?: AbortSignal | undefined;
  readonly maxWaitMs?: number | undefined;
}

/** The moment at which a step began, and the busy time that no class had paid for by then. */
export interface StepStart {
  readonly atMs: number;
  readonly unpaidMs: number;
  /** The step waits for other nodes or a bucket, which `kv latency` must not show as work. */
  readonly awaitsOthers?: boolean | undefined;
}

/** Spaces the clients' writes that add to a backlog. `WriteGate` has the rules. */
export interface WriteSpacing {
  readonly isSlowing: boolean;
  setPressure(backlog: FedBacklog, pressure: Pressure | undefined): void;
  backlogsOf(record: RecordFate): readonly FedBacklog[];
  admit(backlogs: readonly FedBacklog[], maxMs: number): number | undefined;
  slowedAtMs(backlog: FedBacklog): number;
}

/** What decides whether a record gives upkeep work. */
export type RecordFate = Pick<RecordHead, 'tombstone' | 'expiresAtMs'>;

/** A backlog that its work cannot keep up with. */
export interface Pressure {
  /** Above `BUDGET.slowWrites.from`, writes are spaced. */
  readonly urgency: number;
  /** When the work fell behind, and when the pressure lapses unless it is renewed. */
  readonly sinceMs: number;
  readonly untilMs: number;
}
