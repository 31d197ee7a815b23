import type { DataReply, DataRequest } from '../../core/messages.js';
import { digestOf } from '../../core/version/record-codec.js';
import type { StoredRecord } from '../../core/version/record.js';
import type { Stamp } from '../../core/version/version.js';
import type { Waiter } from '../routing/hedging.js';
import {
  noteWithPath,
  observeReply,
  outcomesOf,
  type AttemptProgress,
  type OperationContext,
  type TimedReply,
} from '../routing/operation-context.js';
import { OperationTimer, type TimedOperation } from '../routing/operation-timers.js';
import type { ReplicaOutcome } from '../routing/replica-outcome.js';
import type { Route } from '../routing/route.js';
import type { TraceRecorder } from '../routing/trace-recorder.js';
import type { WriteFanout } from '../routing/write-fanout.js';
import type { ReadQuorum } from './read-quorum.js';
import { planReadRepair, planWriteBack, type WriteBackPlan } from './write-back-plan.js';

/**
 * An update that a read sends to replicas before it responds: the winning record, or an expiry
 * watermark.
 */
export interface WriteBack extends WriteBackPlan {
  readonly what: 'repair' | 'clock';
  readonly request: DataRequest;
  /** Whether the reply shows that the replica now has the update. */
  readonly confirms: (reply: DataReply) => boolean;
}

/** Delay that buggify injects before a write-back. */
const WRITE_BACK_DELAY_MS = 100;

/** The result of a write-back. */
export type ReadRepairEnd =
  /** `taken` lists the replicas that have confirmed the write-back so far. */
  | { readonly kind: 'written-back'; readonly taken: readonly number[] }
  | { readonly kind: 'fenced'; readonly epoch: number }
  | { readonly kind: 'impossible' };

/** The attempt of a read whose replies need a write-back. */
export interface RepliedAttempt extends AttemptProgress {
  readonly route: Route;
  readonly quorum: ReadQuorum;
  /** Candidate replicas, best first. */
  readonly order: readonly number[];
}

export interface ReadRepairTask {
  readonly attempt: RepliedAttempt;
  readonly writeBack: WriteBack;
  /** Monotonic time. */
  readonly deadlineMs: number;
  readonly trace: TraceRecorder | undefined;
  /** Called at most once, and never after `cancel`. */
  readonly onEnd: (end: ReadRepairEnd) => void;
}

/**
 * Sends a write-back to enough replicas to meet the read's level.
 *
 * It starts with the replicas known to be stale. If one of them fails or is slow, it also sends to
 * the rest of the plan.
 */
export class ReadRepair implements TimedOperation, Waiter {
  readonly requestKind = 'write';
  readonly #context: OperationContext;
  readonly #task: ReadRepairTask;
  readonly #sentAtMs: (number | undefined)[];
  readonly #replies: (TimedReply | undefined)[];
  readonly #timer = new OperationTimer(this);
  #isHedged = false;
  #ended = false;

  constructor(context: OperationContext, task: ReadRepairTask) {
    this.#context = context;
    this.#task = task;
    const { replicas } = task.attempt.plan;
    this.#sentAtMs = replicas.map(() => undefined);
    this.#replies = replicas.map(() => undefined);
  }

  get what(): WriteBack['what'] {
    return this.#task.writeBack.what;
  }

  start(): void {
    const { buggify, clock } = this.#context;
    if (!buggify('coordinator.late-spread')) {
      this.#begin();
      return;
    }
    clock.after(WRITE_BACK_DELAY_MS, () => {
      this.#begin();
    });
  }

  #begin(): void {
    this.#sendAll(this.#task.writeBack.targets);
    this.#evaluate();
    const sendTimes = { plan: this.#task.attempt.plan, sentAtMs: this.#sentAtMs };
    this.#wakeAt(this.#context.hedging.lateAtMs(sendTimes, this));
  }

  /** Sends to the spare replicas too, if one of the first targets is late. */
  onTimer(): void {
    const { attempt, trace } = this.#task;
    const sendTimes = { plan: attempt.plan, sentAtMs: this.#sentAtMs };
    const { late, isHedge, nextMs } = this.#context.hedging.evaluate(
      sendTimes,
      this,
      trace ? [trace] : [],
    );
    this.#isHedged = isHedge;
    if (late.length > 0) this.#sendToSpares();
    else this.#wakeAt(nextMs);
  }

  isAwaited(replica: number): boolean {
    return this.#replies[replica] === undefined;
  }

  hasSpare(): boolean {
    return this.#listSpares().length > 0;
  }

  /** Stops sending. `onEnd` will not be called. */
  cancel(): void {
    this.#ended = true;
    this.#context.timers.cancel(this.#timer);
  }

