import { expected, KvError } from '../../core/errors.js';
import { partitionOf } from '../../core/ring/token.js';
import { higherOf, isSame } from '../../core/serial/paxos-rules.js';
import {
  joinReports,
  type Call,
  type Part,
  type StepOf,
  type StepResult,
} from '../../core/serial/steps.js';
import type { PartitionSnapshot } from '../../core/snapshot.js';
import type { Condition, TransactionWrite } from '../../core/transaction.js';
import { formatVersion, type Version } from '../../core/version/version.js';
import { assert } from '../../stdx/assert.js';
import { byteText } from '../../stdx/byte-text.js';
import type { TraceRecorder } from '../routing/trace-recorder.js';
import { CallCopies } from './call-copies.js';
import { isAddition, type Effect, type Write } from './commands.js';
import { repeatOf, sumsAsGiven } from './repeats.js';
import { answeringVotersOf, missingQuorumOf } from './quorum-checks.js';
import { isUserId, resultOf } from './receipts.js';
import {
  eachPartition,
  withoutNames,
  type Resolution,
  type Resolver,
  type RunStep,
} from './resolver.js';
import { failAsWrite, withOutcome } from './round-failure.js';
import type { ProposerParts } from './round.js';
import { SERIAL_LIMITS } from './serial-limits.js';

/** The keys of a request that are in one partition. */
export interface Share {
  readonly partition: Uint8Array;
  readonly conditions: Condition[];
  readonly writes: TransactionWrite[];
  readonly reads: Uint8Array[];
  /** The positions in the request. */
  readonly ranks: number[];
}

export interface WideTask {
  readonly namespace: number;
  /** Monotonic time. */
  readonly deadlineMs: number;
  readonly trace: TraceRecorder | undefined;
}

/** A call with several shares. */
interface Job extends WideTask {
  readonly shares: readonly Share[];
  readonly age: Version;
  readonly turn: Version | undefined;
  readonly keysOnly: boolean;
  /** Undefined if the call stores nothing. */
  readonly write: Write | undefined;
  /** Receives what each share has read. Only those of the last attempt count. @throws KvError */
  readonly onRead?: (share: Share, snapshot: PartitionSnapshot) => void;
}

/** A finished transaction, and the replicas that voted for it. */
interface WideEnd {
  readonly effect: Effect;
  readonly acks: readonly string[];
  /** No other copy of the call can end in another way. */
  readonly isFinal: boolean;
}

type ResultOf<K extends StepResult['kind']> = Extract<StepResult, { readonly kind: K }>;
type End = ResultOf<'ended' | 'repeated' | 'aborted'>;

interface Run extends Pick<Part, 'fromMs' | 'passedMs'> {
  readonly job: Job;
  readonly decider: Share;
  readonly attempt: Version;
  readonly holdMs: number;
  /** The shares that may have an intent, and the replies of those that do. */
  readonly held: Map<Share, ResultOf<'held'> | undefined>;
}

/** Groups the keys of a request by partition, in the order of their first use. */
export class Shares {
  readonly #shares = new Map<string, Share>();

  of(key: Uint8Array): Share {
    return this.at(partitionOf(key));
  }

  at(partition: Uint8Array): Share {
    const name = byteText(partition);
    let share = this.#shares.get(name);
    if (share === undefined) {
      share = { partition, conditions: [], writes: [], reads: [], ranks: [] };
      this.#shares.set(name, share);
    }
    return share;
  }

  all(): readonly Share[] {
    return [...this.#shares.values()];
  }
}

/** Coordinates transactions across partitions. TRANSACTIONS.md has the argument. */
export class WideTransactions {
  readonly #parts: ProposerParts;
  readonly #step: RunStep;
  readonly #resolver: Resolver;
  /** How often each partition took part, in this period and the one before. */
  #uses = [new Map<string, number>(), new Map<string, number>()] as const;
  #usesSinceMs = 0;
  #releasing = 0;
  readonly #copies = new CallCopies<WideEnd>();

  constructor(parts: ProposerParts, step: RunStep, resolver: Resolver) {
    this.#parts = parts;
    this.#step = step;
    this.#resolver = resolver;
  }

