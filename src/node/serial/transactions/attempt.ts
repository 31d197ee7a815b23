import { expected, KvError } from '../../../core/errors.js';
import { higherOf } from '../../../core/serial/paxos-rules.js';
import {
  joinReports,
  type Part,
  type StepOf,
  type StepResult,
} from '../../../core/serial/steps.js';
import type { Version } from '../../../core/version/version.js';
import { assert } from '../../../stdx/assert.js';
import type { OperationContext } from '../../routing/operation-context.js';
import type { TraceRecorder } from '../../routing/trace-recorder.js';
import { isAddition, type Write } from '../paxos/commands.js';
import type { Participant } from './participants.js';
import {
  eachPartition,
  shortened,
  type Resolution,
  type Resolver,
  type RunStep,
} from './resolver.js';
import type { Roles } from './roles.js';
import { withOutcome } from '../paxos/round-failure.js';
import { SERIAL_LIMITS } from '../serial-limits.js';

/** What every step of one call needs. */
export interface CallTask {
  readonly namespace: number;
  /** Monotonic time. */
  readonly deadlineMs: number;
  readonly trace: TraceRecorder | undefined;
}

/** A transaction with several participants. */
export interface CrossCall extends CallTask {
  readonly participants: readonly Participant[];
  readonly age: Version;
  readonly turn: Version | undefined;
  /** Undefined if the call stores nothing. */
  readonly write: Write | undefined;
}

export interface AttemptParts {
  readonly context: OperationContext;
  readonly step: RunStep;
  readonly resolver: Resolver;
}

/** What the coordinator chooses for one attempt. */
interface AttemptPlan extends Pick<Part, 'fromMs' | 'passedMs'> {
  readonly anchor: Participant;
  readonly roles: Roles;
  readonly holdMs: number;
  /** For its steps up to `decide`. The rest of the call's time is kept for an abort. */
  readonly deadlineMs: number;
}

export type ResultOf<K extends StepResult['kind']> = Extract<StepResult, { readonly kind: K }>;

/** One run of the two-phase commit: intend, decide, and then resolve and forget in the background. */
export class TransactionAttempt {
  /** The partitions that have declined their intents, each with the one that was borrowing it. */
  readonly busy = new Map<Participant, Uint8Array | undefined>();
  readonly #parts: AttemptParts;
  readonly #call: CrossCall;
  readonly #plan: AttemptPlan;
  readonly #attempt: Version;
  /** Each participant that was sent `intend`, with its reply once it has stored the intent. */
  readonly #held = new Map<Participant, ResultOf<'held'> | undefined>();
  /** Until `decide` is proposed or passed on, the attempt cannot commit. */
  #mayCommit = false;

  constructor(parts: AttemptParts, call: CrossCall, plan: AttemptPlan) {
    this.#parts = parts;
    this.#call = call;
    this.#plan = plan;
    this.#attempt = parts.context.hlc.issue('order');
  }

  /** @throws KvError whose outcome says whether the attempt may have committed */
  async run(): Promise<ResultOf<'ended' | 'repeated' | 'aborted' | 'declined'>> {
    const { resolver } = this.#parts;
    const { deadlineMs } = this.#plan;
    let end = await this.#intendAll(deadlineMs).catch(expected);
    end ??= await this.#decide(deadlineMs).catch(expected);
    const result = end instanceof KvError && this.#mayCommit ? await this.#abort(end) : end;
    resolver.inBackground(() => this.#release(result));
    if (result instanceof KvError) throw result;
    assert(
      result.kind === 'ended' ||
        result.kind === 'repeated' ||
        result.kind === 'aborted' ||
        result.kind === 'declined',
      'the decider says how an attempt has ended',
    );
    return result;
  }

  /** Stores the intents. Returns the end of an attempt that needs no decision. @throws KvError */
  async #intendAll(deadlineMs: number): Promise<StepResult | undefined> {
    const { namespace, trace, age, participants } = this.#call;
    const { context, step } = this.#parts;
    const { holdMs, roles } = this.#plan;
    const holder = { attempt: this.#attempt, age, holdMs, coordinator: context.router.ownId };
    const others = participants.filter(
      (one) => one !== this.#plan.roles.decider && !roles.borrowed.includes(one),
    );
    let repeated: ResultOf<'repeated'> | undefined;
    await eachPartition(others, async (participant) => {
      if (repeated !== undefined || this.busy.size > 0) return;
      const mayDecline = roles.quiet.has(participant);
      this.#held.set(participant, undefined);
      const result = await step(
        { namespace, partition: participant.partition, deadlineMs, trace },
        {
          kind: 'intend',
          part: this.#partOf(participant),
          mayWound: true,
          mayDecline,
          decider: roles.decider.partition,
          ...holder,
        },
      );
      if (result.kind === 'repeated') repeated = result;
      if (result.kind === 'declined') this.busy.set(participant, result.borrower);
      if (result.kind === 'held') this.#held.set(participant, result);
    }).catch((error: unknown) => {
      if (repeated === undefined || !(error instanceof KvError)) throw error;
    });
    return repeated ?? (this.busy.size > 0 ? { kind: 'declined' } : undefined);
  }

  /** @throws KvError */
  async #decide(deadlineMs: number): Promise<StepResult> {
    const { namespace, trace } = this.#call;
    const { partition } = this.#plan.roles.decider;
    const onSent = (): void => {
      this.#mayCommit = true;
    };
    let isOver = false;
    const task = { namespace, partition, deadlineMs, trace, onSent, isGivenUp: () => isOver };
    try {
      return await this.#parts.step(task, this.#decideStep());
    } finally {
      isOver = true;
    }
  }

