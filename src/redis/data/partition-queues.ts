import type { Clock } from '../../env/clock.js';
import type { Counter, Metrics } from '../../env/metrics.js';
import type { Random } from '../../env/random.js';
import type { PauseWatch } from '../../measures/pause-watch.js';
import { ChurnMap } from '../../stdx/churn-map.js';
import { DATA_LIMITS } from './data-limits.js';
import { FlushMarks } from './flush-mark.js';
import { writes, type Job } from './job.js';
import { PartitionQueue, type QueueParts } from './partition-queue.js';
import type { PrepareScript } from './script-step.js';

export interface DataOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly metrics: Metrics;
  /** The time that a command has from its turn. */
  readonly timeoutMs: number;
  /** Keeps the order of a connection's commands only within each partition. */
  readonly isUnordered: boolean;
  /** Whether the listener will soon close its connections. */
  readonly isDraining?: (() => boolean) | undefined;
  readonly pauses?: Pick<PauseWatch, 'isStarved'> | undefined;
  /** Without it, scripts are refused. */
  readonly prepareScript?: PrepareScript | undefined;
}

/** Names a queue, and says what its jobs have in common. */
export interface QueueName {
  readonly name: string;
  /** The most keys of a job across partitions, or 0 in the queue of one partition. */
  readonly wideKeys: number;
}

/** Call `start` at once, and `end` when the last job ends, which may be before `start` returns. */
interface Run {
  readonly start: () => void;
  readonly end: () => void;
}

/** The queues of one listener. A queue exists only while it has jobs. */
export class PartitionQueues {
  readonly options: DataOptions;
  readonly #parts: QueueParts;
  readonly #queues = new ChurnMap<string, PartitionQueue>();
  /** For the queue of a job, the queue of the run that has such a job. */
  readonly #runOf = new ChurnMap<string, PartitionQueue>();
  /** The queues of runs that write. */
  #runs = 0;

  constructor(options: DataOptions) {
    const counter = (name: string, help: string): Counter =>
      options.metrics.counter({ name, help });
    this.options = options;
    const batches = counter(
      'kv_redis_batches_total',
      'Attempts to run waiting Redis commands together.',
    );
    const conflicts = counter(
      'kv_redis_batch_conflicts_total',
      'Batches of Redis commands that ran again because another client changed their keys.',
    );
    const { clock, timeoutMs } = options;
    this.#parts = {
      batches,
      conflicts,
      replicaWaitMs: timeoutMs,
      flushMarks: new FlushMarks(clock, timeoutMs / 4),
      spansPartitions: false,
      isWide: false,
      ...options,
    };
  }

  /** Jobs with the same name take effect in the order of these calls. */
  submit({ name, wideKeys }: QueueName, job: Job): void {
    const parts = this.#partsFor(wideKeys);
    job.deadlineMs = parts.clock.monotonicMs() + parts.timeoutMs;
    const busy = this.#queues.get(name);
    if (busy !== undefined) {
      busy.add(job);
      return;
    }
    const queue = new PartitionQueue([job], parts, () => this.#queues.delete(name));
    this.#queues.set(name, queue);
    queue.start();
  }

  /**
   * Finds one queue for consecutive jobs of a connection, unless there is no room. A run that writes
   * locks its keys, so it joins another that has one of them, and a listener has only a few such queues.
   * @param names the queues that the jobs would otherwise use
   */
  runOf(jobs: Job[], names: readonly string[]): Run | undefined {
    const parts = this.#partsFor(DATA_LIMITS.batchKeys);
    const locks = jobs.some(({ steps }) => writes(steps));
    const locked = locks ? names : [];
    const shared = locked.find((name) => this.#runOf.get(name) !== undefined);
    if (locks && shared === undefined && this.#runs >= DATA_LIMITS.runs) return undefined;
    const deadlineMs = parts.clock.monotonicMs() + parts.timeoutMs;
    for (const job of jobs) job.deadlineMs = deadlineMs;
    const busy = shared === undefined ? undefined : this.#runOf.get(shared);
    const queue = busy ?? new PartitionQueue(jobs, parts, () => (this.#runs -= Number(locks)));
    for (const name of locked) this.#runOf.set(name, queue);
    if (busy === undefined) this.#runs += Number(locks);
    return {
      start: () => {
        if (busy === undefined) queue.start();
        else for (const job of jobs) busy.add(job);
      },
      end: () => {
        for (const name of locked) if (this.#runOf.get(name) === queue) this.#runOf.delete(name);
      },
    };
  }

  #partsFor(wideKeys: number): QueueParts {
    if (wideKeys === 0) return this.#parts;
    const parts = { ...this.#parts, spansPartitions: true };
    if (wideKeys <= DATA_LIMITS.batchKeys) return { ...parts, isWide: true };
    return { ...parts, timeoutMs: parts.timeoutMs + DATA_LIMITS.keyMs * wideKeys };
  }
}
