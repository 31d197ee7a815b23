import type { KvError } from '../../../core/errors.js';
import type { PartitionAddress } from '../../../core/serial/state-format.js';
import type { StepOf, StepResult } from '../../../core/serial/steps.js';
import { within } from '../../../env/within.js';
import { byteText } from '../../../stdx/byte-text.js';
import { OperationTimer } from '../../routing/operation-timers.js';
import type { Submission } from '../paxos/batch.js';
import type { Command, Effect, Loan } from '../paxos/commands.js';
import { blockedOf } from '../paxos/round-failure.js';
import type { ProposerParts } from '../paxos/round.js';
import { SERIAL_LIMITS } from '../serial-limits.js';
import type { AttemptParts } from './attempt.js';
import { LoanAttempt, type BorrowingCall } from './loan-attempt.js';

export interface BorrowerParts extends AttemptParts, Pick<ProposerParts, 'contended' | 'counters'> {
  /** Gives commands to this node's proposer, for one ballot if they fit. */
  readonly submit: (address: PartitionAddress, submissions: readonly Submission[]) => void;
}

interface Call extends BorrowingCall {
  /** The `byteText` of each partition that it borrows. */
  readonly lenders: readonly string[];
  /** Runs while the call is not with the proposer. */
  readonly timer: OperationTimer;
  /** The last place that the decider's line has kept for it. To leave it twice is harmless. */
  place?: { readonly leave: () => void; readonly untilMs: number } | undefined;
}

/** Called when a call no longer needs the loans of its batch. */
type OnEnd = (effect: Effect | undefined) => void;

const DECLINED = { kind: 'stepped', result: { kind: 'declined' } } as const;

/**
 * Runs one decider's calls that borrow other partitions. It has at most one loan from each, which covers the
 * calls that were waiting when it was asked for. A call runs when it has all its loans. See TRANSACTIONS.md.
 */
export class Borrower {
  readonly #parts: BorrowerParts;
  readonly #address: PartitionAddress;
  readonly #onIdle: () => void;
  /** In arrival order. Bounded by the node's budget for requests. */
  readonly #waiting = new Set<Call>();
  readonly #loans = new Map<string, LoanAttempt<Call>>();
  readonly #timer = new OperationTimer({ onTimer: () => this.#advance() });
  /** The calls that are with the proposer. */
  #submitted = 0;

  constructor(parts: BorrowerParts, address: PartitionAddress, onIdle: () => void) {
    this.#parts = parts;
    this.#address = address;
    this.#onIdle = onIdle;
  }

  add(step: StepOf<'decide'>, submission: Submission): void {
    const onTimer = (): void => this.#checkWait(call);
    const lenders = (step.borrowed ?? []).map(({ partition }) => byteText(partition));
    const call: Call = { step, submission, lenders, timer: new OperationTimer({ onTimer }) };
    // Beside turns it is probably stale, and the decider can tell that without a loan.
    if (step.part.isOptimistic === true && this.#parts.contended.has(this.#address))
      this.#parts.submit(this.#address, [this.#submissionOf(call, undefined)]);
    else this.#enqueue(call);
  }

  #enqueue(call: Call): void {
    this.#waiting.add(call);
    this.#setTimer(call);
    if (call.lenders.some((name) => this.#loans.get(name)?.isBusy !== true)) this.#advance();
  }

  #setTimer({ timer, submission }: Call): void {
    const { clock, timers } = this.#parts.context;
    const checkMs = clock.monotonicMs() + SERIAL_LIMITS.loanWaitMs.maxMs;
    timers.set(timer, Math.min(checkMs, submission.deadlineMs));
  }

  /**
   * Ends a call at its deadline. Until then, it gives its age to the loans that it waits behind, because those
   * may wait for a transaction which waits for this call's intents.
   */
  #checkWait(call: Call): void {
    const nowMs = this.#parts.context.clock.monotonicMs();
    if (nowMs < call.submission.deadlineMs) {
      if (call.place !== undefined && nowMs >= call.place.untilMs) call.place.leave();
      for (const one of this.#loansOf(call)) one.inheritAge(call);
      this.#setTimer(call);
      return;
    }
    this.#take(call);
    call.submission.done(blockedOf('commit'));
    this.#advance();
  }

  /** Returns false if the call has left already. */
  #take(call: Call): boolean {
    this.#parts.context.timers.cancel(call.timer);
    call.place?.leave();
    return this.#waiting.delete(call);
  }