  /**
   * Returns each replica's outcome. Replicas that were sent no write-back keep their outcome from
   * the read.
   */
  outcomes(): readonly ReplicaOutcome[] {
    const { attempt } = this.#task;
    const { plan, alive } = attempt;
    const wasSent = this.#sentAtMs.map((sentMs) => sentMs !== undefined);
    return outcomesOf(this.#context, {
      plan,
      alive,
      sentAtMs: wasSent.map((sent, i) => (sent ? this.#sentAtMs[i] : attempt.sentAtMs[i])),
      replies: wasSent.map((sent, i) => (sent ? this.#replies[i] : attempt.replies[i])),
    });
  }

  #wakeAt(atMs: number): void {
    if (!this.#ended && atMs < this.#task.deadlineMs && this.hasSpare())
      this.#context.timers.set(this.#timer, atMs);
  }

  #sendAll(replicas: readonly number[]): void {
    const fanout = this.#context.fanouts.begin(this.#task.trace);
    for (const replica of replicas) this.#send(replica, fanout);
    fanout.flush();
  }

  #send(replica: number, fanout: WriteFanout): void {
    if (this.#ended) return;
    const { router, clock } = this.#context;
    const { trace, deadlineMs, attempt, writeBack } = this.#task;
    const { nodeId } = attempt.plan.replicas[replica]!;
    const nowMs = clock.monotonicMs();
    this.#sentAtMs[replica] = nowMs;
    const step = trace?.begin(router.nameOf(nodeId), writeBack.what);
    const envelope = { request: writeBack.request, remainingMs: deadlineMs - nowMs };
    fanout.send(nodeId, envelope, (reply, path) => {
      observeReply(this.#context, reply);
      const note = writeBack.confirms(reply) ? 'ok' : reply.kind;
      if (step !== undefined) trace?.end(step, noteWithPath(this.#context, note, path));
      this.#onReply(replica, reply);
    });
  }

  #onReply(replica: number, reply: DataReply): void {
    if (this.#ended) return;
    this.#replies[replica] = { reply, atMs: this.#context.clock.monotonicMs() };
    if (reply.kind === 'fenced') {
      this.#end({ kind: 'fenced', epoch: reply.epoch });
      return;
    }
    const { quorum, confirms } = this.#task.writeBack;
    quorum.settle(replica, confirms(reply) ? 'confirmed' : 'failed');
    this.#evaluate();
  }

  #evaluate(): void {
    if (this.#ended) return;
    const verdict = this.#task.writeBack.quorum.verdict();
    if (verdict === 'waiting') return;
    if (verdict === 'acknowledged')
      this.#end({ kind: 'written-back', taken: this.#listConfirmed() });
    else if (this.#listSpares().length > 0) this.#sendToSpares();
    else this.#end({ kind: 'impossible' });
  }

  #sendToSpares(): void {
    const spares = this.#listSpares();
    for (const replica of spares) this.#task.writeBack.quorum.begin(replica, 'pending');
    this.#sendAll(spares);
  }

  #listSpares(): readonly number[] {
    const { attempt, writeBack } = this.#task;
    return attempt.order.filter((replica) => writeBack.quorum.states[replica] === 'unsent');
  }

  #listConfirmed(): readonly number[] {
    const { confirms } = this.#task.writeBack;
    return [...this.#replies.keys()].filter((replica) => {
      const replied = this.#replies[replica];
      return replied !== undefined && confirms(replied.reply);
    });
  }

  #end(end: ReadRepairEnd): void {
    const { targets } = this.#task.writeBack;
    if (this.#isHedged && end.kind === 'written-back' && targets.some((one) => this.isAwaited(one)))
      this.#context.hedging.countWin();
    this.cancel();
    this.#task.onEnd(end);
  }
}

/**
 * Builds the write-back of the winner to stale replicas. A replica that now holds a newer version
 * counts as confirmed.
 */
export function repairWriteBack(
  attempt: RepliedAttempt,
  winner: StoredRecord,
  key: Uint8Array,
): WriteBack {
  const { plan, quorum, route } = attempt;
  const { targets, quorum: confirmations } = planReadRepair({
    requirement: route.writeBack,
    reads: plan.replicas.map((_, replica) => quorum.readOf(replica)),
    winner: digestOf(winner),
  });
  return {
    what: 'repair',
    targets,
    quorum: confirmations,
    request: {
      kind: 'write',
      epoch: plan.epoch,
      namespace: plan.namespace,
      key,
      record: winner.encoded,
      repair: true,
      background: undefined,
      reportsNew: undefined,
    },
    confirms: ({ kind }) => kind === 'written' || kind === 'superseded',
  };
}

/** An expiry that a read is about to report. `stamp` is the coordinator's hybrid clock. */
interface FoundExpiry {
  readonly expiredMs: number;
  readonly key: Uint8Array;
  readonly stamp: Stamp;
}

/** Returns a replica's expiry watermark. */
export function expiryWatermarkOf(reply: DataReply | undefined): number {
  if (reply?.kind !== 'value' && reply?.kind !== 'digest') return 0;
  return reply.expiredMs ?? 0;
}

/**
 * Builds a write-back that raises the replicas' expiry watermarks, so that a later read with a
 * slower clock does not find the value again. Returns undefined if enough of them are high enough.
 */
export function expiryWriteBack(
  attempt: RepliedAttempt,
  { expiredMs, key, stamp }: FoundExpiry,
): WriteBack | undefined {
  const { plan, quorum, replies, route } = attempt;
  const holdings = plan.replicas.map((_, replica) => {
    if (quorum.readOf(replica) === undefined) return 'unknown';
    return expiryWatermarkOf(replies[replica]?.reply) >= expiredMs ? 'has' : 'lacks';
  });
  const writeBack = planWriteBack(route.writeBack, holdings);
  if (writeBack.quorum.verdict() === 'acknowledged') return undefined;
  const { epoch, namespace } = plan;
  return {
    what: 'clock',
    request: {
      kind: 'read',
      epoch,
      namespace,
      key,
      mode: 'digest',
      stamp,
      skipsCache: undefined,
      expiredMs,
      needsOne: true,
    },
    confirms: ({ kind }) => kind === 'digest',
    ...writeBack,
  };
}