  #decideStep(): StepOf<'decide'> {
    const { age, write } = this.#call;
    const held = [...this.#held].map(([participant, result]) => {
      assert(result !== undefined, 'an attempt holds all its keys when it is decided');
      return { participant, ...result };
    });
    const borrowed = this.#plan.roles.borrowed.map((one) => ({
      partition: one.partition,
      part: this.#partOf(one),
    }));
    return {
      kind: 'decide',
      borrowed: borrowed.length === 0 ? undefined : borrowed,
      attempt: this.#attempt,
      age,
      part: this.#partOf(this.#plan.roles.decider),
      report: joinReports(held.map(({ report }) => report)),
      intents: held
        .filter(({ participant }) => this.#storesIn(participant))
        .map(({ participant: { partition }, version }) => ({ partition, version })),
      above: held.reduce((highest, { version }) => higherOf(version, highest), this.#attempt),
      call: write,
      hasWrites: write !== undefined && write.writes.length > 0,
      isAddition: write !== undefined && isAddition(write),
    };
  }

  /**
   * Asks the decider to abort after `decide` has failed. Returns that failure if the attempt is aborted,
   * or else how it has ended.
   * @throws KvError with an unknown outcome if the decider does not answer
   */
  async #abort(failure: KvError): Promise<StepResult | KvError> {
    const { context, step, resolver } = this.#parts;
    const { namespace, deadlineMs } = this.#call;
    const decider = { namespace, partition: this.#plan.roles.decider.partition };
    const abort = { kind: 'abort', attempt: this.#attempt } as const;
    const known = await step({ deadlineMs, ...decider }, abort).catch(expected);
    // Later, the decider no longer knows whether an attempt without an outcome has committed.
    const isRecent = context.hlc.read().ms < this.#attempt.ms + SERIAL_LIMITS.retryMs;
    if (!(known instanceof KvError) && isRecent) return known.kind === 'aborted' ? failure : known;
    // The attempt may have committed, so only its decider can free the intents.
    resolver.inBackground(async () => this.#release(await step(decider, abort)));
    throw withOutcome(failure, true);
  }

  /** Frees the intents of an attempt that has ended, or can no longer commit. */
  #release(end: StepResult | KvError): Promise<void> {
    const attempt = this.#attempt;
    const ended = end instanceof KvError || end.kind !== 'ended' ? undefined : end;
    const short = ended?.outcome && shortened(ended.outcome);
    const above = ended?.receipt.version ?? attempt;
    const resolutions = [...this.#held].map(([participant, held]): Resolution => {
      const outcome = this.#storesIn(participant) ? short : undefined;
      const version = outcome && held?.version;
      const step = { kind: 'resolve', attempt, version, outcome, above } as const;
      const amends = held?.isAmendable === true ? held.version : undefined;
      return { partition: participant.partition, step, amends };
    });
    const decider = {
      namespace: this.#call.namespace,
      partition: this.#plan.roles.decider.partition,
      amends: ended?.isAmendable === true ? short?.version : undefined,
    };
    return this.#parts.resolver.release(decider, resolutions, short?.attempt);
  }

  /** Whether a participant gets records or the call's receipt. */
  #storesIn(participant: Participant): boolean {
    const keepsReceipt = participant === this.#plan.anchor && this.#call.write !== undefined;
    return keepsReceipt || participant.writes.length > 0;
  }

  #partOf(participant: Participant): Part {
    const { conditions, writes, reads, ranks } = participant;
    const { anchor, fromMs, passedMs } = this.#plan;
    const { turn, write } = this.#call;
    const call = participant === anchor ? write : undefined;
    const claimedId = participant !== anchor && write?.isClaimed === true ? write.id : undefined;
    const isOptimistic = write?.isOptimistic;
    return {
      conditions,
      writes,
      reads,
      ranks,
      keysOnly: false,
      call,
      claimedId,
      turn,
      isOptimistic,
      fromMs,
      passedMs,
    };
  }
}

/** Keeps a little of a call's time, to make a failure certain and to report its cause. */
export function stepDeadlineMs(
  { deadlineMs }: Pick<CallTask, 'deadlineMs'>,
  nowMs: number,
  keptMs: number = SERIAL_LIMITS.replyMs,
): number {
  return deadlineMs - Math.min(keptMs, (deadlineMs - nowMs) / 4);
}
