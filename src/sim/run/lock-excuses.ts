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
/** Keys without a commit for this long have stalled. That is less than any call waits before it times out. */
const STALL_MS = 0.8 * LIMITS.clientTotalMs;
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
  /** In the order of their ends. */
  readonly #holders: Holder[] = [];

  constructor(states: MachineStates) {
    this.#states = states;
  }

  ended(operation: TimedOperation, hasFailed: boolean): void {
    if (operation.locks !== undefined) this.#holders.push({ operation, hasFailed });
  }

  /** Whether the call has waited or was refused beside a rival, for keys that other transactions got around that time. */
  isQueued(waiter: TimedOperation, { code, outcome }: KvError): boolean {
    const { startMs, endMs } = waiter;
    const hasWaited = WAITED.includes(code) && endMs - startMs >= LIMITS.clientTotalMs / 2;
    if (!hasWaited && (code !== 'KV_CONTENDED' || outcome !== 'not_applied')) return false;
    return (
      this.#rivalsOf(waiter, 0).length > 0 &&
      this.#rivalsOf(waiter, LIMITS.clientTotalMs).some(hasGotKeys)
    );
  }

  /** Whether the call's keys had no commit for `STALL_MS`, while it waited or up to its refusal. */
  hasStalled(waiter: TimedOperation): boolean {
    const { startMs, endMs } = waiter;
    const fromMs = Math.min(startMs, endMs - STALL_MS);
    const commitsMs = this.#rivalsOf(waiter, STALL_MS)
      .filter(hasWritten)
      .map(({ operation }) => operation.endMs)
      .filter((atMs) => atMs > fromMs && atMs < endMs);
    return [fromMs, ...commitsMs].some((atMs, at) => atMs <= (commitsMs[at] ?? endMs) - STALL_MS);
  }

  #rivalsOf(waiter: TimedOperation, marginMs: number): readonly Holder[] {
    return this.#holders.filter(
      ({ operation }) =>
        operation !== waiter &&
        operation.endMs > waiter.startMs - marginMs &&
        operation.startMs < waiter.endMs + marginMs &&
        usesAny(waiter, operation.needs),
    );
  }

  /**
   * Finds the transactions that a fault may have stopped in mid-flight, while they held a key of
   * `waiter`. For each, it returns the keys of both, because any may be the decider's.
   */
  strandedNeeds(waiter: TimedOperation): readonly (readonly string[])[] {
    const { needs = [] } = waiter;
    return this.#holders
      .filter(({ operation }) => operation !== waiter && operation.startMs < waiter.endMs)
      .filter(({ operation }) => usesAny(waiter, lockedFor(waiter, operation)))
      .filter((holder) => this.#mayBeStranded(holder) && !this.#isFreed(holder, waiter.startMs))
      .map(({ operation }) => [...needs, ...(operation.needs ?? [])]);
  }

  #mayBeStranded({ operation, hasFailed }: Holder): boolean {
    const { startMs, endMs } = operation;
    const during = new Set(this.#states.between(startMs, endMs + RELEASE_MS));
    const isCalm = during.size === 1 && [...during].every(({ excuse }) => excuse === undefined);
    if (!hasFailed) return !isCalm;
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

/** A transaction whose condition fails has had its keys too. */
function hasGotKeys({ operation, hasFailed }: Holder): boolean {
  return !hasFailed && operation.locks?.length !== 0;
}

function hasWritten(holder: Holder): boolean {
  return hasGotKeys(holder) && holder.operation.isRefused !== true;
}

/** A key that ends with a colon stands for a range. */
function usesAny({ needs = [] }: TimedOperation, keys: readonly string[] = []): boolean {
  const covers = (a: string, b: string): boolean => a === b || (a.endsWith(':') && b.startsWith(a));
  return keys.some((key) => needs.some((one) => covers(key, one) || covers(one, key)));
}

/** A transaction that writes also locks the keys that it only tests, but not against readers. */
function lockedFor(waiter: TimedOperation, holder: TimedOperation): readonly string[] | undefined {
  return waiter.isWrite === true && holder.isWrite === true ? holder.needs : holder.locks;
}
