import { expected, KvError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import { keptAgeOf, withHeadStart } from '../../../core/serial/turn-age.js';
import { formatVersion, type Version } from '../../../core/version/version.js';
import { byteText } from '../../../stdx/byte-text.js';
import {
  stepDeadlineMs,
  TransactionAttempt,
  type AttemptParts,
  type CallTask,
  type CrossCall,
  type ResultOf,
} from './attempt.js';
import { CallCopies } from './call-copies.js';
import type { Effect, Write } from '../paxos/commands.js';
import { RoleChooser } from './roles.js';
import { hasFeature } from '../../routing/operation-context.js';
import { participantsOf, type Participant } from './participants.js';
import { answeringVotersOf, missingQuorumOf, unlessFrozen } from './quorum-checks.js';
import { isUserId, resultOf } from '../receipts/receipts.js';
import { refusalOf, repeatOf, sumsAsGiven } from '../receipts/repeats.js';
import { eachPartition } from './resolver.js';
import { failAsWrite } from '../paxos/round-failure.js';
import { SERIAL_LIMITS } from '../serial-limits.js';
import type { SerialMetrics } from '../serial-metrics.js';

/** A finished transaction, and the replicas that voted for it. */
interface TransactionEnd {
  readonly effect: Effect;
  readonly acks: readonly string[];
}

/** The end of a call's last attempt, and when that attempt began. */
interface LastAttempt {
  readonly end: ResultOf<'ended' | 'repeated'>;
  readonly fromMs: number | undefined;
}

/** Coordinates transactions across partitions. TRANSACTIONS.md has the argument. */
export class TransactionCoordinator {
  readonly roles: RoleChooser;
  readonly #parts: AttemptParts;
  readonly #counters: SerialMetrics['transactions'];
  readonly #copies = new CallCopies<TransactionEnd>();
  /** Until this monotonic time, no decider is trusted to have a quorum. */
  #doubtsUntilMs = 0;

  constructor(parts: AttemptParts, counters: SerialMetrics['transactions']) {
    this.#parts = parts;
    this.#counters = counters;
    this.roles = new RoleChooser(parts.context.clock);
  }

  /** @param anchor the partition that keeps the receipt @throws KvError */
  transact(task: CallTask, write: Write, anchor: Uint8Array): Promise<TransactionEnd> {
    const { id, firstVersion, hash } = write;
    const name = [task.namespace, formatVersion(firstVersion), hash.hi, hash.lo, byteText(id)].join(
      ' ',
    );
    return this.#copies.run(name, task.deadlineMs, (earlier) =>
      earlier !== undefined &&
      (earlier.effect.kind !== 'refused' || earlier.effect.error.isFinal === true)
        ? Promise.resolve(earlier)
        : this.#transact(task, write, anchor),
    );
  }

  async #transact(task: CallTask, write: Write, anchor: Uint8Array): Promise<TransactionEnd> {
    const { writes, id, firstVersion, turn } = write;
    const { end, fromMs } = await this.run({
      participants: participantsOf(write, anchor),
      age: this.ageOf(write),
      turn,
      write: writes.length > 0 || isUserId(id) ? write : undefined,
      ...task,
    });
    if (end.kind === 'repeated') return { effect: repeatOf(write, end.receipt), acks: end.acks };
    const { result } = resultOf(end.receipt, firstVersion);
    const { version } = end.receipt;
    const untilMs = (fromMs ?? this.#parts.context.expiry.latestMs()) + SERIAL_LIMITS.userIdMs;
    const isRefused = result instanceof KvError;
    this.#counters[isRefused ? 'refused' : 'committed'].inc();
    const effect: Effect = isRefused
      ? refusalOf(write, result)
      : { kind: 'written', version, sums: sumsAsGiven(write, result), untilMs, isRepeat: false };
    return { effect, acks: end.acks };
  }

  /**
   * A call is as old as its arrival here, whatever its client's clock says. A turn with the time 0
   * marks a call that cancels a copy of itself, and so goes first.
   */
  ageOf({ turn }: Write): Version {
    const now = this.#parts.context.hlc.issue('order');
    if (turn === undefined) return now;
    return turn.ms === 0 ? { ...now, ms: 0 } : (keptAgeOf(turn) ?? withHeadStart(now));
  }

  /** Makes attempts until one is neither aborted nor declined. @throws KvError */
  async run(call: CrossCall): Promise<LastAttempt> {
    const { context } = this.#parts;
    const { clock, hlc, expiry } = context;
    const { namespace, participants, write } = call;
    const deadlineMs = stepDeadlineMs(call, clock.monotonicMs(), SERIAL_LIMITS.abortMs);
    this.roles.count(call);
    let mayBorrow = hasFeature(context, 'sharedLocks');
    let passedMs = 0;
    // A client's retry or hedge must not start again with a `holdMs` that has proved too short.
    let wantedMs = Math.max(
      SERIAL_LIMITS.holdMs + SERIAL_LIMITS.holdMsPerPartition * participants.length,
      write?.isRetry === true ? hlc.read().ms - write.firstVersion.ms : 0,
    );
    for (;;) {
      const roles = this.roles.rolesOf(call, mayBorrow);
      await this.checkQuorums(call, participants, roles.decider);
      const leftMs = call.deadlineMs - clock.monotonicMs();
      const holdMs = Math.max(0, Math.floor(Math.min(wantedMs, leftMs / 2)));
      const fromMs = expiry.isUnconfirmed() ? undefined : expiry.latestMs();
      const anchor = this.anchorOf(call, roles.decider);
      const plan = { anchor, deadlineMs, holdMs, fromMs, passedMs, roles };
      const attempt = new TransactionAttempt(this.#parts, call, plan);
      const end = await attempt.run().catch(this.#noteFailure);
      if (end.kind === 'ended' || end.kind === 'repeated') return { end, fromMs };
      if (end.kind === 'declined') {
        for (const [one, borrower] of attempt.busy)
          this.roles.noteBusy(namespace, one.partition, borrower);
        // Otherwise the decider has declined, because a loan has failed.
        mayBorrow = attempt.busy.size > 0;
      } else {
        this.#counters.aborted.inc();
        passedMs = Math.max(passedMs, end.passedMs);
        wantedMs *= 2;
      }
      if (clock.monotonicMs() >= deadlineMs) throw contended();
    }
  }

  /** The anchor does not depend on the decider, so that every retry finds the same receipt. */
  anchorOf({ participants }: CrossCall, _decider: Participant): Participant {
    return participants[0]!;
  }

  /**
   * Makes sure that every participant has a quorum, so that no key is locked for a call that must fail.
   * Only the decider can free the locks, so one missing voter is reason enough to test its quorum.
   * @throws KvError
   */
  async checkQuorums(
    task: CallTask,
    participants: readonly Participant[],
    decider?: Participant,
  ): Promise<void> {
    const { context, resolver } = this.#parts;
    const { namespace, trace } = task;
    const doubtful = participants.filter((participant) => {
      const place = { namespace, partition: participant.partition };
      const answering = answeringVotersOf(context, place);
      const missing = answering === 'too few' ? missingQuorumOf(context, place) : undefined;
      if (missing !== undefined) throw missing;
      if (participant !== decider) return answering === 'too few';
      return answering !== 'all' || context.clock.monotonicMs() < this.#doubtsUntilMs;
    });
    if (doubtful.length === 0) return;
    const nowMs = context.clock.monotonicMs();
    const deadlineMs = Math.min(stepDeadlineMs(task, nowMs), nowMs + LIMITS.requestMs);
    await eachPartition(doubtful, async ({ partition }) => {
      const reading = resolver.lockTableOf({ namespace, partition, deadlineMs, trace });
      await unlessFrozen(context, { ...task, partition }, reading).catch(failAsWrite);
    }).catch(this.#noteFailure);
  }

  /** Voters can answer without voting, as after a lost disk. Only a failure shows that. */
  readonly #noteFailure = (error: unknown): never => {
    const { code, outcome } = expected(error);
    if (code === 'KV_UNAVAILABLE' || outcome === 'unknown')
      this.#doubtsUntilMs = this.#parts.context.clock.monotonicMs() + SERIAL_LIMITS.doubtMs;
    throw error;
  };
}

function contended(): KvError {
  return new KvError(
    'KV_CONTENDED',
    'other transactions used the same keys until this one timed out; nothing was written',
    { reason: 'contention' },
  );
}