  /** @param anchor the partition that keeps the receipt @throws KvError */
  transact(task: WideTask, write: Write, anchor: Uint8Array): Promise<WideEnd> {
    const { id, call, hash } = write;
    const name = [task.namespace, formatVersion(call), hash.hi, hash.lo, byteText(id)].join(' ');
    return this.#copies.run(name, task.deadlineMs, (earlier) =>
      earlier?.isFinal === true ? Promise.resolve(earlier) : this.#transact(task, write, anchor),
    );
  }

  async #transact(task: WideTask, write: Write, anchor: Uint8Array): Promise<WideEnd> {
    const { conditions, writes, id, call, turn } = write;
    const shares = new Shares();
    shares.at(anchor);
    for (const one of conditions) shares.of(one.key).conditions.push(one);
    for (const one of writes) shares.of(one.key).writes.push(one);
    for (const [rank, { key }] of [...conditions, ...writes].entries())
      shares.of(key).ranks.push(rank);
    const { end, run } = await this.run({
      shares: shares.all(),
      age: turn ?? call,
      turn,
      keysOnly: false,
      write: writes.length > 0 || isUserId(id) ? write : undefined,
      ...task,
    });
    if (end.kind === 'repeated')
      return { effect: repeatOf(write, end.receipt), acks: end.acks, isFinal: true };
    const { result } = resultOf(end.receipt, call);
    const { version } = end.receipt;
    const untilMs = (run.fromMs ?? this.#parts.context.expiry.latestMs()) + SERIAL_LIMITS.userIdMs;
    const isRefused = result instanceof KvError;
    this.#parts.counters.transactions[isRefused ? 'refused' : 'committed'].inc();
    const effect: Effect = isRefused
      ? { kind: 'refused', error: result }
      : { kind: 'written', version, sums: sumsAsGiven(write, result), untilMs, isRepeat: false };
    return { effect, acks: end.acks, isFinal: !isRefused || write.isRetry || writes.length === 0 };
  }

  /** Makes attempts until one is not aborted. @throws KvError */
  async run(job: Job): Promise<{ end: ResultOf<'ended' | 'repeated'>; run: Run }> {
    const { clock, hlc, expiry } = this.#parts.context;
    const decider = this.#deciderOf(job);
    let holdMs = SERIAL_LIMITS.holdMs + SERIAL_LIMITS.holdMsPerPartition * job.shares.length;
    // A client's retry or hedge must not start again with a time that has proved too short.
    holdMs = Math.max(holdMs, hlc.read().ms - job.age.ms);
    for (let passedMs = 0; ; holdMs *= 2) {
      await this.checkQuorums(job, job.shares, decider);
      const leftMs = job.deadlineMs - clock.monotonicMs();
      const run: Run = {
        job,
        decider,
        attempt: hlc.issue('order'),
        holdMs: Math.max(0, Math.floor(Math.min(holdMs, leftMs / 2))),
        fromMs: expiry.isUnconfirmed() ? undefined : expiry.latestMs(),
        passedMs,
        held: new Map(),
      };
      const end = await this.#attempt(run);
      if (end.kind !== 'aborted') return { end, run };
      this.#parts.counters.transactions.aborted.inc();
      passedMs = Math.max(passedMs, end.passedMs);
      if (job.deadlineMs - clock.monotonicMs() <= SERIAL_LIMITS.abortMs) throw contended();
    }
  }

  /** The anchor does not depend on the decider, so that every retry finds the same receipt. */
  anchorOf({ shares }: Job, _decider: Share): Share {
    return shares[0]!;
  }

