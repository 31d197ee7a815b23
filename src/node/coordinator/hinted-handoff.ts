import { LIMITS } from '../../core/limits.js';
import type { DataReply, WriteRequest } from '../../core/messages.js';
import { LinkedList } from '../../stdx/linked-list.js';
import {
  OperationTimer,
  type OperationTimers,
  type TimedOperation,
} from '../routing/operation-timers.js';
import type { ReplicaPlan } from '../routing/replica-plan.js';
import type { HintSink } from '../services.js';
import {
  holdsWrite,
  settlementOf,
  type ReplicaWriteState,
  type WriteQuorum,
} from './write-quorum.js';

/** A write that was sent to its replicas, with their confirmations so far. */
export interface SentWrite {
  readonly plan: ReplicaPlan;
  readonly token: number;
  readonly request: WriteRequest;
  readonly quorum: WriteQuorum;
  /** True once hints exist or are being stored, so the write may still apply through them. */
  hinted: boolean;
  /** Set while `HintedHandoff` waits for the remaining replicas. */
  awaited?: ReplyWait | undefined;
}

/**
 * Stores a hint for each replica that does not confirm a write that was, or may have been, applied.
 *
 * After the client has its response, pending replicas have until the write's deadline to reply. The
 * bytes held for this wait are bounded.
 */
export class HintedHandoff {
  readonly #hints: HintSink;
  readonly #timers: OperationTimers;
  readonly #awaited = new LinkedList<ReplyWait>();
  #awaitedBytes = 0;

  constructor(hints: HintSink, timers: OperationTimers) {
    this.#hints = hints;
    this.#timers = timers;
  }

  /**
   * Tracks a write that was acknowledged or may apply. Pending replicas have until the monotonic
   * deadline.
   */
  follow(attempt: SentWrite, deadlineMs: number): void {
    if (attempt.hinted || !attempt.quorum.states.some(isMissed)) return;
    const isOver = this.#awaitedBytes >= LIMITS.hintWaitingBytes;
    if (isOver || !attempt.quorum.states.includes('pending')) {
      this.keep(attempt);
      return;
    }
    const awaited = new ReplyWait(() => {
      this.#end(attempt, awaited);
    });
    attempt.awaited = awaited;
    this.#awaited.add(awaited);
    this.#awaitedBytes += attempt.request.record.length;
    this.#timers.set(awaited.timer, deadlineMs);
  }

  /** Handles a reply that arrives after the write has finished. */
  onLateReply(attempt: SentWrite, replica: number, reply: DataReply): void {
    const { awaited } = attempt;
    if (awaited === undefined) return;
    attempt.quorum.settle(replica, settlementOf(reply));
    if (!attempt.quorum.states.includes('pending')) this.#end(attempt, awaited);
  }

  /**
   * Stores hints now. `done` reports whether every replica that missed the write has a durable
   * hint.
   */
  keep(attempt: SentWrite, done?: (kept: boolean) => void): void {
    attempt.hinted = true;
    const { plan, quorum, request, token } = attempt;
    const targets = plan.replicas.flatMap(({ nodeId }, replica) =>
      isMissed(quorum.states[replica]!) ? [nodeId] : [],
    );
    const { namespace, key, record } = request;
    if (targets.length === 0) done?.(true);
    else this.#hints.keep({ targets, namespace, token, key, record }, done);
  }

  /** Stops waiting and stores hints for all unconfirmed writes. */
  close(): void {
    while (this.#awaited.first !== undefined) this.#awaited.first.onTimer();
  }

  #end(attempt: SentWrite, awaited: ReplyWait): void {
    this.#timers.cancel(awaited.timer);
    this.#awaited.delete(awaited);
    attempt.awaited = undefined;
    this.#awaitedBytes -= attempt.request.record.length;
    if (attempt.quorum.states.some(isMissed)) this.keep(attempt);
  }
}

/** The timer of a write that is waiting for its remaining replicas. */
class ReplyWait implements TimedOperation {
  readonly timer = new OperationTimer(this);
  readonly onTimer: () => void;
  previous: ReplyWait | undefined;
  next: ReplyWait | undefined;

  constructor(onTimer: () => void) {
    this.onTimer = onTimer;
  }
}

/** A replica that replied `superseded` holds a newer version, so it needs no hint. */
function isMissed(state: ReplicaWriteState): boolean {
  return !holdsWrite(state) && state !== 'superseded';
}
