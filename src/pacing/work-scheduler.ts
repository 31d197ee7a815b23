import { BUDGET, WORK, type WorkClass } from '../core/pace-limits.js';
import type { ThrottledWork } from '../core/views/node-views.js';
import type { Background, StepStart, TurnRequest } from '../env/background.js';
import type { Clock, Timer } from '../env/clock.js';
import type { ProcessFacts } from '../env/process-facts.js';
import type { LatencyMeter } from '../measures/latency-meter.js';
import { onAbort } from '../stdx/on-abort.js';
import { Urgency } from './urgency.js';
import { WriteGate } from './write-gate.js';

/** What a node's clients leave to background work. Shares are of the main thread's time. */
export interface Budget {
  /** The share for all classes together. */
  readonly share: number;
  /** Multiplies each class's least share. */
  readonly leastFactor: number;
  /** The share that the clients themselves take. */
  readonly clientShare: number;
  /** The part of the thread's busy time in which it had a core. */
  readonly onCore?: number;
  /** Whether they wait longer than the latency target allows. */
  readonly isLate?: boolean;
  /** The node measures its delays without work. Only what cannot wait gets its least share. */
  readonly isPaused?: boolean;
}

export interface WorkSchedulerParts {
  readonly clock: Clock;
  readonly meter: Pick<LatencyMeter, 'worked'>;
  readonly facts: Pick<ProcessFacts, 'loopBusyMs'>;
  /** Returns undefined while the node has no clients. */
  readonly budget: () => Budget | undefined;
  /** The latency that clients are to get. Without it, steps never grow. */
  readonly targetMs?: () => number;
}

class Account {
  /** Each caller waits for one turn at a time, so the callers' own limits bound this queue. */
  readonly waiting = new Set<() => void>();
  /** The urgency of requests, and of backlogs. */
  readonly urgency = new Urgency();
  readonly backlog = new Urgency();
  /** Time used less time earned. The class gets no turn while this is positive. */
  debtMs = -BUDGET.debtMs;
  /** The main thread's time since startup, and the turns beside clients. */
  spentMs = 0;
  turns = 0;
  askedMs = -Infinity;
  diskPaidMs = -Infinity;
}

/** How long a request and its urgency count, and how often waiting work reads the budget again. */
const RECENT_MS = 2_000;
const RECHECK_MS = 250;
const ROUNDING_MS = 1e-6;
/** The rounds of the event loop in which a request is read, answered and written. */
const REQUEST_ROUNDS = 3;
/** Requests whose urgencies round up to the same of these levels share a claim, which bounds the claims. */
const URGENCY_LEVELS = 8;

/**
 * Shares one budget of time among all of a node's background work.
 *
 * A step waits for its class's turn, and pays afterwards for the time that it took. Busy classes
 * earn the budget by their weights, and never less than their least shares. Turns follow each other
 * without a gap, but the requests that have arrived go first. Without clients, nobody waits.
 */
export class WorkScheduler implements Background {
  /** All time that has counted against the budget since startup. */
  usedMs = 0;
  readonly writes: WriteGate;
  readonly #parts: WorkSchedulerParts;
  /** In the order of their last turns. */
  readonly #accounts = new Map<WorkClass, Account>();
  #totalMs = 0;
  #earnedUntilMs = 0;
  #next: { readonly atMs: number; readonly timer: Timer | undefined } | undefined;

  constructor(parts: WorkSchedulerParts) {
    this.#parts = parts;
    this.writes = new WriteGate(parts.clock);
  }

  /** Whether the node has clients, so that a step should take about a millisecond. */
  get isYielding(): boolean {
    return this.#parts.budget() !== undefined;
  }

  figuresOf(work: WorkClass): Readonly<Pick<Account, 'spentMs' | 'turns' | 'waiting'>> {
    return this.#accountOf(work);
  }