  /** Ends intents in the background. Beyond the limit, the owners' upkeep does it. */
  #inBackground(work: () => Promise<unknown>): void {
    if (this.#releasing >= SERIAL_LIMITS.releases) return;
    this.#releasing += 1;
    void work()
      .catch(expected)
      .then(() => (this.#releasing -= 1));
  }

  async #attempt(run: Run): Promise<End> {
    const { job, decider, attempt } = run;
    const { namespace, trace } = job;
    const deadlineMs = stepDeadlineMs(job, this.#parts.context.clock.monotonicMs());
    const early = await this.#intendAll(run, deadlineMs).catch(expected);
    if (early !== undefined) return this.#conclude(run, early);
    const there = { namespace, partition: decider.partition };
    let sendings = 0;
    const task = { deadlineMs, trace, onSent: () => (sendings += 1), ...there };
    const end = await this.#step(task, this.#decideStep(run)).catch(expected);
    if (onlyReads(job))
      return this.#conclude(run, await this.#checkLocks(run, end).catch(expected));
    if (!(end instanceof KvError) || sendings === 0) return this.#conclude(run, end);
    const abort = { kind: 'abort', attempt } as const;
    const known = await this.#step({ deadlineMs: job.deadlineMs, ...there }, abort).catch(expected);
    // Later, the decider no longer knows whether an attempt without an outcome has committed.
    const isRecent = this.#parts.context.hlc.read().ms < attempt.ms + SERIAL_LIMITS.retryMs;
    if (!(known instanceof KvError) && isRecent)
      return this.#conclude(run, known.kind === 'aborted' ? end : known);
    // The attempt may have committed, so only its decider can free the intents.
    this.#inBackground(async () => this.#release(run, await this.#step(there, abort)));
    throw withOutcome(end, true);
  }

  /**
   * Makes sure that every partition has a quorum, so that no key is locked for a call that must fail.
   * Only the decider can free the locks, so one missing voter is reason enough to try its quorum.
   * @throws KvError
   */
  async checkQuorums(task: WideTask, shares: readonly Share[], decider?: Share): Promise<void> {
    const { context } = this.#parts;
    const { namespace, trace } = task;
    const doubtful = shares.filter((share) => {
      const place = { namespace, partition: share.partition };
      const answering = answeringVotersOf(context, place);
      const missing = answering === 'too few' ? missingQuorumOf(context, place) : undefined;
      if (missing !== undefined) throw missing;
      return answering === 'too few' || (answering === 'quorum' && share === decider);
    });
    const deadlineMs = stepDeadlineMs(task, context.clock.monotonicMs());
    await eachPartition(doubtful, async ({ partition }) => {
      await this.#resolver.ledgerOf({ namespace, partition, deadlineMs, trace }).catch(failAsWrite);
    });
  }

  /**
   * An attempt that only reads holds if it still has all its locks, because a waiter drops those
   * without asking the decider.
   * @throws KvError
   */
  async #checkLocks({ job, held }: Run, end: StepResult | KvError): Promise<StepResult | KvError> {
    if (end instanceof KvError || end.kind !== 'ended') return end;
    const { namespace, deadlineMs, trace } = job;
    let lost = 0;
    await eachPartition([...held], async ([{ partition }, own]) => {
      if (lost > 0) return;
      const task = { namespace, partition, deadlineMs, trace };
      const { intents } = await this.#resolver.ledgerOf(task).catch(failAsWrite);
      if (!intents.some(({ version }) => isSame(version, own?.version))) lost += 1;
    });
    return lost === 0 ? end : { kind: 'aborted', passedMs: 0 };
  }

  /** Stores the intents. Returns the call's receipt, if the anchor has one. @throws KvError */
  async #intendAll(run: Run, deadlineMs: number): Promise<ResultOf<'repeated'> | undefined> {
    const { job, attempt, holdMs, held } = run;
    const { namespace, trace, age } = job;
    const others = job.shares.filter((share) => share !== run.decider);
    const coordinator = this.#parts.context.router.ownId;
    const holder = { attempt, age, holdMs, coordinator };
    let repeated: ResultOf<'repeated'> | undefined;
    await eachPartition(others, async (share) => {
      if (repeated !== undefined) return;
      held.set(share, undefined);
      // A lock that has nothing to apply must not depend on another range.
      const { partition: decider } = onlyReads(job) ? share : run.decider;
      const result = await this.#step(
        { namespace, partition: share.partition, deadlineMs, trace },
        { kind: 'intend', part: this.#partOf(run, share), mayWound: true, decider, ...holder },
      );
      if (result.kind === 'repeated') repeated = result;
      if (result.kind !== 'held') return;
      held.set(share, { ...result, snapshot: undefined });
      if (result.snapshot !== undefined) job.onRead?.(share, result.snapshot);
    }).catch((error: unknown) => {
      if (repeated === undefined || !(error instanceof KvError)) throw error;
    });
    return repeated;
  }

  #decideStep(run: Run): StepOf<'decide'> {
    const { job, attempt } = run;
    const { age, write } = job;
    const held = [...run.held].map(([share, result]) => {
      assert(result !== undefined, 'an attempt holds all its keys when it is decided');
      return { share, ...result };
    });
    return {
      kind: 'decide',
      attempt,
      age,
      part: this.#partOf(run, run.decider),
      report: joinReports(held.map(({ report }) => report)),
      intents: held
        .filter(({ share }) => this.#hasWork(run, share))
        .map(({ share: { partition }, version }) => ({ partition, version })),
      above: held.reduce((highest, { version }) => higherOf(version, highest), attempt),
      call: write,
      hasWrites: write !== undefined && write.writes.length > 0,
      isAddition: write !== undefined && isAddition(write),
    };
  }

