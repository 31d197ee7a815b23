import { expected, KvError } from '../../../core/errors.js';
import { formatVersion } from '../../../core/version/version.js';
import { byteText } from '../../../stdx/byte-text.js';
import {
  onlyReads,
  stepDeadlineMs,
  TransactionAttempt,
  type AttemptParts,
  type CallTask,
  type CrossCall,
  type ResultOf,
} from './attempt.js';
import { CallCopies } from './call-copies.js';
import type { Effect, Write } from '../paxos/commands.js';
import { participantsOf, type Participant } from './participants.js';
import { answeringVotersOf, missingQuorumOf } from './quorum-checks.js';
import { isUserId, resultOf } from '../receipts/receipts.js';
import { repeatOf, sumsAsGiven } from '../receipts/repeats.js';
import { eachPartition } from './resolver.js';
import { failAsWrite } from '../paxos/round-failure.js';
import { SERIAL_LIMITS } from '../serial-limits.js';
import type { SerialMetrics } from '../serial-metrics.js';

/** A finished transaction, and the replicas that voted for it. */
interface TransactionEnd {
  readonly effect: Effect;
  readonly acks: readonly string[];
  /** No other copy of the call can end in another way. */
  readonly isFinal: boolean;
}

/** The end of a call's last attempt, and when that attempt began. */
interface LastAttempt {
  readonly end: ResultOf<'ended' | 'repeated'>;
  readonly fromMs: number | undefined;
}

/** Coordinates transactions across partitions. TRANSACTIONS.md has the argument. */
export class TransactionCoordinator {
  readonly #parts: AttemptParts;
  readonly #counters: SerialMetrics['transactions'];
  readonly #copies = new CallCopies<TransactionEnd>();
  /** How often each partition took part, in this period and the one before. */
  #uses = [new Map<string, number>(), new Map<string, number>()] as const;
  #usesSinceMs = 0;
  /** Until this monotonic time, no decider is trusted to have a quorum. */
  #doubtsUntilMs = 0;

  constructor(parts: AttemptParts, counters: SerialMetrics['transactions']) {
    this.#parts = parts;
    this.#counters = counters;
  }