  /**
   * The share of the time that a class may take now. A class is busy while it waits or is in debt.
   *
   *     lowest = max(least × leastFactor, urgency × urgentShare)
   *     share  = max(lowest, budget × weight / weights of this class and the busy ones)
   */
  shareOf(work: WorkClass): number {
    const budget = this.#parts.budget();
    if (budget === undefined) return 1;
    const { weight, least } = WORK[work];
    let weights: number = weight;
    for (const [other, { debtMs, waiting }] of this.#accounts)
      if (other !== work && (debtMs > 0 || waiting.size > 0)) weights += WORK[other].weight;
    const lowest = Math.max(least * budget.leastFactor, this.urgencyOf(work) * BUDGET.urgentShare);
    return budget.isPaused === true ? lowest : Math.max((budget.share * weight) / weights, lowest);
  }

  /**
   * How many turns `steps` steps may last, for work that has this share.
   *
   *     turns = max(1, steps × share × stepShare × targetMs / turnMs)
   */
  turnsIn(share: number, steps = 1): number {
    const stepMs = share * BUDGET.stepShare * (this.#parts.targetMs?.() ?? 0);
    return Math.max(1, (steps * stepMs) / BUDGET.turnMs);
  }

  urgencyOf(work: WorkClass): number {
    const { urgency, backlog } = this.#accountOf(work);
    const nowMs = this.#parts.clock.monotonicMs();
    return Math.max(urgency.at(nowMs), backlog.at(nowMs));
  }

  /** Counts a backlog's urgency towards its class until `untilMs`. */
  setBacklogUrgency(work: WorkClass, backlog: { readonly urgency: number }, untilMs: number): void {
    this.#accountOf(work).backlog.claim(backlog, backlog.urgency, untilMs);
  }

  /** The classes that have lately had to ask for turns, or undefined if there are none. */
  report(): readonly ThrottledWork[] | undefined {
    const sinceMs = this.#parts.clock.monotonicMs() - RECENT_MS;
    const asking = [...this.#accounts].filter(([, { askedMs }]) => askedMs > sinceMs);
    if (asking.length === 0 || !this.isYielding) return undefined;
    const clients = this.#parts.budget()?.isLate === true ? 'late' : 'served';
    return asking.map(([work]) => ({ work, share: this.shareOf(work), clients }));
  }

  /** How long a class needs to earn the time that it has used: its debt divided by its share. */
  delayMs(work: WorkClass): number {
    this.#earn();
    if (this.#isPaused(work)) return RECHECK_MS;
    return Math.max(0, this.#accountOf(work).debtMs) / this.shareOf(work);
  }

  /** Resolves when the next step may start. */
  async turn(request: TurnRequest): Promise<void> {
    const { work, urgency = 0, signal, maxWaitMs = Infinity } = request;
    if (!this.isYielding || signal?.aborted === true) return;
    const { clock } = this.#parts;
    const account = this.#accountOf(work);
    account.askedMs = clock.monotonicMs();
    const source = Math.ceil(URGENCY_LEVELS * Math.min(1, urgency));
    account.urgency.claim(source, urgency, account.askedMs + RECENT_MS);
    await new Promise<void>((resolve) => {
      const resume = (): void => {
        account.waiting.delete(resume);
        timer?.cancel();
        forget?.();
        resolve();
      };
      const timer = maxWaitMs < Infinity ? clock.after(Math.max(0, maxWaitMs), resume) : undefined;
      const forget = signal && onAbort(signal, resume);
      account.waiting.add(resume);
      this.#plan();
    });
  }

  /** Lets the requests that have arrived go first, but for about one turn, so that the work cannot starve. */
  async afterRequests(): Promise<void> {
    const { clock } = this.#parts;
    const endMs = clock.monotonicMs() + BUDGET.turnMs;
    for (let left = REQUEST_ROUNDS; left > 0 && clock.monotonicMs() < endMs; left--)
      if (clock.afterReads) await new Promise<void>((resolve) => clock.afterReads?.(resolve));
  }

  begin(awaitsOthers?: boolean): StepStart {
    const { clock, facts } = this.#parts;
    const unpaidMs = facts.loopBusyMs() - this.#totalMs;
    return { atMs: clock.monotonicMs(), unpaidMs, awaitsOthers };
  }

  /**
   * Adds a step's cost to the debt of its class. `busyMs` is the time for which the event loop was
   * busy during the step, less what other steps have paid for.
   *
   *     cost = max(min(busyMs, turnMs), busyMs - tookMs × clientShare)
   *     debt = min(debt + cost × onCore, debtMs)
   *
   * `onCore` leaves out the time in which the thread waited for a core. On a crowded machine, that
   * wait would use up a small share before any work was done.
   *
   * With `usesDisk`, the step pays for its whole duration instead. Steps that overlap pay only once.
   */
  charge(work: WorkClass, start: StepStart, usesDisk = false): void {
    const end = this.begin();
    const tookMs = end.atMs - start.atMs;
    const busyMs = end.unpaidMs - start.unpaidMs;
    const { clientShare = 0, onCore = 1 } = this.#parts.budget() ?? {};
    // A turn itself runs without interruption, however busy the clients are.
    const costMs = Math.max(0, Math.min(busyMs, BUDGET.turnMs), busyMs - tookMs * clientShare);
    const account = this.#accountOf(work);
    this.#earn();
    const workedMs = start.awaitsOthers === true ? Math.min(costMs, BUDGET.debtMs) : tookMs;
    this.#parts.meter.worked(work === 'admin' ? 'upkeep' : work, end.atMs - workedMs);
    this.#totalMs += costMs;
    account.spentMs += costMs;
    const diskMs = Math.min(tookMs, end.atMs - account.diskPaidMs);
    if (usesDisk) account.diskPaidMs = end.atMs;
    this.#addDebt(account, usesDisk ? diskMs : costMs * onCore);
  }

  /** Admin calls and feeds never pause, because a caller waits. A paused backlog would slow the writers. */
  #isPaused(work: WorkClass): boolean {
    const { budget, clock } = this.#parts;
    if (budget()?.isPaused !== true || work === 'admin' || work === 'feeds') return false;
    return this.#accountOf(work).backlog.at(clock.monotonicMs()) === 0;
  }

  #addDebt(account: Account, ms: number): void {
    this.usedMs += ms;
    account.debtMs = Math.min(BUDGET.debtMs, account.debtMs + ms);
  }

  /** Each debt falls by the elapsed time × the class's share, down to its savings of `debtMs` × share. */
  #earn(): void {
    const nowMs = this.#parts.clock.monotonicMs();
    const spanMs = this.isYielding ? nowMs - this.#earnedUntilMs : Infinity;
    this.#earnedUntilMs = nowMs;
    for (const [work, account] of this.#accounts) {
      const share = this.shareOf(work);
      const leftMs = Math.max(-BUDGET.debtMs * share, account.debtMs - spanMs * share);
      account.debtMs = Math.abs(leftMs) > ROUNDING_MS ? leftMs : 0;
    }
  }

  /** Arranges the next turn, unless an earlier one is arranged. */
  #plan(): void {
    const { clock } = this.#parts;
    let delayMs = Infinity;
    for (const [work, { waiting }] of this.#accounts)
      if (waiting.size > 0) delayMs = Math.min(delayMs, RECHECK_MS, Math.ceil(this.delayMs(work)));
    const atMs = clock.monotonicMs() + delayMs;
    if (atMs >= (this.#next?.atMs ?? Infinity)) return;
    this.#next?.timer?.cancel();
    const grant = (): void => void this.afterRequests().then(() => this.#grant());
    // A real timer takes at least a millisecond.
    const isDue = delayMs === 0 && clock.afterReads !== undefined;
    this.#next = { atMs, timer: isDue ? undefined : clock.after(delayMs, grant) };
    if (isDue) grant();
  }

  #grant(): void {
    this.#next = undefined;
    this.#earn();
    for (const [work, account] of this.#accounts) {
      const [resume] = account.waiting;
      if (resume === undefined || account.debtMs > 0 || this.#isPaused(work)) continue;
      this.#addDebt(account, BUDGET.overheadMs);
      account.turns += 1;
      this.#accounts.delete(work);
      this.#accounts.set(work, account);
      resume();
      break;
    }
    this.#plan();
  }

  #accountOf(work: WorkClass): Account {
    return this.#accounts.getOrInsertComputed(work, () => new Account());
  }
}

/** Runs one step in its turn, or at once where there is no scheduler. */
export async function inTurn<T>(
  scheduler: Background | undefined,
  request: TurnRequest,
  step: () => Promise<T>,
): Promise<T> {
  if (scheduler === undefined) return await step();
  if (scheduler.isYielding) await scheduler.turn(request);
  const start = scheduler.begin(request.awaitsOthers);
  try {
    return await step();
  } finally {
    scheduler.charge(request.work, start);
  }
}