  /** Runs the calls that are ready, gives back the loans that serve nobody, and asks for those that are missing. */
  #advance(): void {
    const { clock, timers } = this.#parts.context;
    timers.cancel(this.#timer);
    const ready = new Set(this.#waiting.values().filter((call) => this.#isReady(call)));
    const used = new Set(ready.values().flatMap((call) => this.#loansOf(call)));
    // A loan waits a little for the calls that still expect another one. Otherwise those could starve.
    const isAwaited = (call: Call): boolean =>
      this.#waiting.has(call) &&
      !ready.has(call) &&
      this.#loansOf(call).every((one) => one.mayServe(call));
    const nowMs = clock.monotonicMs();
    let wakeMs = Math.min(...used.values().map((one) => one.dueMs));
    const waits =
      nowMs < wakeMs && used.values().some(({ calls }) => calls.values().some(isAwaited));
    if (!waits) wakeMs = Infinity;
    if (!waits && ready.size > 0) this.#decide([...ready], [...used]);
    const needs = new Map<string, Call[]>();
    for (const call of this.#waiting)
      for (const name of call.lenders) needs.getOrInsertComputed(name, () => []).push(call);
    for (const [name, one] of this.#loans) {
      if (one.isBusy || used.has(one)) continue;
      const keepMs = this.#keptUntilMs(one, needs.get(name) ?? []);
      if (keepMs <= nowMs) void this.#end(one, one.drop());
      else wakeMs = Math.min(wakeMs, keepMs);
    }
    if (wakeMs < Infinity) timers.set(this.#timer, wakeMs);
    for (const [name, calls] of needs) if (!this.#loans.has(name)) this.#ask(name, calls);
    this.#endIfIdle();
  }

  /** A loan waits for the other loans of its calls. It gives way only to a call that needs none of those. */
  #keptUntilMs(one: LoanAttempt<Call>, calls: readonly Call[]): number {
    const covered = calls.filter((call) => this.isCovered(call, one));
    if (covered.length === 0) return 0;
    const lenders = covered.flatMap((call) => call.lenders);
    const missing = new Set(lenders.filter((name) => this.#loans.get(name)?.isBusy !== false));
    const couldRun = (call: Call): boolean =>
      !this.isCovered(call, one) && !call.lenders.some((name) => missing.has(name));
    return calls.some(couldRun) ? one.dueMs : Infinity;
  }

  #endIfIdle(): void {
    if (this.#waiting.size + this.#loans.size + this.#submitted === 0) this.#onIdle();
  }

  /** A loan has locked only the keys and ids of the calls that it covers. */
  isCovered(call: Call, { calls }: LoanAttempt<Call>): boolean {
    return calls.has(call);
  }

  #isReady(call: Call): boolean {
    return call.lenders.every((name) => {
      const one = this.#loans.get(name);
      return one?.isBusy === false && this.isCovered(call, one);
    });
  }

  #loansOf({ lenders }: Call): readonly LoanAttempt<Call>[] {
    return lenders.flatMap((name) => this.#loans.get(name) ?? []);
  }

  #ask(name: string, calls: readonly Call[]): void {
    const one = new LoanAttempt(this.#parts, { decider: this.#address, name, calls });
    this.#loans.set(name, one);
    void one.take().then((error) => {
      if (error === undefined) this.#advance();
      else {
        for (const call of one.calls) if (this.#take(call)) this.#fail(call, error);
        void this.#end(one, one.drop());
      }
    });
  }

  #decide(calls: readonly Call[], used: readonly LoanAttempt<Call>[]): void {
    const { counters, submit } = this.#parts;
    const loans = new Map(used.map((one) => [one.name, one.spend()]));
    // Loans serve one decision. A call that is not part of it will ask for new ones.
    const ran = Promise.withResolvers<void>();
    let known: ReadonlyMap<Loan, StepResult> | undefined;
    const onEnd: OnEnd = (effect) => {
      if (effect?.kind === 'stepped') known ??= effect.loanEnds;
      ran.resolve();
    };
    const submissions = calls.map((call) => {
      this.#take(call);
      const own = call.lenders.flatMap((name) => loans.get(name) ?? []);
      return this.#submissionOf(call, own, onEnd);
    });
    counters.batches.inc();
    submit(this.#address, submissions);
    for (const one of used)
      void this.#end(
        one,
        ran.promise.then(() => one.release(known)),
      );
  }

  /** The next loan would only wait for this one, and its batch grows meanwhile. */
  async #end(one: LoanAttempt<Call>, ending: Promise<unknown>): Promise<void> {
    await within(this.#parts.context.clock, SERIAL_LIMITS.silentHoldMs, ending);
    this.#loans.delete(one.name);
    this.#advance();
  }

  #submissionOf(call: Call, loans: readonly Loan[] | undefined, onEnd?: OnEnd): Submission {
    const { step, submission } = call;
    const done: Submission['done'] = (result) => {
      const effect = 'effect' in result ? result.effect : undefined;
      onEnd?.(effect);
      this.#submitted -= 1;
      if (effect?.kind === 'unlent') {
        const untilMs = this.#parts.context.clock.monotonicMs() + SERIAL_LIMITS.turnMs;
        call.place = effect.leave && { leave: effect.leave, untilMs };
        this.#enqueue(call);
      } else submission.done(result);
      this.#endIfIdle();
    };
    this.#submitted += 1;
    const bare = {
      ...submission,
      command: { kind: 'step', step },
      reroute: undefined,
      done,
    } as const;
    if (loans === undefined) return bare;
    const giveBack = (): Submission => {
      onEnd?.(undefined);
      return bare;
    };
    return { ...bare, command: { kind: 'step', step, loans }, giveBack };
  }

  /**
   * A loan may fail for the sake of another call. So the attempt is aborted, and the next one goes alone.
   * But a line that has no time for a loan has none for its calls either.
   */
  #fail({ step, submission }: Call, error: KvError): void {
    if (error.code === 'KV_CONTENDED') {
      submission.done(error);
      return;
    }
    const command: Command = { kind: 'step', step: { kind: 'abort', attempt: step.attempt } };
    const done: Submission['done'] = (end) => {
      const isAborted =
        'effect' in end && end.effect.kind === 'stepped' && end.effect.result.kind === 'aborted';
      submission.done(isAborted ? { ...end, effect: DECLINED } : end);
    };
    this.#parts.submit(this.#address, [{ ...submission, command, reroute: undefined, done }]);
  }
}
