import type { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { SERIAL_LIMITS } from '../../node/serial/serial-limits.js';
import type { TimedOperation } from '../data-centres/ended-operation.js';
import { SAMPLE_MS, type MachineStates } from './machine-states.js';

/** A coordinator has freed its locks this long after its answer. */
const RELEASE_MS = 1_000;
/** Owners free the locks that are left, once they have had all quorums for this long. */
const UPKEEP_MS = 2 * SERIAL_LIMITS.openMs;
/** Until then, a coordinator may not know that a quorum is gone. */
const DETECTION_MS = 1_000;
/** The errors of a call that has waited for locks. */
const WAITED = ['KV_CONTENDED', 'KV_READ_TIMEOUT', 'KV_WRITE_TIMEOUT'];

/** A transaction across partitions. */
interface Holder {
  readonly operation: TimedOperation;
  readonly hasFailed: boolean;
}

/** Says when the locks of transactions across partitions explain why another call has failed. */
export class LockExcuses {
  readonly #states: MachineStates;
  readonly #holders: Holder[] = [];

  constructor(states: MachineStates) {
    this.#states = states;
  }

  ended(operation: TimedOperation, hasFailed: boolean): void {
    if (operation.locks !== undefined) this.#holders.push({ operation, hasFailed });
  }

  /** Whether the call has waited beside a rival, for keys that other transactions got around that time. */
  isQueued(waiter: TimedOperation, { code }: KvError): boolean {
    const { startMs, endMs } = waiter;
    if (!WAITED.includes(code) || endMs - startMs < LIMITS.clientTotalMs / 2) return false;
    const rivalsWithin = (marginMs: number): readonly Holder[] =>
      this.#holders.filter(
        ({ operation }) =>
          operation !== waiter &&
          operation.endMs > startMs - marginMs &&
          operation.startMs < endMs + marginMs &&
          usesAny(waiter, operation.needs),
      );
    const hasWritten = ({ operation, hasFailed }: Holder): boolean =>
      !hasFailed && operation.isRefused !== true && operation.locks?.length !== 0;
    return rivalsWithin(0).length > 0 && rivalsWithin(LIMITS.clientTotalMs).some(hasWritten);
  }

  /**
   * Finds the transactions that a fault may have stopped in mid-flight, while they held a key of
   * `waiter` for a write. For each, it returns the keys of both, because any may be the decider's.
   */
  strandedNeeds(waiter: TimedOperation): readonly (readonly string[])[] {
    const { needs = [] } = waiter;
    return this.#holders
      .filter(({ operation }) => operation !== waiter && operation.startMs < waiter.endMs)
      .filter(({ operation }) => usesAny(waiter, operation.locks))
      .filter((holder) => this.#mayBeStranded(holder) && !this.#isFreed(holder, waiter.startMs))
      .map(({ operation }) => [...needs, ...(operation.needs ?? [])]);
  }

  #mayBeStranded({ operation, hasFailed }: Holder): boolean {
    const { startMs, endMs } = operation;
    const during = new Set(this.#states.between(startMs, endMs + RELEASE_MS));
    const isCalm = during.size === 1 && [...during].every(({ excuse }) => excuse === undefined);
    if (isCalm && !hasFailed) return false;
    // A transaction that never had its quorums must lock nothing.
    const since = new Set(this.#states.between(startMs - DETECTION_MS, endMs));
    return ![...since].every((sample) => this.#states.isOutOfReach(operation, sample));
  }

  #isFreed({ operation }: Holder, byMs: number): boolean {
    const since = this.#states.between(operation.endMs, byMs);
    let reachableMs = 0;
    return this.#states.reachability(operation, since).some((isReachable) => {
      reachableMs = isReachable ? reachableMs + SAMPLE_MS : 0;
      return reachableMs >= UPKEEP_MS;
    });
  }
}

function usesAny({ needs = [] }: TimedOperation, keys: readonly string[] = []): boolean {
  return keys.some((key) => needs.includes(key));
}