  /** Frees the intents of an attempt that has ended, or can no longer commit. @throws KvError */
  #conclude(run: Run, end: StepResult | KvError): End {
    this.#inBackground(() => this.#release(run, end));
    if (end instanceof KvError) throw end;
    assert(
      end.kind === 'ended' || end.kind === 'repeated' || end.kind === 'aborted',
      'the decider says how an attempt has ended',
    );
    if (end.kind === 'ended' && end.snapshot !== undefined)
      run.job.onRead?.(run.decider, end.snapshot);
    return end;
  }

  #release(run: Run, end: StepResult | KvError): Promise<void> {
    const { job, attempt, decider } = run;
    const ended = end instanceof KvError || end.kind !== 'ended' ? undefined : end;
    const short = ended?.outcome && withoutNames(ended.outcome);
    const above = ended?.receipt.version ?? attempt;
    const resolutions = [...run.held].map(([share, held]): Resolution => {
      const outcome = this.#hasWork(run, share) ? short : undefined;
      const version = outcome && held?.version;
      const step = { kind: 'resolve', attempt, version, outcome, above } as const;
      return { partition: share.partition, step };
    });
    const there = { namespace: job.namespace, partition: decider.partition };
    return this.#resolver.release(there, resolutions, short?.attempt);
  }

  #hasWork(run: Run, share: Share): boolean {
    return share.writes.length > 0 || this.#callIn(run, share) !== undefined;
  }

  #callIn({ job, decider }: Run, share: Share): Call | undefined {
    return share === this.anchorOf(job, decider) ? job.write : undefined;
  }

  #partOf(run: Run, share: Share): Part {
    const { conditions, writes, reads, ranks } = share;
    const { job, fromMs, passedMs } = run;
    const { keysOnly, turn } = job;
    const call = this.#callIn(run, share);
    const claimedId =
      call === undefined && job.write?.isClaimed === true ? job.write.id : undefined;
    return { conditions, writes, reads, ranks, keysOnly, call, claimedId, turn, fromMs, passedMs };
  }

  /** Chooses the only partition that writes, or else the busiest, because the decider locks nothing. */
  #deciderOf(job: Job): Share {
    const { namespace, shares, write } = job;
    // A function that wrote nothing stores only its id, and the anchor needs no outcome for that.
    if (write !== undefined && onlyReads(job)) return shares[0]!;
    const nowMs = this.#parts.context.clock.monotonicMs();
    const { periodMs, partitions } = SERIAL_LIMITS.uses;
    if (nowMs - this.#usesSinceMs >= periodMs || this.#uses[0].size >= partitions)
      [this.#uses, this.#usesSinceMs] = [[new Map(), this.#uses[0]], nowMs];
    const [recent, earlier] = this.#uses;
    let busiest = shares[0]!;
    let most = 0;
    for (const share of shares) {
      const name = `${namespace} ${byteText(share.partition)}`;
      const count = (recent.get(name) ?? 0) + 1;
      if (count > 1 || recent.size < partitions) recent.set(name, count);
      const uses = count + (earlier.get(name) ?? 0);
      if (uses > most) [busiest, most] = [share, uses];
    }
    const writers = shares.filter(({ writes }) => writes.length > 0);
    return writers.length === 1 ? writers[0]! : busiest;
  }
}

/** Keeps a little of a call's time, to make a failure certain and to report its cause. */
export function stepDeadlineMs(
  { deadlineMs }: Pick<WideTask, 'deadlineMs'>,
  nowMs: number,
): number {
  return deadlineMs - Math.min(SERIAL_LIMITS.abortMs, (deadlineMs - nowMs) / 4);
}

/** Whether a call stores nothing that depends on what it reads. */
function onlyReads({ write }: Job): boolean {
  return write === undefined || (write.isBody && write.writes.length === 0);
}

function contended(): KvError {
  return new KvError(
    'KV_CONTENDED',
    'other transactions used the same keys until this one timed out; nothing was written',
    { reason: 'contention' },
  );
}
