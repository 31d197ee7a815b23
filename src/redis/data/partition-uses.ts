import { partitionOf } from '../../core/ring/token.js';
import { byteText } from '../../stdx/byte-text.js';
import { ChurnMap } from '../../stdx/churn-map.js';
import type { ByQueueName, QueueName } from './queue-name.js';

/**
 * Counts the open jobs that write across partitions, for each partition that they use. Such a job joins the
 * queue of its busiest one, so that payments from many accounts to one merchant share batches.
 */
export class PartitionUses {
  readonly #counts = new ChurnMap<string, number>();
  readonly #queues: ByQueueName<unknown>;

  constructor(queues: ByQueueName<unknown>) {
    this.#queues = queues;
  }

  /** Counts a job until it calls `leave`, and chooses its queue. */
  enter(keys: readonly Uint8Array[]): { readonly name: QueueName; readonly leave: () => void } {
    const ids = [...new Set(keys.map((key) => byteText(partitionOf(key))))];
    const id = ids.reduce((best, one) => (this.#rankOf(one) > this.#rankOf(best) ? one : best));
    this.#add(ids, 1);
    return { name: { kind: 'cross-partition', id }, leave: () => this.#add(ids, -1) };
  }

  /** Of two that are equally busy, one with a queue wins. Between two batches, that queue may have no jobs. */
  #rankOf(id: string): number {
    const hasQueue = this.#queues.get({ kind: 'cross-partition', id }) !== undefined;
    return 2 * (this.#counts.get(id) ?? 0) + Number(hasQueue);
  }

  #add(ids: readonly string[], step: 1 | -1): void {
    for (const id of ids) {
      const count = (this.#counts.get(id) ?? 0) + step;
      if (count === 0) this.#counts.delete(id);
      else this.#counts.set(id, count);
    }
  }
}
