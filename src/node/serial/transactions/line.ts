import { expected, KvError } from '../../../core/errors.js';
import {
  ageOf,
  compareAttempts,
  decodeLockTable,
  isSameIntent,
  type Intent,
} from '../../../core/serial/lock-table.js';
import { isSame } from '../../../core/serial/paxos-rules.js';
import type { PartitionId } from '../../../core/serial/state-format.js';
import type { StepOf, StepResult } from '../../../core/serial/steps.js';
import { compareVersions, type Version } from '../../../core/version/version.js';
import type { PauseWatch } from '../../../measures/pause-watch.js';
import { formatDuration } from '../../../stdx/duration.js';
import { medianOf } from '../../../stdx/median.js';
import { RingBuffer } from '../../../stdx/ring-buffer.js';
import type { OperationContext } from '../../routing/operation-context.js';
import { operationOf, type QueuedCommand } from '../paxos/batch.js';
import { stepOf, transactionIn } from '../paxos/commands.js';
import { SERIAL_LIMITS } from '../serial-limits.js';
import { isIdLock, LockSet, locksOfCommand, locksOfIntent, type Lock } from './locks.js';
import type { Resolver } from './resolver.js';

interface LineParts {
  readonly context: Pick<OperationContext, 'clock' | 'hlc'>;
  readonly pauses: Pick<PauseWatch, 'longestSince'>;
  readonly resolver: Resolver;
  /** Called when a command may be able to run. */
  readonly wake: () => void;
  readonly end: (waiting: QueuedCommand, result: StepResult | KvError) => void;
}

/** A command's place in the line. It keeps that until it has its result. */
interface Place {
  readonly waiting: QueuedCommand;
  readonly age: Version;
  readonly locks: readonly Lock[];
  /** Set if the command takes its locks. Any other only needs them to be free. */
  readonly intend: StepOf<'intend'> | undefined;
  /** The intent that a ballot has found in its way. */
  blocker: Intent | undefined;
  /** The blocker of the places that it must not overtake. */
  behind: Intent | undefined;
  /** The number of holders that must come and go before it. */
  depth: number;
  isAsleep: boolean;
  /** It has left the proposer to get its loans. */
  isAway: boolean;
  hasSlept: boolean;
}

/**
 * The commands of one partition that wait for locks, oldest first. A command sleeps while an intent blocks it.
 * One that takes locks also sleeps while an older place conflicts with it. See TRANSACTIONS.md.
 */
export class Line {
  readonly #parts: LineParts;
  readonly #partition: PartitionId;
  readonly #places = new Map<QueuedCommand, Place>();
  #order: Place[] = [];
  /** The intents that the resolver is asking about. */
  readonly #watched = new Set<Intent>();
  /** The times between the last grants of locks to commands that had slept. */
  readonly #gapsMs = new RingBuffer<number>(SERIAL_LIMITS.pace.samples);
  #grantMs = 0;
  #isStale = false;

  constructor(parts: LineParts, partition: PartitionId) {
    this.#parts = parts;
    this.#partition = partition;
  }

  /** Whether `advance` may wake a command. */
  get isStale(): boolean {
    return this.#isStale;
  }

  get hasSleepers(): boolean {
    return this.#places.values().some(({ isAsleep }) => isAsleep);
  }

  isAsleep(waiting: QueuedCommand): boolean {
    return this.#places.get(waiting)?.isAsleep === true;
  }

