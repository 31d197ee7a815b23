import type { SerialReplyBody } from '../../../core/serial/serial-messages.js';
import type { OnWriteReply } from '../../routing/forwarded-write.js';
import type { Waiter } from '../../routing/hedging.js';
import type {
  AttemptProgress,
  OperationContext,
  TimedReply,
} from '../../routing/operation-context.js';
import { OperationTimer, type TimedOperation } from '../../routing/operation-timers.js';
import type { RequestKind } from '../../routing/replica-monitor.js';
import type { ReplicaPlan } from '../../routing/replica-plan.js';
import type { TraceRecorder } from '../../routing/trace-recorder.js';
import type { Voters } from './voters.js';

/** The replicas that one ballot can use. */
export interface BallotVoters {
  readonly context: OperationContext;
  readonly voters: Voters;
  readonly key: Uint8Array;
  readonly alive: readonly boolean[];
  /** The live voters, nearest first. */
  readonly order: readonly number[];
  /** Monotonic time. */
  readonly deadlineMs: number;
  readonly traces: readonly TraceRecorder[];
}

export interface PollTask {
  /** The reply that counts as a vote. `accepted` is asked of all voters, `state` of a quorum. */
  readonly wanted: 'state' | 'accepted';
  readonly send: (replica: number, done: OnWriteReply) => void;
  /** Whether a quorum's votes are conclusive. If not, the other voters are asked too. */
  readonly isEnough?: ((poll: Poll) => boolean) | undefined;
  /** The first voter's reply is enough, unless it is late or fails. */
  readonly triesAlone?: boolean | undefined;
  /** A voter that is asked only after another has voted. */
  readonly last?: number | undefined;
}

/** Collects the votes of one phase. It asks spare voters when one is slow or does not vote. */
export class Poll implements TimedOperation, AttemptProgress, Waiter {
  readonly requestKind: RequestKind;
  readonly plan: ReplicaPlan;
  readonly alive: readonly boolean[];
  readonly sentAtMs: (number | undefined)[];
  /** Replies are still recorded after the poll has ended. */
  readonly replies: (TimedReply | undefined)[];
  readonly #ballotVoters: BallotVoters;
  readonly #task: PollTask;
  /** The voters to ask, without `task.last`. */
  readonly #order: readonly number[];
  readonly #timer = new OperationTimer(this);
  #sent = 0;
  #pending = 0;
  /** A voter is late, and the poll has stopped relying on it. */
  #isOverdue = false;
  /** The late voters that a hedge replaced. */
  #replaced: readonly number[] | undefined;
  #isRejected = false;
  #end: ((hasQuorum: boolean) => void) | undefined;

  constructor(voters: BallotVoters, task: PollTask) {
    this.#ballotVoters = voters;
    this.#task = task;
    this.#order =
      task.last === undefined ? voters.order : voters.order.filter((one) => one !== task.last);
    this.requestKind = task.wanted === 'state' ? 'read' : 'write';
    this.plan = voters.voters.plan;
    this.alive = voters.alive;
    this.sentAtMs = this.alive.map(() => undefined);
    this.replies = this.alive.map(() => undefined);
  }

  get key(): Uint8Array {
    return this.#ballotVoters.key;
  }