  /** @param anchor the partition that keeps the receipt @throws KvError */
  transact(task: CallTask, write: Write, anchor: Uint8Array): Promise<TransactionEnd> {
    const { id, firstVersion, hash } = write;
    const name = [task.namespace, formatVersion(firstVersion), hash.hi, hash.lo, byteText(id)].join(
      ' ',
    );
    return this.#copies.run(name, task.deadlineMs, (earlier) =>
      earlier?.isFinal === true ? Promise.resolve(earlier) : this.#transact(task, write, anchor),
    );
  }

  async #transact(task: CallTask, write: Write, anchor: Uint8Array): Promise<TransactionEnd> {
    const { writes, id, firstVersion, turn } = write;
    const { end, fromMs } = await this.run({
      participants: participantsOf(write, anchor),
      age: turn ?? firstVersion,
      turn,
      keysOnly: false,
      write: writes.length > 0 || isUserId(id) ? write : undefined,
      ...task,
    });
    if (end.kind === 'repeated')
      return { effect: repeatOf(write, end.receipt), acks: end.acks, isFinal: true };
    const { result } = resultOf(end.receipt, firstVersion);
    const { version } = end.receipt;
    const untilMs = (fromMs ?? this.#parts.context.expiry.latestMs()) + SERIAL_LIMITS.userIdMs;
    const isRefused = result instanceof KvError;
    this.#counters[isRefused ? 'refused' : 'committed'].inc();
    const effect: Effect = isRefused
      ? { kind: 'refused', error: result }
      : { kind: 'written', version, sums: sumsAsGiven(write, result), untilMs, isRepeat: false };
    return { effect, acks: end.acks, isFinal: !isRefused || write.isRetry || writes.length === 0 };
  }

  /** Makes attempts until one is not aborted. @throws KvError */
  async run(call: CrossCall): Promise<LastAttempt> {
    const { clock, hlc, expiry } = this.#parts.context;
    const { participants, age, deadlineMs } = call;
    const decider = this.#deciderOf(call);
    const anchor = this.anchorOf(call, decider);
    const firstMs = SERIAL_LIMITS.holdMs + SERIAL_LIMITS.holdMsPerPartition * participants.length;
    let passedMs = 0;
    // A client's retry or hedge must not start again with a `holdMs` that has proved too short.
    for (let wantedMs = Math.max(firstMs, hlc.read().ms - age.ms); ; wantedMs *= 2) {
      await this.checkQuorums(call, participants, decider);
      const leftMs = deadlineMs - clock.monotonicMs();
      const holdMs = Math.max(0, Math.floor(Math.min(wantedMs, leftMs / 2)));
      const fromMs = expiry.isUnconfirmed() ? undefined : expiry.latestMs();
      const plan = { anchor, decider, holdMs, fromMs, passedMs };
      const end = await new TransactionAttempt(this.#parts, call, plan)
        .run()
        .catch(this.#noteFailure);
      if (end.kind !== 'aborted') return { end, fromMs };
      this.#counters.aborted.inc();
      passedMs = Math.max(passedMs, end.passedMs);
      if (deadlineMs - clock.monotonicMs() <= SERIAL_LIMITS.abortMs) throw contended();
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
    const deadlineMs = stepDeadlineMs(task, context.clock.monotonicMs());
    await eachPartition(doubtful, async ({ partition }) => {
      await resolver.lockTableOf({ namespace, partition, deadlineMs, trace }).catch(failAsWrite);
    }).catch(this.#noteFailure);
  }

  /** Voters can answer without voting, as after a lost disk. Only a failure shows that. */
  readonly #noteFailure = (error: unknown): never => {
    const { code, outcome } = expected(error);
    if (code === 'KV_UNAVAILABLE' || outcome === 'unknown')
      this.#doubtsUntilMs = this.#parts.context.clock.monotonicMs() + SERIAL_LIMITS.doubtMs;
    throw error;
  };

  /** Chooses the only participant that writes, or else the busiest, because the decider locks nothing. */
  #deciderOf(call: CrossCall): Participant {
    const { namespace, participants, write } = call;
    // A function that wrote nothing stores only a cancellation, and the anchor needs no outcome for that.
    if (write !== undefined && onlyReads(call)) return participants[0]!;
    const busiest = this.#countUses(namespace, participants);
    const writers = participants.filter(({ writes }) => writes.length > 0);
    return writers.length === 1 ? writers[0]! : busiest;
  }

  /** Counts one use of each participant, and returns the first with the most recent uses. */
  #countUses(namespace: number, participants: readonly Participant[]): Participant {
    const nowMs = this.#parts.context.clock.monotonicMs();
    const { periodMs, partitions } = SERIAL_LIMITS.uses;
    if (nowMs - this.#usesSinceMs >= periodMs || this.#uses[0].size >= partitions)
      [this.#uses, this.#usesSinceMs] = [[new Map(), this.#uses[0]], nowMs];
    const [recent, earlier] = this.#uses;
    let busiest = participants[0]!;
    let maxUses = 0;
    for (const participant of participants) {
      const name = `${namespace} ${byteText(participant.partition)}`;
      const count = (recent.get(name) ?? 0) + 1;
      if (count > 1 || recent.size < partitions) recent.set(name, count);
      const uses = count + (earlier.get(name) ?? 0);
      if (uses > maxUses) [busiest, maxUses] = [participant, uses];
    }
    return busiest;
  }
}

function contended(): KvError {
  return new KvError(
    'KV_CONTENDED',
    'other transactions used the same keys until this one timed out; nothing was written',
    { reason: 'contention' },
  );
}
