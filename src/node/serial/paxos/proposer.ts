import { expected, KvError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import { isAbove, isSame, placeOf, proposalToFinish } from '../../../core/serial/paxos-rules.js';
import { decodeLockTable, isSameIntent, type Intent } from '../../../core/serial/lock-table.js';
import type { OfferBasis } from '../../../core/serial/serial-messages.js';
import type { PartitionAddress } from '../../../core/serial/state-format.js';
import { withOrigin } from '../../../core/version/origin.js';
import type { Version } from '../../../core/version/version.js';
import { pause } from '../../../env/pause.js';
import { OperationTimer } from '../../routing/operation-timers.js';
import type { TraceRecorder } from '../../routing/trace-recorder.js';
import {
  fallbackOf,
  hasUserId,
  idsUntilOf,
  keepsOrigin,
  keysOf,
  mayBeOffered,
  operationOf,
  sizeOf,
  useOfBatch,
  type CompletedCommand,
  type QueuedCommand,
  type Submission,
} from './batch.js';
import { idsOf, isPutOff, partOf, stepOf, type Effect } from './commands.js';
import { Draft, type DraftBasis } from './draft.js';
import { stepDeadlineMs } from '../transactions/attempt.js';
import { isForget, Line } from '../transactions/line.js';
import type { Resolver } from '../transactions/resolver.js';
import { rangesReadBy } from './range-draft.js';
import { backoffMs, clockAfter, rivalIn } from './rivals.js';
import { blockedOf, failureOf, isRefusedByAll, timeoutOf, withOutcome } from './round-failure.js';
import { Round, type ProposerParts } from './round.js';
import { SERIAL_LIMITS } from '../serial-limits.js';
import { mayShrink, onlyShrinks, recordsBefore } from './shrinking.js';
import { StepDraft } from '../transactions/step-draft.js';

/** The commands of one ballot, with a version for each. */
interface Ballot {
  readonly batch: readonly QueuedCommand[];
  readonly versions: readonly Version[];
  readonly prepare: Pick<OfferBasis, 'keys' | 'ids' | 'onlyDeletes'> & { readonly ballot: Version };
}

/** A read that meets a write in flight inspects once more before it competes with a ballot. */
const INSPECTIONS = 2;
/**
 * How often an outbid settle inspects the partition. A rival needs about this many round trips to
 * pause, finish an open proposal and decide its own.
 */
const WATCHES = 6;
const NO_VERSIONS: readonly Version[] = [];

/**
 * Runs the commands that wait for one partition on this node, one ballot at a time. Commands that
 * arrive during a ballot share the next one. SERIAL.md has the safety argument.
 */
export class Proposer {
  readonly #parts: ProposerParts;
  readonly #address: PartitionAddress;
  /** In arrival order. Bounded by the node's budget for client requests. */
  readonly #waiting = new Set<QueuedCommand>();
  readonly #resolver: Resolver;
  #line: Line | undefined;
  /** Set while every waiting command sleeps in the line. */
  #wake: (() => void) | undefined;
  #round: Round | undefined;
  /** Consecutive ballots lost to rivals. */
  #losses = 0;
  #isSettling = false;

  constructor(parts: ProposerParts, address: PartitionAddress, resolver: Resolver) {
    this.#parts = parts;
    this.#resolver = resolver;
    this.#address = address;
  }

  add(submission: Submission): void {
    const { clock, timers, hlc } = this.#parts.context;
    const { command } = submission;
    const step = stepOf(command);
    const isCommit =
      step !== undefined || (command.kind === 'write' && command.isOptimistic === true);
    if (step !== undefined && 'above' in step) hlc.observe(step.above);
    const onTimer = (): void => {
      const operation = operationOf(waiting);
      if (this.#line?.isAsleep(waiting) === true)
        this.#fail(waiting, blockedOf(isCommit ? 'commit' : operation));
      else if (clock.monotonicMs() < submission.deadlineMs)
        timers.set(waiting.timer, submission.deadlineMs);
      else this.#fail(waiting, timeoutOf(operation, this.#round));
    };
    const waiting: QueuedCommand = {
      submission,
      sinceMs: clock.monotonicMs(),
      readMs: this.#parts.sampler.pauses.readMs,
      timer: new OperationTimer({ onTimer }),
      mayApply: false,
      proposed: NO_VERSIONS,
      // A ballot reads one range.
      runsAlone: command.kind === 'scan',
      needsQuorum: false,
      blocker: undefined,
      promised: undefined,
      watches: 0,
      inspections: 0,
      failures: 0,
    };
    if (this.#waiting.size > 0) this.#parts.meter.add('contended');
    this.#waiting.add(waiting);
    this.#line?.noteArrival(waiting);
    timers.set(waiting.timer, submission.deadlineMs);
    this.#wake?.();
  }

  /** Wakes the commands whose intents are missing from a newer lock table. */
  noteLockTable(lockTable: Uint8Array | undefined): void {
    this.#line?.noteLockTable(lockTable);
  }

  /** Returns the key for which each sleeping command waits. */
  awaitedKeys(): readonly Uint8Array[] {
    return this.#line?.awaitedKeys() ?? [];
  }

  get namespace(): number {
    return this.#address.namespace;
  }

  /** Works until no command is waiting, then calls `onIdle` without an await in between. */
  async run(onIdle: () => void): Promise<void> {
    while (this.#waiting.size > 0) {
      let batch: readonly QueuedCommand[] = [];
      try {
        batch = this.#nextBatch();
        if (batch.length > 0) await this.#runRound(batch);
        else if (this.#waiting.size > 0 && this.#isAtRest())
          await new Promise<void>((resolve) => (this.#wake = resolve));
      } catch (error) {
        await this.#retryOrFail(batch.length > 0 ? batch : [...this.#waiting], expected(error));
      }
    }
    onIdle();
  }

  /** Fails all waiting commands at shutdown. */
  abort(error: KvError): void {
    for (const waiting of this.#waiting) this.#fail(waiting, error);
  }

  #isAtRest(): boolean {
    const line = this.#line;
    const rests = (one: QueuedCommand): boolean => line?.isAsleep(one) === true || isForget(one);
    return line?.isStale === false && line.hasSleepers && this.#waiting.values().every(rests);
  }

  /** @throws KvError if the namespace is gone */
  #nextBatch(): readonly QueuedCommand[] {
    this.#line?.advance(this.#waiting);
    const batch: QueuedCommand[] = [];
    const nowMs = this.#parts.context.clock.monotonicMs();
    let keys = 0;
    let bytes = 0;
    for (const waiting of this.#waiting) {
      const { command, deadlineMs } = waiting.submission;
      if (deadlineMs <= nowMs) {
        waiting.timer.owner.onTimer();
        continue;
      }
      if (this.#line?.isAsleep(waiting) === true) continue;
      // The voters of a fallback may not form an intact quorum, so they must not serve clients.
      const isFallback = fallbackOf(waiting) !== undefined;
      if (isFallback && batch.length > 0) break;
      batch.push(waiting);
      if (waiting.runsAlone || isFallback || this.#waiting.size === 1) break;
      const size = sizeOf(command);
      keys += size.keys;
      bytes += size.bytes;
      if (keys >= SERIAL_LIMITS.batchKeys || bytes >= SERIAL_LIMITS.batchBytes) break;
    }
    const urgent = this.#line?.batchOf(batch) ?? batch;
    // A `forget` must not wait if it has cut the batch short.
    return urgent.length > 0 || this.#isAtRest() ? urgent : batch;
  }

  async #runRound(batch: readonly QueuedCommand[]): Promise<void> {
    const { metadata, clock, router } = this.#parts.context;
    const traces: TraceRecorder[] = [];
    const ids: Uint8Array[] = [];
    let deadlineMs = 0;
    let hasSteps = false;
    for (const { submission } of batch) {
      deadlineMs = Math.max(deadlineMs, submission.deadlineMs);
      if (submission.trace !== undefined) traces.push(submission.trace);
      if (submission.command.kind === 'write') ids.push(submission.command.id);
      if (submission.command.kind !== 'step') continue;
      ids.push(...idsOf(submission.command));
      hasSteps = true;
    }
    // The first write opens the cluster. After that, a joining node must receive data first.
    if (ids.length > 0 && metadata.current()?.metadata.opened !== true)
      await metadata.open(deadlineMs - clock.monotonicMs());
    const startMs = clock.monotonicMs();
    // A lost message must not cost a transaction all its time. Later ballots get longer, in case the disks are slow.
    const maxMs = hasSteps ? Math.max(LIMITS.requestMs, startMs - batch[0]!.sinceMs) : Infinity;
    const round = new Round(this.#parts, {
      address: this.#address,
      operation: operationOf(batch[0]!),
      fallback: fallbackOf(batch[0]!),
      use: hasSteps ? useOfBatch(batch) : undefined,
      ranges: rangesReadBy(batch, this.#address),
      deadlineMs: Math.min(deadlineMs, startMs + maxMs),
      traces,
    });
    const isRead = batch.every(
      (one) => one.watches > 0 || (operationOf(one) === 'read' && one.inspections < INSPECTIONS),
    );
    // Since its arrival, the batch has waited for earlier ballots, or has lost its own.
    const waited = {
      kind: 'contention',
      node: '',
      startMs: batch[0]?.sinceMs ?? startMs,
      endMs: startMs,
    } as const;
    router.monitor.waits.note(this.#address.partition, waited);
    const hasQuorum = await (isRead
      ? this.#inspect(round, batch)
      : this.#propose(round, batch, ids));
    if (!hasQuorum) await this.#handleLoss(round, batch, startMs);
  }

  /** Serves reads in one round trip if the partition is at rest. Returns whether a quorum replied. */
  async #inspect(round: Round, batch: readonly QueuedCommand[]): Promise<boolean> {
    this.#round = round;
    const basis = await round.inspect(keysOf(batch));
    if (basis === undefined) return false;
    const { isDecided, isAgreed } = basis.quorumState;
    const draft = isDecided && isAgreed ? new Draft(basis) : undefined;
    // A clock that was never compared may miss an expiry. A ballot checks it as far as it can.
    const hasValidTime = draft?.usesClock !== true || this.#parts.context.hlc.isCompared();
    this.#completeSettles(round, basis, batch);
    for (const waiting of batch) {
      if (waiting.watches > 0) waiting.watches -= 1;
      else if (draft?.needsDecision === false && hasValidTime)
        this.#complete(waiting, this.#runEach(draft, [waiting], [draft.newest])[0]!, round);
      else waiting.inspections += draft === undefined ? 1 : INSPECTIONS;
    }
    return true;
  }

  /** Runs one ballot. Returns whether each of its phases had a quorum. */
  async #propose(
    round: Round,
    batch: readonly QueuedCommand[],
    ids: readonly Uint8Array[],
  ): Promise<boolean> {
    // Each command has its own version. They share a millisecond, so no watermark splits them.
    const versions = this.#parts.hlc.issueMany(batch.length);
    const ballot = versions[batch.length - 1]!;
    this.#round = round;
    const use = useOfBatch(batch);
    const onlyDeletes = ids.length > 0 && use !== 'write';
    const keys = keysOf(batch);
    const prepare = { kind: 'prepare', ballot, keys, ids, onlyDeletes } as const;
    const basis = await round.prepare(prepare, use !== undefined && batch.every(mayBeOffered));
    if (basis === undefined) return false;
    if (round.isAlone) for (const waiting of batch) waiting.needsQuorum = true;
    const { isDecided, proposal, watermarkMs } = basis.quorumState;
    if (fallbackOf(batch[0]!) === 'carry') {
      const isCarried = await round.carry(ballot, basis.quorumState);
      if (isCarried) this.#complete(batch[0]!, { kind: 'settled' }, round);
      return isCarried;
    }
    for (const waiting of batch)
      if (waiting.submission.command.kind === 'settle' && fallbackOf(waiting) === undefined)
        waiting.promised ??= ballot;
    this.#completeSettles(round, basis, batch);
    if (isDecided || proposal === undefined)
      return await this.#runBatch(round, basis, { batch, versions, prepare });
    const isFinished = await round.accept(ballot, proposalToFinish(proposal, watermarkMs));
    if (isFinished) this.#parts.counters.finished.inc();
    return isFinished;
  }

  /**
   * Completes each settle for which the replies show a decision at or above its promised ballot.
   * Every earlier proposal has a lower ballot, so that decision has the effect of the settle's own.
   */
  #completeSettles(round: Round, basis: DraftBasis, batch: readonly QueuedCommand[]): void {
    const { isDecided, proposal } = basis.quorumState;
    for (const waiting of batch) {
      const { promised } = waiting;
      if (promised === undefined) continue;
      const decided = [
        isDecided ? proposal?.version : undefined,
        ...basis.states.map((one) => one?.head && placeOf(one.head)),
      ];
      if (decided.some((one) => one !== undefined && !isAbove(promised, one)))
        this.#complete(waiting, { kind: 'settled' }, round);
    }
  }

  /**
   * Runs the batch on the decided state, and proposes what it writes. Returns false if no quorum
   * accepted. Commands that are still waiting afterwards run in the next ballot.
   */
  async #runBatch(
    round: Round,
    basis: DraftBasis,
    { batch, versions, prepare }: Ballot,
  ): Promise<boolean> {
    let passedMs = 0;
    for (const { submission } of batch)
      passedMs = Math.max(passedMs, partOf(submission.command)?.passedMs ?? 0);
    const draft = new Draft(basis, passedMs);
    // A version with an origin has a low writer id, so it needs a later timestamp than any record.
    const lowest = batch.some(keepsOrigin) ? withOrigin(versions[0]!, 0) : versions[0]!;
    if (!isAbove(lowest, draft.newest)) {
      this.#parts.context.hlc.observe(draft.newest);
      return true;
    }
    const seen = basis.keys.map((key) => draft.recordOf(key)?.version);
    round.repair(basis, draft);
    draft.expire(versions[0]!);
    this.#failUnwanted(batch);
    this.#gather(batch, basis.quorumState.lockTable);
    // A command that timed out during the prepare was reported as not applied, so it must not run.
    const live = batch.filter((waiting) => this.#waiting.has(waiting));
    const shrinking = live.find(({ fullDisk }) => fullDisk !== undefined);
    const before = shrinking && recordsBefore(shrinking.submission.command, draft);
    const effects = this.#runEach(draft, live, versions);
    if (shrinking?.fullDisk !== undefined && before !== undefined && !onlyShrinks(before, draft)) {
      this.#fail(shrinking, shrinking.fullDisk);
      return true;
    }
    // Without a proposal, no peer confirms what this node has read alone.
    if (round.isAlone && !draft.needsDecision) {
      // Waiting is harmless. If this replica shows the same intent again, it may be stale.
      for (const [at, effect] of effects.entries())
        if (effect.kind === 'blocked' && !isSameIntent(effect.by, live[at]!.blocker))
          this.#park(live[at]!, effect.by, round);
      return true;
    }
    const lockTable = draft.encodedLockTable();
    if (draft.needsDecision) {
      const { ballot, keys, ids, onlyDeletes } = prepare;
      const fresh = live.filter(
        ({ mayApply, submission }, at) =>
          !mayApply && submission.command.kind === 'write' && !isPutOff(effects[at]!),
      );
      for (const waiting of fresh) waiting.mayApply = true;
      for (const { submission } of live) submission.onSent?.();
      const { after } = basis.quorumState;
      const proposal = {
        version: ballot,
        after,
        receipts: draft.receipts.stored,
        records: draft.records(),
        lockTable,
      };
      const idsUntilMs = idsUntilOf(live);
      const isDecided = await (round.isAlone
        ? round.offer(proposal, { keys, versions: seen, ids, idsUntilMs, onlyDeletes })
        : round.accept(ballot, proposal));
      if (isDecided || isRefusedByAll(round.poll))
        for (const waiting of fresh) waiting.mayApply = false;
      if (!isDecided) {
        for (const [at, effect] of effects.entries())
          if (effect.kind === 'written' && !effect.isRepeat)
            live[at]!.proposed = [...live[at]!.proposed, effect.version];
        return false;
      }
    }
    this.#losses = 0;
    for (const [at, waiting] of live.entries()) this.#complete(waiting, effects[at]!, round);
    this.noteLockTable(lockTable);
    return true;
  }

  /**
   * Fails the commands that must not be proposed any more. After a pause of the process, the replies to
   * the prepare are handled before the timers fire.
   */
  #failUnwanted(batch: readonly QueuedCommand[]): void {
    const nowMs = this.#parts.context.clock.monotonicMs();
    for (const waiting of batch) {
      const { deadlineMs, isGivenUp } = waiting.submission;
      if (deadlineMs <= nowMs) waiting.timer.owner.onTimer();
      else if (isGivenUp?.() === true) this.#fail(waiting, blockedOf('commit'));
    }
  }

  #runEach(
    draft: Draft,
    live: readonly QueuedCommand[],
    versions: readonly Version[],
  ): readonly Effect[] {
    let steps: StepDraft | undefined;
    let blocked: Map<QueuedCommand, Intent> | undefined;
    let hasUnlent = false;
    const run = (waiting: QueuedCommand, version: Version): Effect => {
      const { command } = waiting.submission;
      if (command.kind === 'step') {
        if (hasUnlent && this.#line?.isBehindAway(waiting) === true) return { kind: 'again' };
        const setting = { loans: command.loans, behind: this.#line?.behindOf(waiting, blocked) };
        return (steps ??= new StepDraft(draft)).run(command.step, version, setting);
      }
      const isRetry = waiting.mayApply && command.kind === 'write';
      return draft.run(isRetry ? { ...command, isRetry } : command, version);
    };
    const effects = live.map((waiting, at) => {
      const effect = run(waiting, versions[at]!);
      if (effect.kind === 'blocked') (blocked ??= new Map()).set(waiting, effect.by);
      if (effect.kind !== 'unlent') return effect;
      hasUnlent = true;
      return { ...effect, leave: this.#line?.keepPlace(waiting) };
    });
    return steps?.endLoans(effects, versions[versions.length - 1]!) ?? effects;
  }

  /** An intent that shares its lock meets no blocker. But only the first owner knows whom it would overtake. */
  #gather(batch: readonly QueuedCommand[], lockTable: Uint8Array | undefined): void {
    if (decodeLockTable(lockTable).intents.length === 0) return;
    for (const waiting of batch) {
      if (stepOf(waiting.submission.command)?.kind !== 'intend' || !this.#waiting.has(waiting))
        continue;
      this.#parts.contended.add(this.#address);
      this.#yield(waiting);
    }
  }

  /** Waiters gather in the first owner's queue, where they are served in order. */
  #park(waiting: QueuedCommand, intent: Intent, round: Round): void {
    if (!this.#waiting.has(waiting)) return;
    const isNew = !isSameIntent(intent, waiting.blocker);
    if (waiting.blocker === undefined) this.#parts.counters.blocked.inc();
    waiting.blocker = intent;
    this.#parts.contended.add(this.#address);
    if (this.#yield(waiting)) return;
    const { timers, clock } = this.#parts.context;
    // Its caller must hear in time that it was not applied.
    if (waiting.submission.command.kind === 'write')
      timers.set(waiting.timer, stepDeadlineMs(waiting.submission, clock.monotonicMs()));
    waiting.needsQuorum = false;
    waiting.inspections = 0;
    this.#line ??= new Line(
      {
        context: this.#parts.context,
        pauses: this.#parts.sampler.pauses,
        resolver: this.#resolver,
        wake: () => this.#wake?.(),
        end: (ended, result) => {
          if (result instanceof KvError) this.#fail(ended, result);
          else this.#end(ended, { effect: { kind: 'stepped', result }, round });
        },
      },
      this.#address,
    );
    this.#line.block(waiting, intent);
    if (isNew) this.#line.noteResolves(waiting, this.#waiting);
  }

  /** Prepares for the next ballot after one without a quorum. @throws KvError if replicas failed */
  async #handleLoss(round: Round, batch: readonly QueuedCommand[], startMs: number): Promise<void> {
    const {
      context: { metadata, metrics, clock, hlc },
      counters,
      random,
      stopping,
    } = this.#parts;
    const { poll, deadlineMs } = round;
    const nowMs = clock.monotonicMs();
    for (const replied of poll.replies)
      if (replied?.reply.kind === 'fenced' && nowMs < deadlineMs) {
        metrics.replans.inc();
        await metadata.catchUp(replied.reply.epoch, deadlineMs - nowMs);
        return;
      }
    const rival = rivalIn(poll, { startMs, nowMs });
    if (nowMs >= deadlineMs || (round.isAlone && rival === undefined)) return;
    if (rival === undefined) throw failureOf(round);
    counters.contended.inc();
    this.#parts.meter.add('contended');
    this.#parts.contended.add(this.#address);
    this.#losses += 1;
    for (const waiting of batch) if (waiting.promised !== undefined) waiting.watches = WATCHES;
    for (const waiting of this.#waiting) this.#yield(waiting);
    const waitedMs = nowMs - batch[0]!.sinceMs;
    const waitMs = random.nextFloat() * backoffMs(rival, { losses: this.#losses, waitedMs });
    await pause(clock, waitMs, stopping);
    hlc.observe(clockAfter(rival, waitMs));
  }

  /**
   * Offers a waiting command for forwarding. In one owner's queue, rivals share ballots instead
   * of cancelling each other's.
   */
  #yield(waiting: QueuedCommand): boolean {
    return waiting.submission.reroute?.(waiting.mayApply) === true && this.#remove(waiting);
  }

  /** Fails the commands that a retry cannot help, and waits before the others run again. */
  async #retryOrFail(batch: readonly QueuedCommand[], error: KvError): Promise<void> {
    const { code } = error;
    if (
      batch.length > 1 &&
      (code === 'KV_VALUE_TOO_LARGE' || code === 'KV_CORRUPT' || code === 'KV_DISK_FULL')
    ) {
      for (const waiting of batch) waiting.runsAlone = true;
      return;
    }
    const first = batch[0]!;
    if (code === 'KV_DISK_FULL' && !first.fullDisk && mayShrink(first.submission.command)) {
      first.fullDisk = error;
      first.runsAlone = true;
      return;
    }
    const isTransient = code === 'KV_NOT_READY' || code === 'KV_UNAVAILABLE';
    let failures = 0;
    for (const waiting of batch) {
      waiting.failures += 1;
      if (!isTransient || waiting.failures >= SERIAL_LIMITS.failures) this.#fail(waiting, error);
      else failures = Math.max(failures, waiting.failures);
    }
    if (failures > 0)
      await pause(
        this.#parts.context.clock,
        SERIAL_LIMITS.failureWaitMs * 2 ** (failures - 1),
        this.#parts.stopping,
      );
  }

  #complete(waiting: QueuedCommand, effect: Effect, round: Round): void {
    if (effect.kind === 'again') return;
    if (effect.kind === 'blocked') this.#park(waiting, effect.by, round);
    // A refusal for an old id or an unconfirmed clock does not show whether an earlier ballot applies
    // this command, so `#fail` adds the outcome.
    else if (
      effect.kind === 'refused' &&
      effect.error.isFinal !== true &&
      ['KV_SUPERSEDED', 'KV_NOT_READY'].includes(effect.error.code)
    )
      this.#fail(waiting, effect.error);
    // A rival may have finished this command's own proposal. Its receipt is then no repeat. The
    // receipt of a user's id names its call instead, because two calls can propose one version.
    else if (
      effect.kind === 'written' &&
      !hasUserId(waiting) &&
      waiting.proposed.some((own) => isSame(own, effect.version))
    )
      this.#end(waiting, { effect: { ...effect, isRepeat: false }, round });
    else this.#end(waiting, { effect, round });
  }

  #fail(waiting: QueuedCommand, error: KvError): void {
    if (!this.#waiting.has(waiting)) return;
    this.#end(
      waiting,
      waiting.submission.command.kind === 'write' ? withOutcome(error, waiting.mayApply) : error,
    );
    if (!waiting.mayApply || this.#isSettling || this.#parts.stopping.aborted) return;
    // End the uncertainty soon. If this fails too, the owners finish what they have open.
    this.#isSettling = true;
    const deadlineMs = this.#parts.context.clock.monotonicMs() + LIMITS.requestMs;
    this.add({
      command: { kind: 'settle' },
      deadlineMs,
      trace: undefined,
      done: () => {
        this.#isSettling = false;
      },
    });
  }

  #end(waiting: QueuedCommand, result: CompletedCommand | KvError): void {
    const isAway = 'effect' in result && result.effect.kind === 'unlent';
    if (this.#remove(waiting, isAway)) waiting.submission.done(result);
  }

  #remove(waiting: QueuedCommand, isAway = false): boolean {
    if (!this.#waiting.delete(waiting)) return false;
    this.#parts.context.timers.cancel(waiting.timer);
    if (!isAway) this.#line?.leave(waiting);
    this.#wake?.();
    return true;
  }
}