  /**
   * Returns the intent that keeps the places ahead of an awake command waiting.
   * @param blocked the commands that its batch has found blocked so far
   */
  behindOf(
    waiting: QueuedCommand,
    blocked: ReadonlyMap<QueuedCommand, Intent> | undefined,
  ): Intent | undefined {
    const place = this.#places.get(waiting);
    if (place === undefined || blocked === undefined || !mustQueue(place)) return place?.behind;
    const ahead = new LockSet<Intent>();
    for (const [other, by] of blocked) ahead.add(by, this.#places.get(other)?.locks ?? []);
    return place.behind ?? ahead.conflictOf(place.locks, (by) => !this.#isStuck(by))?.holder;
  }

  /**
   * Puts the commands that take locks at the end of a batch, oldest first. The others may have just freed a key.
   * A `forget` waits for a ballot that writes anyway, as that of a sleeper will.
   */
  batchOf(awake: readonly QueuedCommand[]): readonly QueuedCommand[] {
    const urgent = awake.filter((one) => !isForget(one));
    const mayWait = awake.length - urgent.length < SERIAL_LIMITS.waitingForgets && this.hasSleepers;
    if (mayWait && urgent.every((one) => operationOf(one) === 'read')) return urgent;
    return awake.toSorted((a, b) => {
      const first = intendOf(a);
      const second = intendOf(b);
      if (first !== undefined && second !== undefined) return compareAttempts(first, second);
      return Number(first !== undefined) - Number(second !== undefined);
    });
  }

  /** Returns the key for which each sleeping command waits. */
  awaitedKeys(): readonly Uint8Array[] {
    const locks = new LockSet<Intent>();
    for (const intent of this.#watched) locks.add(intent, locksOfIntent(intent));
    return [...this.#places.values()]
      .filter(({ isAsleep }) => isAsleep)
      .flatMap((place) => {
        const wanted = place.locks.filter(({ key }) => key.length > 0);
        const lock = wanted.find((one) => locks.conflictOf([one], () => true)) ?? wanted[0];
        return lock === undefined || isIdLock(lock) ? [] : [lock.key];
      });
  }

  /** Lets a command sleep until an intent is gone, and has that intent ended when it is due. */
  block(waiting: QueuedCommand, intent: Intent): void {
    // The resolver's pauses have grown if only younger commands have waited so far.
    const isUrgent = wounds(waiting, intent) && this.#waitersOf(intent) !== 'older';
    // The holder may need this call's loans. But of two deciders that borrow each other, one must not give way.
    if (intent.decider === undefined || !wounds(waiting, intent))
      waiting.submission = waiting.submission.giveBack?.() ?? waiting.submission;
    const place = this.#placeOf(waiting);
    place.blocker = intent;
    place.isAsleep = true;
    this.#isStale = true;
    if (!isUrgent && this.#watched.values().some((one) => isSameIntent(intent, one))) return;
    this.#watched.add(intent);
    void this.#parts.resolver
      .outlast(this.#partition, intent, () => this.#waitersOf(intent))
      .catch(expected)
      .then((end) => {
        this.#watched.delete(intent);
        this.#free((one) => isSameIntent(one, intent), end instanceof KvError ? end : undefined);
      });
  }

  /** Keeps the place of a `decide` that has waited, and now needs its loans. Returns the function that ends that. */
  keepPlace(waiting: QueuedCommand): (() => void) | undefined {
    const place = this.#places.get(waiting);
    if (place === undefined) return undefined;
    place.isAway = true;
    this.#isStale = true;
    return () => {
      this.leave(waiting);
      this.#parts.wake();
    };
  }

  /** Whether a command would overtake a call that has just gone for its loans. */
  isBehindAway(waiting: QueuedCommand): boolean {
    const place = this.#places.get(waiting);
    if (place === undefined || !mustQueue(place) || place.intend?.part.isOptimistic) return false;
    const ahead = new LockSet<Place>();
    for (const one of this.#places.values()) if (one.isAway) ahead.add(one, one.locks);
    return (
      ahead.conflictOf(place.locks, ({ age }) => compareVersions(age, place.age) < 0) !== undefined
    );
  }

  leave(waiting: QueuedCommand): void {
    const place = this.#places.get(waiting);
    if (place === undefined) return;
    this.#places.delete(waiting);
    this.#isStale = true;
    if (place.intend === undefined || place.isAsleep || !place.hasSlept) return;
    const nowMs = this.#parts.context.clock.monotonicMs();
    this.#gapsMs.push(nowMs - Math.max(this.#grantMs, waiting.sinceMs));
    this.#grantMs = nowMs;
  }

  /** Frees the commands whose blockers are not in this lock table. If it is stale, a ballot blocks them again. */
  noteLockTable(lockTable: Uint8Array | undefined): void {
    const { intents } = decodeLockTable(lockTable);
    this.#free((blocker) => !intents.some((one) => isSameIntent(one, blocker)));
  }

  /** Wakes those who can go on once a new command has ended a turn or an intent, so that they share its ballot. */
  noteArrival({ submission: { command } }: QueuedCommand): void {
    const step = stepOf(command);
    if (step?.kind === 'resolve')
      this.#free(({ attempt }, place) => isSame(attempt, step.attempt) && isTurn(place));
    const turn = step?.kind === 'intend' ? undefined : transactionIn(command)?.turn;
    if (turn !== undefined)
      this.#free(({ decider, age }) => decider === undefined && isSame(age, turn));
  }

  /** Wakes a turn that has just been blocked, if the `resolve` of that intent has arrived during its ballot. */
  noteResolves(blocked: QueuedCommand, queue: Iterable<QueuedCommand>): void {
    if (!isTurn(this.#placeOf(blocked))) return;
    for (const one of queue)
      if (stepOf(one.submission.command)?.kind === 'resolve') this.noteArrival(one);
  }

  /** Gives places to the new commands that take locks, and works out who sleeps. */
  advance(queue: Iterable<QueuedCommand>): void {
    if (this.#places.size > 0)
      for (const waiting of queue) if (intendOf(waiting) !== undefined) this.#placeOf(waiting);
    if (!this.#isStale) return;
    this.#dropOldTurns();
    this.#isStale = false;
    this.#order = this.#order
      .filter(({ waiting }) => this.#places.has(waiting))
      .sort((a, b) => compareVersions(a.age, b.age));
    const paceMs = this.#paceMs();
    const nowMs = this.#parts.context.clock.monotonicMs();
    const stuck = new Map<Intent, boolean>();
    const ahead = new LockSet<Place>();
    for (const place of this.#order) {
      this.standBehind(place, ahead);
      const { waiting, blocker, depth } = place;
      const holder = blocker ?? place.behind;
      const borrower = holder?.loanIds && holder.decider;
      if (
        place.isAsleep &&
        place.intend?.mayDecline === true &&
        (depth >= SERIAL_LIMITS.busyDepth || borrower)
      )
        this.#parts.end(waiting, { kind: 'declined', borrower });
      // The present holder counts too. A lock that comes too late is held for nobody until it lapses.
      else if (
        place.isAsleep &&
        (depth + 1) * paceMs > Math.max(0, waiting.submission.deadlineMs - nowMs)
      )
        this.#parts.end(waiting, surplus(depth + 1, paceMs));
      // Nobody waits behind a command that cannot go on.
      else if (blocker === undefined || !stuck.getOrInsertComputed(blocker, this.#isStuck))
        ahead.add(place, place.locks);
    }
  }

  /**
   * An awake command that takes no lock runs first in the next batch, so it holds nobody back.
   * An optimistic one stays awake, because it may be stale, and need no lock.
   */
  standBehind(place: Place, ahead: LockSet<Place>): void {
    const { intend, locks } = place;
    const before = !mustQueue(place)
      ? undefined
      : ahead.conflictOf(locks, (one) => one.isAsleep || one.isAway || one.intend !== undefined)
          ?.holder;
    place.behind = before?.blocker ?? before?.behind;
    place.depth = before === undefined ? 0 : before.depth + Number(before.intend !== undefined);
    place.isAsleep =
      place.blocker !== undefined || (before !== undefined && intend?.part.isOptimistic !== true);
    place.hasSlept ||= place.isAsleep && intend?.part.isOptimistic !== true;
  }

  /** While this node was paused, a turn may have been served elsewhere. It would now reserve its keys for nobody. */
  #dropOldTurns(): void {
    const { pauses, end } = this.#parts;
    for (const place of this.#places.values())
      if (isTurn(place) && pauses.longestSince(place.waiting.readMs) > 0)
        end(
          place.waiting,
          new KvError('KV_NOT_READY', 'the node was paused while the call waited; retry'),
        );
  }

  readonly #isStuck = (one: Intent): boolean => this.#parts.resolver.isStuck(this.#partition, one);

  /** Returns 0 while it is unknown. A slow line must know it before its first waiters time out. */
  #paceMs(): number {
    const { samples, slow } = SERIAL_LIMITS.pace;
    const gapsMs = this.#gapsMs.toArray();
    const isSlow = gapsMs.length >= slow.samples && gapsMs.reduce((a, b) => a + b) >= slow.totalMs;
    return isSlow || gapsMs.length === samples ? medianOf(gapsMs) : 0;
  }

  #placeOf(waiting: QueuedCommand): Place {
    return this.#places.getOrInsertComputed(waiting, () => {
      const { command } = waiting.submission;
      const step = stepOf(command);
      const now = { ...this.#parts.context.hlc.read(), writerHi: 0, writerLo: 0 };
      const place: Place = {
        waiting,
        age: step !== undefined && 'age' in step ? (this.#twinOf(step)?.age ?? ageOf(step)) : now,
        locks: locksOfCommand(command, now),
        intend: intendOf(waiting),
        blocker: undefined,
        behind: undefined,
        depth: 0,
        isAsleep: false,
        isAway: false,
        hasSlept: false,
      };
      this.#order.push(place);
      this.#isStale = true;
      return place;
    });
  }

  /** A hedged copy of a turn stands beside the first. At the back, it would reserve the keys for nobody. */
  #twinOf(step: StepOf<'intend' | 'decide'>): Place | undefined {
    if (step.kind !== 'intend' || step.decider !== undefined) return undefined;
    return this.#places.values().find(({ intend }) => isSame(intend?.age, step.age));
  }

  #waitersOf(intent: Intent): 'none' | 'younger' | 'older' {
    let found: 'none' | 'younger' = 'none';
    for (const { waiting, blocker, behind } of this.#places.values()) {
      if (!isSameIntent(intent, blocker ?? behind)) continue;
      if (wounds(waiting, intent)) return 'older';
      found = 'younger';
    }
    return found;
  }

  #free(isGone: (blocker: Intent, place: Place) => boolean, error?: KvError): void {
    for (const place of this.#places.values()) {
      if (place.blocker === undefined || !isGone(place.blocker, place)) continue;
      place.blocker = undefined;
      this.#isStale = true;
      if (error !== undefined) this.#parts.end(place.waiting, error);
    }
    if (this.#isStale) this.#parts.wake();
  }
}

export function isForget({ submission }: QueuedCommand): boolean {
  return stepOf(submission.command)?.kind === 'forget';
}

/** A command that holds locks elsewhere aborts a younger holder. So does a turn that reads its keys again. */
function wounds({ submission: { command } }: QueuedCommand, intent: Intent): boolean {
  if (command.kind === 'snapshot') return command.turn !== undefined;
  const step = stepOf(command);
  const mayWound = step?.kind === 'decide' || (step?.kind === 'intend' && step.mayWound);
  return mayWound && compareAttempts(step, intent) < 0;
}

function isTurn({ intend }: Place): boolean {
  return intend !== undefined && intend.decider === undefined;
}

/** A call with a turn has stood in line already. */
function mustQueue({ intend }: Place): boolean {
  return intend !== undefined && (intend.decider === undefined || intend.part.turn === undefined);
}

function intendOf({ submission }: QueuedCommand): StepOf<'intend'> | undefined {
  const step = stepOf(submission.command);
  return step?.kind === 'intend' ? step : undefined;
}

function surplus(place: number, paceMs: number): KvError {
  return new KvError(
    'KV_CONTENDED',
    `contended: place ${place} in the line for its key means a wait of about ${formatDuration(place * paceMs)}; nothing was written`,
    { reason: 'surplus', hints: ['kv hot'] },
  );
}
