import { expected, KvError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import {
  decodeLockTable,
  isSameIntent,
  type Intent,
  type IntentName,
  type LockTable,
  type AttemptOutcome,
} from '../../../core/serial/lock-table.js';
import { isSame } from '../../../core/serial/paxos-rules.js';
import type { PartitionId } from '../../../core/serial/state-format.js';
import type { Step, StepOf, StepResult } from '../../../core/serial/steps.js';
import type { Version } from '../../../core/version/version.js';
import { pause } from '../../../env/pause.js';
import { assert } from '../../../stdx/assert.js';
import { eachAtOnce } from '../../../stdx/at-once.js';
import { equalBytes } from '../../../stdx/bytes.js';
import type { TraceRecorder } from '../../routing/trace-recorder.js';
import { lostDeciderOf } from './quorum-checks.js';
import type { ProposerParts } from '../paxos/round.js';
import { SERIAL_LIMITS } from '../serial-limits.js';

export interface StepTask extends PartitionId {
  /** Monotonic time. Without one, the step has the time of a request. */
  readonly deadlineMs?: number | undefined;
  readonly trace?: TraceRecorder | undefined;
  readonly isForwarded?: boolean | undefined;
  /** Called before the step is proposed or passed on. A step that fails before that has no effect. */
  readonly onSent?: (() => void) | undefined;
  /** Once this is true, the step is neither proposed nor passed on. */
  readonly isGivenUp?: (() => boolean) | undefined;
  /** The decision that the step should try to amend. Only an attempt's coordinator may, and only once. */
  readonly amends?: Version | undefined;
}

/** Runs a step in its partition, on this node or another. @throws KvError */
export type RunStep = (task: StepTask, step: Step) => Promise<StepResult>;

/** The step that ends one intent. */
export interface Resolution extends Pick<StepTask, 'partition' | 'amends'> {
  readonly step: StepOf<'resolve'>;
}

/** Whether anybody still waits for an intent, and whether one of them is older than its holder. */
export type Waiters = () => 'none' | 'younger' | 'older';

/** Ends transactions: those of this node, and those that their coordinators have left behind. */
export class Resolver {
  readonly #parts: ProposerParts;
  readonly #step: RunStep;
  #running = 0;

  constructor(parts: ProposerParts, step: RunStep) {
    this.#parts = parts;
    this.#step = step;
  }

  /** Ends intents after their call has been answered. Beyond the limit, the owners' upkeep does it. */
  inBackground(work: () => Promise<unknown>): void {
    if (this.#running >= SERIAL_LIMITS.releases) return;
    this.#running += 1;
    void work()
      .catch(expected)
      .then(() => (this.#running -= 1));
  }

  /**
   * Waits for an intent, and ends it as soon as that is allowed. Returns true when the intent is gone,
   * or false when nobody waits for it any more.
   * @throws KvError if the intent is overdue, and its decider has no quorum
   */
  async outlast(place: PartitionId, intent: Intent, waiters: Waiters): Promise<boolean> {
    const { context, stopping } = this.#parts;
    const startMs = context.clock.monotonicMs();
    const { firstMs, maxMs } = SERIAL_LIMITS.askMs;
    for (let delayMs: number = firstMs; ; delayMs = Math.min(2 * delayMs, maxMs)) {
      // Many readers of a dead coordinator may share the key, and they are ended one by one.
      const isDue = delayMs === firstMs && this.#isOverdue(intent, startMs);
      await pause(context.clock, isDue ? 0 : delayMs, stopping);
      const waiting = waiters();
      if (waiting === 'none' || stopping.aborted) return false;
      if (delayMs === maxMs && intent.decider !== undefined)
        context.router.probe(intent.coordinator, {
          namespace: place.namespace,
          key: place.partition,
        });
      const aborts = waiting === 'older' || this.#isOverdue(intent, startMs);
      // Nobody can finish a reservation for its holder, and this node's replica usually sees it end.
      if (intent.decider === undefined && !aborts && delayMs < maxMs) continue;
      const isGone = await this.#end(place, intent, aborts).catch(expected);
      if (isGone === true) return true;
      if (isGone === false || !this.#isOverdue(intent, startMs)) continue;
      // After any other failure it asks again, until the waiters' own deadlines.
      const lost = lostDeciderOf(context, place, intent);
      if (lost !== undefined) throw lost;
    }
  }

  /** Whether an intent cannot be ended now, because its decider has no quorum. @throws KvError */
  isStuck(place: PartitionId, intent: Intent): boolean {
    return lostDeciderOf(this.#parts.context, place, intent) !== undefined;
  }

  /** Ends the intents that a partition has now. @throws KvError */
  async endIntents(place: PartitionId): Promise<void> {
    const { clock } = this.#parts.context;
    const { intents } = await this.lockTableOf(place);
    await eachAtOnce(intents, SERIAL_LIMITS.settlesAtOnce, async (intent) => {
      const untilMs = clock.monotonicMs() + LIMITS.requestMs;
      const waiters = () => (clock.monotonicMs() < untilMs ? 'younger' : 'none');
      if (!(await this.outlast(place, intent, waiters)))
        throw new KvError('KV_UNAVAILABLE', 'a transaction of the partition could not be ended');
    });
  }

  /** Removes the outcomes up to `ms`, each after resolving its intents. Returns whether all are gone. */
  async endOutcomes(place: PartitionId, ms: number): Promise<boolean> {
    const due = (await this.lockTableOf(place)).outcomes.filter(({ version }) => version.ms <= ms);
    await eachAtOnce(due, SERIAL_LIMITS.settlesAtOnce, async (outcome) => {
      const { attempt, version: above } = outcome;
      const resolutions = outcome.intents.map((name): Resolution => {
        const { partition, version } = name;
        const own = shortened(outcome, name);
        return { partition, step: { kind: 'resolve', attempt, version, outcome: own, above } };
      });
      // A partition without a quorum must not hold up the other outcomes.
      await this.release(place, resolutions, attempt);
    });
    if (due.length === 0) return true;
    return (await this.lockTableOf(place)).outcomes.every(({ version }) => version.ms > ms);
  }

  /**
   * Ends an attempt's intents, and only then removes its outcome from the decider. What fails is left
   * to the upkeep of the owners.
   */
  async release(
    decider: StepTask,
    resolutions: readonly Resolution[],
    forgets: Version | undefined,
  ): Promise<void> {
    const { namespace } = decider;
    let failures = 0;
    await eachPartition(resolutions, async ({ partition, step, amends }) => {
      const result = await this.#step({ namespace, partition, amends }, step).catch(expected);
      if (result instanceof KvError) failures += 1;
    });
    if (failures === 0 && forgets !== undefined)
      await this.#step(decider, { kind: 'forget', attempt: forgets }).catch(expected);
  }

  /** Removes the reservations of a turn that has failed, in the background. */
  giveUp(
    namespace: number,
    attempt: Version,
    held: readonly Pick<PartitionId, 'partition'>[],
  ): void {
    const step = dropping(attempt, undefined);
    for (const { partition } of held)
      this.inBackground(() => this.#step({ namespace, partition }, step));
  }

  /** Returns the outcome only if it names this intent. Any other intent is dropped. */
  outcomeFor(
    partition: Uint8Array,
    { version }: Pick<Intent, 'version'>,
    outcome?: AttemptOutcome,
  ): AttemptOutcome | undefined {
    const name = outcome?.intents.find(
      (one) => isSame(one.version, version) && equalBytes(one.partition, partition),
    );
    return outcome && name && shortened(outcome, name);
  }

  /** Returns whether the intent is gone. @throws KvError */
  async #end(place: PartitionId, intent: Intent, aborts: boolean): Promise<boolean> {
    const { attempt, version, decider } = intent;
    if (!(await this.lockTableOf(place)).intents.some((one) => isSameIntent(one, intent)))
      return true;
    let found: AttemptOutcome | undefined;
    let above = version;
    if (decider !== undefined) {
      const there = { namespace: place.namespace, partition: decider };
      if (aborts) {
        const end = await this.#step(there, { kind: 'abort', attempt });
        if (end.kind === 'ended') [found, above] = [end.outcome, end.receipt.version];
      } else {
        found = (await this.lockTableOf(there)).outcomes.find((one) =>
          isSame(one.attempt, attempt),
        );
        above = found?.version ?? above;
      }
    }
    if (found === undefined && !aborts) return false;
    const outcome = this.outcomeFor(place.partition, intent, found);
    await this.#step(place, { kind: 'resolve', attempt, version, outcome, above });
    return true;
  }

  /** The hybrid clock may stand still after the clocks were set back, so the wait counts too. */
  #isOverdue({ version, holdMs, coordinator, decider }: Intent, startMs: number): boolean {
    const { hlc, clock, router } = this.#parts.context;
    const nowMs = clock.monotonicMs();
    const heldMs = Math.max(hlc.read().ms - version.ms, nowMs - startMs);
    if (heldMs >= holdMs) return true;
    if (decider === undefined || heldMs < SERIAL_LIMITS.silentHoldMs) return false;
    return router.livenessOf(coordinator).state !== 'up' || router.silentAtMs(coordinator) <= nowMs;
  }

  /** Reads a partition's decided lock table. @throws KvError */
  async lockTableOf(task: StepTask): Promise<LockTable> {
    const result = await this.#step(task, { kind: 'lockTable' });
    assert(result.kind === 'lockTable', 'the step reads the lock table');
    return decodeLockTable(result.lockTable);
  }
}

/** Runs one piece of work for each partition of a transaction, many at once. */
export function eachPartition<T>(
  items: readonly T[],
  work: (item: T) => Promise<void>,
): Promise<void> {
  return eachAtOnce(items, Math.min(items.length, SERIAL_LIMITS.stepsAtOnce), work);
}

/** Returns the step that removes an intent which has nothing to apply. */
export function dropping(attempt: Version, version: Version | undefined): StepOf<'resolve'> {
  return { kind: 'resolve', attempt, version, outcome: undefined, above: attempt };
}

/** Of an outcome's intents, the step `resolve` needs only its own, and only if that is a loan. */
export function shortened(outcome: AttemptOutcome, own?: IntentName): AttemptOutcome {
  return { ...outcome, intents: own?.changes === undefined ? [] : [own] };
}