  /** Resolves by the deadline, with whether a quorum voted. */
  run(): Promise<boolean> {
    return new Promise((resolve) => {
      this.#end = resolve;
      const wasSent = (replica: number): boolean => this.sentAtMs[replica] !== undefined;
      while (this.hasSpare() && (this.#task.wanted === 'accepted' || !this.#isQuorum(wasSent)))
        this.#sendNext();
      this.#setLateTimer();
    });
  }

  /** Whether the poll has asked only its first voter, and relies on that. */
  get isAlone(): boolean {
    return this.#task.triesAlone === true && this.#sent <= 1;
  }

  replyOf(replica: number): SerialReplyBody | undefined {
    const reply = this.replies[replica]?.reply;
    return reply?.kind === 'serial' ? reply.body : undefined;
  }

  hasVoted(replica: number): boolean {
    return this.replyOf(replica)?.kind === this.#task.wanted;
  }

  isPending(replica: number): boolean {
    return this.sentAtMs[replica] !== undefined && this.replies[replica] === undefined;
  }

  isAwaited(replica: number): boolean {
    return this.isPending(replica);
  }

  hasSpare(): boolean {
    return this.#sent < this.#order.length;
  }

  onTimer(): void {
    const { context, traces, deadlineMs } = this.#ballotVoters;
    if (context.clock.monotonicMs() >= deadlineMs) {
      this.#finish();
      return;
    }
    const { late, isHedge, nextMs } = context.hedging.evaluate(this, this, traces);
    if (isHedge) this.#replaced = late;
    this.#isOverdue = late.length > 0;
    context.timers.set(this.#timer, this.#isOverdue ? deadlineMs : Math.min(deadlineMs, nextMs));
    if (this.#isOverdue) this.#evaluate(true);
  }

  /**
   * Sets the timer for the first late voter, or else for the deadline. An accept goes to all voters
   * at once, so there a late one matters only after a rejection.
   */
  #setLateTimer(): void {
    if (this.#end === undefined) return;
    const { context, deadlineMs } = this.#ballotVoters;
    const matters = !this.#isOverdue && (this.#task.wanted === 'state' || this.#isRejected);
    const lateAtMs = matters ? context.hedging.lateAtMs(this, this) : Infinity;
    context.timers.set(this.#timer, Math.min(deadlineMs, lateAtMs));
  }

  #sendNext(): void {
    this.#sendTo(this.#order[this.#sent++]!);
  }

  #sendTo(replica: number): void {
    const { clock } = this.#ballotVoters.context;
    const { last } = this.#task;
    this.sentAtMs[replica] = clock.monotonicMs();
    this.#pending += 1;
    this.#task.send(replica, (reply, path) => {
      const atMs = clock.monotonicMs();
      this.replies[replica] = { reply, atMs, mayHaveApplied: path?.mayHaveApplied };
      this.#pending -= 1;
      const kind = this.replyOf(replica)?.kind;
      const isRejection = kind === 'rejected' || kind === 'differs' || kind === 'lacks';
      this.#isRejected ||= isRejection;
      const isLastDue = last !== undefined && this.sentAtMs[last] === undefined;
      if (isLastDue && this.#end !== undefined && this.hasVoted(replica)) this.#sendTo(last);
      if (reply.kind === 'fenced') this.#finish();
      else if (this.#end !== undefined) this.#evaluate(!this.hasVoted(replica));
      if (this.#isRejected) this.#setLateTimer();
    });
  }

  #evaluate(needsSpares: boolean): void {
    const { voters } = this.#ballotVoters;
    const hasQuorum = this.#hasQuorum();
    const mayVote = (replica: number): boolean =>
      this.hasVoted(replica) ||
      (this.alive[replica] === true && this.replies[replica] === undefined);
    // After a rejection, a new ballot is a better bet than a slow replica.
    const isOver = hasQuorum
      ? this.#isOverdue || this.#task.isEnough?.(this) !== false
      : this.#isRejected && (this.#isOverdue || !voters.isQuorum(mayVote));
    if (isOver || (this.#pending === 0 && !this.hasSpare())) this.#finish();
    else if (needsSpares || hasQuorum) while (this.hasSpare()) this.#sendNext();
  }

  #hasQuorum(): boolean {
    return this.#isQuorum((replica) => this.hasVoted(replica));
  }

  #isQuorum(passes: (replica: number) => boolean): boolean {
    return this.isAlone ? passes(this.#order[0]!) : this.#ballotVoters.voters.isQuorum(passes);
  }

  #finish(): void {
    if (this.#end === undefined) return;
    const { timers, hedging } = this.#ballotVoters.context;
    const hasQuorum = this.#hasQuorum();
    timers.cancel(this.#timer);
    if (hasQuorum && this.#replaced?.some((replica) => this.isPending(replica))) hedging.countWin();
    this.#end(hasQuorum);
    this.#end = undefined;
  }
}
