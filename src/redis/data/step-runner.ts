import { KvError } from '../../core/errors.js';
import { formatSize } from '../../stdx/size.js';
import { allSteps } from '../../stdx/steps.js';
import type { ErrorReply, Reply } from '../reply.js';
import { DATA_LIMITS } from './data-limits.js';
import { failureReply } from './failure-reply.js';
import {
  distinct,
  jobOf,
  writes,
  type JobContent,
  type Step,
  type Target,
  type WatchedKey,
} from './job.js';
import type { Lane } from './lane.js';
import type { PartitionQueues, Scope } from './partition-queues.js';
import { groupsOf, isBulk, SplitRun, type Group } from './split.js';
import { Turn } from './turn.js';
import { atomicRefusal } from './watch.js';

/** A command, or the commands of a transaction. */
export interface Work {
  readonly steps: readonly Step[];
  /** Undefined unless it is a transaction. */
  readonly watched: readonly WatchedKey[] | undefined;
  /** Gets the reply of each step, the error of the whole, or the news that a watched key changed. */
  readonly done: (result: Reply[] | ErrorReply | 'changed') => void;
}

/** Turns the commands of one connection into jobs: one if they are atomic, else one for each group. */
export class StepRunner {
  readonly lane: Lane;
  readonly #queues: PartitionQueues;
  readonly #id: number;
  /** The jobs in flight, and their keys. */
  #jobs = 0;
  #keys = 0;
  /** The names of the queues, and what they were made from. */
  #scope = { prefix: '', keyless: '', identity: '', namespace: '', isShared: true };

  constructor(queues: PartitionQueues, id: number, lane: Lane) {
    this.lane = lane;
    this.#queues = queues;
    this.#id = id;
  }

  /** Whether all groups of so many keys can be queued now, which fixes their order. */
  hasRoomFor(keyCount: number): boolean {
    return keyCount <= 1 || this.#keys + keyCount <= DATA_LIMITS.splitKeys;
  }

  run(target: Target, work: Work): void {
    const { steps, watched } = work;
    const maySplit =
      watched === undefined ? steps[0]!.keys.length > 1 && isBulk(steps[0]!) : watched.length === 0;
    if (!maySplit) {
      this.#runWhole(target, work);
      return;
    }
    const start = (groups: readonly Group[]): void => {
      if (watched !== undefined && groups.length <= 1) this.#runWhole(target, work);
      else this.#split(target, work, groups);
    };
    // With so many keys it is a barrier, so no later command can overtake it.
    const isLong = steps.reduce((sum, { keys }) => sum + keys.length, 0) > DATA_LIMITS.splitKeys;
    if (isLong) void new Turn(this.#queues.options.clock).run(groupsOf(steps)).then(start);
    else start(allSteps(groupsOf(steps)));
  }

  #runWhole(target: Target, work: Work): void {
    const { steps, watched, done } = work;
    const keys = keysOfWork(work);
    const refusal = atomicRefusal(keys);
    if (refusal !== undefined) {
      done(refusal);
      return;
    }
    this.#submit(target, {
      steps,
      keys,
      watched,
      halve: undefined,
      done: (result) =>
        done(Array.isArray(result) || result === 'changed' ? result : failureReply(result.error)),
    });
  }

  #split(target: Target, work: Work, groups: readonly Group[]): void {
    const { steps, watched, done } = work;
    const { options, splitWrites, partialWrites } = this.#queues;
    const isTransaction = watched !== undefined;
    const isWrite = writes(steps);
    if (isWrite && groups.length > 1 && options.isStrict) {
      const message = `with --redis-strict, a command or transaction can write at most ${formatSize(DATA_LIMITS.transactionBytes)}; split it`;
      done(
        atomicRefusal(keysOfWork(work)) ?? failureReply(new KvError('KV_VALUE_TOO_LARGE', message)),
      );
      return;
    }
    if (isWrite && groups.length > 1) splitWrites.inc();
    const mayHalve = !(isWrite && options.isStrict);
    const submit = (job: JobContent): void => this.#submit(target, job);
    new SplitRun({ steps, groups, isTransaction, mayHalve, partialWrites, submit, done }).advance();
  }

  #submit(target: Target, content: JobContent): void {
    const { clock, timeoutMs } = this.#queues.options;
    const scope = this.#scopeOf(target);
    const deadlineMs = clock.monotonicMs() + timeoutMs;
    this.#queues.submit(
      scope,
      jobOf(target, this.#counted(content), { connection: this.lane, deadlineMs }),
    );
  }

  /** Counts a job as in flight until it ends, or until its halves replace it. */
  #counted({ steps, keys, watched, halve, done }: JobContent): JobContent {
    const count = (sign: number): void => {
      this.#jobs += sign;
      this.#keys += sign * keys.length;
    };
    count(1);
    return {
      steps,
      keys,
      watched,
      halve:
        halve &&
        (() => {
          count(-1);
          return halve().map((half) => this.#counted(half));
        }),
      done: (result) => {
        count(-1);
        done(result);
      },
    };
  }

  /**
   * Connections share queues so that they share batches. In `lww` mode different keys cannot share
   * one, so a connection has its own queues. It changes over only while none of its jobs waits.
   */
  #scopeOf({ access, namespace }: Target): Scope {
    const { identity } = access;
    const old = this.#scope;
    const isShared = this.#jobs > 0 ? old.isShared : access.modeOf(namespace) !== 'lww';
    if (identity !== old.identity || namespace !== old.namespace || isShared !== old.isShared) {
      const prefix = JSON.stringify([identity, namespace, isShared ? 0 : this.#id]);
      this.#scope = { prefix, keyless: `${this.#id}${prefix}`, identity, namespace, isShared };
    }
    return this.#scope;
  }
}

function keysOfWork({ steps, watched }: Work): readonly Uint8Array[] {
  if (watched === undefined) return distinct(steps[0]!.keys);
  const all = watched.map(({ key }) => key);
  for (const { keys } of steps) for (const key of keys) all.push(key);
  return distinct(all);
}
