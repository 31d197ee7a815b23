import { partitionOf } from '../../core/ring/token.js';
import type { Clock } from '../../env/clock.js';
import type { Counter, Metrics } from '../../env/metrics.js';
import type { Random } from '../../env/random.js';
import type { PauseWatch } from '../../measures/pause-watch.js';
import { byteText } from '../../stdx/byte-text.js';
import { ChurnMap } from '../../stdx/churn-map.js';
import type { Job } from './job.js';
import { PartitionQueue, type QueueParts } from './partition-queue.js';
import type { PrepareScript } from './script-step.js';

export interface DataOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly metrics: Metrics;
  /** The time that a command has from its turn. */
  readonly timeoutMs: number;
  /** Refuses to split a write over several partitions. */
  readonly isStrict: boolean;
  /** Whether the listener will soon close its connections. */
  readonly isDraining?: (() => boolean) | undefined;
  readonly pauses?: Pick<PauseWatch, 'isStarved'> | undefined;
  /** Without it, scripts are refused. */
  readonly prepareScript?: PrepareScript | undefined;
}

/** Names the queues of a connection. */
export interface Scope {
  /** The partition follows it. */
  readonly prefix: string;
  /** The queue of scripts that have not used a key yet. */
  readonly keyless: string;
}

/** The queues of one listener. A queue exists only while it has jobs. */
export class PartitionQueues {
  readonly options: DataOptions;
  readonly splitWrites: Counter;
  readonly partialWrites: Counter;
  readonly #parts: QueueParts;
  readonly #queues = new ChurnMap<string, PartitionQueue>();

  constructor(options: DataOptions) {
    const counter = (name: string, help: string): Counter =>
      options.metrics.counter({ name, help });
    this.options = options;
    this.splitWrites = counter(
      'kv_redis_split_writes_total',
      'Redis commands and transactions that wrote in several groups, and so were not atomic.',
    );
    this.partialWrites = counter(
      'kv_redis_partial_writes_total',
      'Split Redis writes that failed after some of their keys were, or may have been, written.',
    );
    const batches = counter(
      'kv_redis_batches_total',
      'Attempts to run the waiting Redis commands of a partition together.',
    );
    const conflicts = counter(
      'kv_redis_batch_conflicts_total',
      'Batches of Redis commands that ran again because another client changed their keys.',
    );
    this.#parts = { batches, conflicts, ...options };
  }

  /** Jobs with the same scope and partition take effect in the order of these calls. */
  submit(scope: Scope, job: Job): void {
    const key = job.keys[0];
    const name = key === undefined ? scope.keyless : scope.prefix + byteText(partitionOf(key));
    const busy = this.#queues.get(name);
    if (busy !== undefined) {
      busy.add(job);
      return;
    }
    const queue = new PartitionQueue(job, this.#parts, {
      onIdle: () => this.#queues.delete(name),
      onPlaced: (placed) => this.submit(scope, placed),
    });
    this.#queues.set(name, queue);
    queue.start();
  }
}
