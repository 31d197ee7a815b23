import type { Clock } from '../../env/clock.js';
import type { Counter, Metrics } from '../../env/metrics.js';
import type { Random } from '../../env/random.js';
import type { PauseWatch } from '../../measures/pause-watch.js';
import { LruCache } from '../../stdx/lru-cache.js';
import { DATA_LIMITS } from './data-limits.js';
import { FlushMarks } from './flush-mark.js';
import { JobQueue, type QueueParts } from './job-queue.js';
import { writes, type Job } from './job.js';
import { PartitionUses } from './partition-uses.js';
import type { PrepareScript } from './prepared-script.js';
import { ByQueueName, type QueueName } from './queue-name.js';

export interface DataOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly metrics: Metrics;
  /** The time that a command has from its start. */
  readonly timeoutMs: number;
  /** Keeps the order of a connection's commands only within each partition. */
  readonly isUnordered: boolean;
  /** Whether the listener will soon close its connections. */
  readonly isDraining?: (() => boolean) | undefined;
  readonly pauses?: Pick<PauseWatch, 'isStarved'> | undefined;
  /** Without it, scripts are refused. */
  readonly prepareScript?: PrepareScript | undefined;
}

/** The queues of one identity and namespace. A queue exists only while it has jobs. */
export interface QueueSet {
  /** A connection's jobs keep their order across partitions. */
  readonly isOrdered: boolean;
  readonly queues: ByQueueName<JobQueue>;
  /** The pipeline queues that write, under the name of each queue that their jobs would otherwise use. */
  readonly pipelines: ByQueueName<JobQueue>;
  readonly uses: PartitionUses;
}

/** Call `start` at once, and `end` when the last job ends, which may be before `start` returns. */
interface PipelineStart {
  readonly start: () => void;
  readonly end: () => void;
}

const SHARED_SETS = { maxEntries: 1_024 };

/** The queues of one listener. */
export class JobQueues {
  readonly options: DataOptions;
  readonly #parts: QueueParts;
  /** A connection keeps its set, so one that is dropped here only stops being shared with new connections. */
  readonly #sets = new LruCache<string, QueueSet>(SHARED_SETS);
  #writingPipelines = 0;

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
      kind: 'one-partition',
      ...options,
    };
  }

  /** In `lww` mode different keys cannot share a batch, so each connection gets a set of its own. */
  setFor(identity: string, namespace: string, isLww: boolean): QueueSet {
    const isOrdered = !isLww && !this.options.isUnordered;
    const queues = new ByQueueName<JobQueue>();
    const uses = new PartitionUses(queues);
    const fresh: QueueSet = { isOrdered, queues, pipelines: new ByQueueName(), uses };
    if (isLww) return fresh;
    const owner = JSON.stringify([identity, namespace]);
    const set = this.#sets.get(owner) ?? fresh;
    this.#sets.set(owner, set);
    return set;
  }

  /** The jobs of one queue take effect in the order of these calls. */
  submit({ queues }: QueueSet, name: QueueName, job: Job): void {
    const parts = this.#partsFor(name);
    job.deadlineMs = parts.clock.monotonicMs() + parts.timeoutMs;
    const busy = queues.get(name);
    if (busy !== undefined) {
      busy.add(job);
      return;
    }
    const queue = new JobQueue([job], parts, () => queues.delete(name));
    queues.set(name, queue);
    queue.start();
  }

  /**
   * Finds one queue for consecutive jobs of a connection, unless there is no room. Jobs that write lock
   * their keys, so they join a pipeline queue that has one of their queues' names, and a listener has only a few such queues.
   * @param names the queues that the jobs would otherwise use
   */
  pipelineFor(
    { pipelines }: QueueSet,
    names: readonly QueueName[],
    jobs: Job[],
  ): PipelineStart | undefined {
    const parts: QueueParts = { ...this.#parts, kind: 'cross-partition' };
    const locks = jobs.some(({ commands }) => writes(commands));
    const locked = locks ? names : [];
    const busy = locked
      .values()
      .map((name) => pipelines.get(name))
      .find((one) => one !== undefined);
    const added = Number(locks && busy === undefined);
    if (this.#writingPipelines + added > DATA_LIMITS.pipelineQueues) return undefined;
    this.#writingPipelines += added;
    const deadlineMs = parts.clock.monotonicMs() + parts.timeoutMs;
    for (const job of jobs) job.deadlineMs = deadlineMs;
    const queue = busy ?? new JobQueue(jobs, parts, () => (this.#writingPipelines -= added));
    for (const name of locked) pipelines.set(name, queue);
    return {
      start: () => {
        if (busy === undefined) queue.start();
        else for (const job of jobs) busy.add(job);
      },
      end: () => {
        for (const name of locked) if (pipelines.get(name) === queue) pipelines.delete(name);
      },
    };
  }

  #partsFor({ kind, id }: QueueName): QueueParts {
    const parts = this.#parts;
    if (kind === 'one-partition') return parts;
    const addedMs = kind === 'large' ? DATA_LIMITS.keyMs * id : 0;
    return { ...parts, kind, timeoutMs: parts.timeoutMs + addedMs };
  }
}
