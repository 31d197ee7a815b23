import { purgePolicyOf } from '../../core/repair/purge-policy.js';
import { type ClusterSettings } from '../../core/settings.js';
import type { Scheduler } from '../scheduler.js';
import type { ClockWatch } from './clock-watch.js';
import type { HistoryEnd, HistoryOperation, HistoryResult, HistoryVersion } from './history.js';

/** The fields of an operation that are known at its start. */
export type Intent = Pick<
  HistoryOperation,
  'client' | 'kind' | 'key' | 'level' | 'value' | 'ttlMs' | 'maxStaleMs' | 'isUnary'
>;

/** An operation that is being recorded. */
export interface OpenOperation extends Omit<
  HistoryOperation,
  'stamped' | 'lastStamped' | 'lowestWallMs' | 'end'
> {
  lowestWallMs: number;
  stamped: HistoryVersion | undefined;
  lastStamped: HistoryVersion | undefined;
  end: HistoryEnd | undefined;
}

/** Records the operations and results of all clients in one total order. */
export class HistoryRecorder {
  readonly #operations: OpenOperation[] = [];
  readonly #scheduler: Scheduler;
  readonly #clocks: ClockWatch;
  readonly #settings: ClusterSettings;
  #at = 0;

  constructor(scheduler: Scheduler, clocks: ClockWatch, settings: ClusterSettings) {
    this.#scheduler = scheduler;
    this.#clocks = clocks;
    this.#settings = settings;
  }

  /** The operations so far, in start order. */
  operations(): readonly HistoryOperation[] {
    return this.#operations;
  }

  begin(intent: Intent): OpenOperation {
    const operation: OpenOperation = {
      ...intent,
      id: this.#operations.length,
      stamped: undefined,
      lastStamped: undefined,
      startAt: this.#at++,
      startMs: this.#scheduler.nowMs(),
      lowestWallMs: this.#clocks.lowestMs(),
      end: undefined,
    };
    this.#operations.push(operation);
    if (intent.ttlMs !== undefined) this.#clocks.follow(operation);
    return operation;
  }

  end(operation: OpenOperation, result: HistoryResult): void {
    const { expiryMs, wallMs } = this.#clocks.highest();
    const { graceMs, hintWindowMs } = this.#settings;
    const { isEarly } = purgePolicyOf(this.#settings);
    operation.lowestWallMs = Math.min(operation.lowestWallMs, this.#clocks.lowestMs());
    operation.end = {
      at: this.#at++,
      ms: this.#scheduler.nowMs(),
      highestWallMs: expiryMs,
      forgottenMs: wallMs - graceMs,
      expiredForgottenMs: isEarly ? wallMs - hintWindowMs : undefined,
      result,
    };
    const { trace } = this.#scheduler;
    trace.number(operation.id);
    trace.text(result.kind);
    if (result.kind === 'read') trace.text(result.value ?? '');
    else if (result.kind === 'written') trace.number(result.version.ms);
    else trace.text(result.code);
  }
}
