import { STORE_LIMITS } from '../core/store-limits.js';
import { FifoQueue } from '../stdx/fifo-queue.js';
import type { CheckedRecord, Mutation, PendingMutation } from './mutation.js';
import { isUpkeep } from './upkeep-gate.js';

/** The current size of a batch. */
export interface BatchLoad {
  readonly sizeBytes: number;
  readonly liveBytes: number;
}

interface Lane {
  readonly items: FifoQueue<PendingMutation>;
  readonly boundBytes: number;
  sizeBytes: number;
}

/**
 * A byte-bounded queue of mutations waiting for a batch. Live mutations go first. Background
 * mutations get a share of each batch, or the whole batch when no live ones are waiting.
 */
export class MutationQueue {
  readonly #live = newLane(STORE_LIMITS.writerQueueBytes);
  readonly #background = newLane(STORE_LIMITS.writerBackgroundQueueBytes);
  /**
   * Bytes that the background lane may still use. A record larger than the share borrows from later
   * batches.
   */
  #creditBytes = 0;

  get sizeBytes(): number {
    return this.#live.sizeBytes + this.#background.sizeBytes;
  }

  get size(): number {
    return this.#live.items.size + this.#background.items.size;
  }

  /** Queues a mutation, or returns false if its lane is full. */
  push(pending: PendingMutation, priority: Mutation['priority']): boolean {
    const lane = priority === 'live' ? this.#live : this.#background;
    // An empty lane accepts any size. Otherwise a record larger than the limit could never be
    // written.
    if (lane.items.size > 0 && lane.sizeBytes + pending.sizeBytes > lane.boundBytes) return false;
    lane.items.push(pending);
    lane.sizeBytes += pending.sizeBytes;
    return true;
  }

  /** Credits the background lane with its share of a new batch. */
  beginBatch(): void {
    const share = STORE_LIMITS.writerBackgroundBatchBytes;
    this.#creditBytes = Math.min(share, this.#creditBytes + share);
  }

  /**
   * Returns the next mutation that fits a batch with this load, if any. An empty batch accepts any
   * size. A lane stops once it has put `laneBytes` into the batch, except for upkeep.
   */
  next(
    load: BatchLoad,
    laneBytes = Infinity,
  ): { pending: PendingMutation; priority: Mutation['priority'] } | undefined {
    const room = load.sizeBytes === 0 ? Infinity : STORE_LIMITS.writerBatchBytes - load.sizeBytes;
    const live =
      load.liveBytes >= laneBytes || this.#largeBackgroundIsDue(load)
        ? undefined
        : take(this.#live, room - this.#keptBytes());
    if (live !== undefined) return { pending: live, priority: 'live' };
    const head = this.#background.items.peek();
    if (head === undefined) return undefined;
    if (load.sizeBytes - load.liveBytes >= laneBytes && !isUpkeep(head)) return undefined;
    const alone = this.#live.items.size === 0 && load.liveBytes === 0;
    if (!alone && this.#creditBytes <= 0) return undefined;
    const background = take(this.#background, room);
    if (background === undefined) return undefined;
    if (!alone) this.#creditBytes -= background.sizeBytes;
    return { pending: background, priority: 'background' };
  }

  /** Bytes of the batch reserved for background mutations. */
  #keptBytes(): number {
    return Math.min(Math.max(0, this.#creditBytes), this.#background.sizeBytes);
  }

  /**
   * Whether an oversized background record should open the batch. It would never fit behind live
   * ones, so it goes first when the credit is full.
   */
  #largeBackgroundIsDue(load: BatchLoad): boolean {
    const share = STORE_LIMITS.writerBackgroundBatchBytes;
    const head = this.#background.items.peek();
    if (head === undefined || head.sizeBytes <= share) return false;
    return load.sizeBytes === 0 && this.#creditBytes === share;
  }

  /** Removes and returns all mutations after the store has failed. */
  drain(): PendingMutation[] {
    const all: PendingMutation[] = [];
    for (const lane of [this.#live, this.#background])
      for (let item = take(lane, Infinity); item !== undefined; item = take(lane, Infinity))
        all.push(item);
    return all;
  }
}

function newLane(boundBytes: number): Lane {
  return { items: new FifoQueue(), boundBytes, sizeBytes: 0 };
}

function take(lane: Lane, room: number): PendingMutation | undefined {
  const head = lane.items.peek();
  if (head === undefined || head.sizeBytes > room) return undefined;
  lane.items.shift();
  lane.sizeBytes -= head.sizeBytes;
  return head;
}

/** Bytes charged per queued record, in addition to its size. */
export const QUEUE_OVERHEAD = 64;

/** The bytes that a record counts for while it is queued. */
export function queuedBytesOf({ dataKey, record }: CheckedRecord): number {
  return dataKey.length + record.encodedBytes + QUEUE_OVERHEAD;
}
