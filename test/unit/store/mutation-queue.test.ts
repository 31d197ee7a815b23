import { describe, expect, it } from 'vitest';
import { STORE_LIMITS } from '../../../src/core/store-limits.js';
import { MutationQueue } from '../../../src/store/mutation-queue.js';
import type { PendingMutation } from '../../../src/store/mutation.js';

const KB = 1024;
const batchKb = STORE_LIMITS.writerBatchBytes / KB;
const shareKb = STORE_LIMITS.writerBackgroundBatchBytes / KB;

function pending(sizeBytes: number): PendingMutation {
  // The queue uses only the size.
  return { sizeBytes } as PendingMutation;
}

function fill(queue: MutationQueue, live: readonly number[], background: readonly number[]): void {
  expect(live.every((kb) => queue.push(pending(kb * KB), 'live'))).toBe(true);
  expect(background.every((kb) => queue.push(pending(kb * KB), 'background'))).toBe(true);
}

/** Takes one batch and returns its live and background sizes in KiB. */
function takeBatch(queue: MutationQueue): { live: number; background: number } {
  queue.beginBatch();
  const taken = { live: 0, background: 0 };
  const load = (): { sizeBytes: number; liveBytes: number } => ({
    sizeBytes: (taken.live + taken.background) * KB,
    liveBytes: taken.live * KB,
  });
  for (let next = queue.next(load()); next !== undefined; next = queue.next(load()))
    taken[next.priority] += next.pending.sizeBytes / KB;
  return taken;
}

const many = (count: number, kb: number): number[] => Array.from({ length: count }, () => kb);

describe('a batch', () => {
  it('can be filled by live mutations alone', () => {
    const queue = new MutationQueue();
    fill(queue, many(2 * batchKb, 1), []);
    expect(takeBatch(queue)).toEqual({ live: batchKb, background: 0 });
    expect(queue.sizeBytes).toBe(batchKb * KB);
  });

  it('can be filled by background mutations alone', () => {
    const queue = new MutationQueue();
    fill(queue, [], many(2 * batchKb, 1));
    expect(takeBatch(queue)).toEqual({ live: 0, background: batchKb });
  });

  it('limits background mutations to their share when both kinds are waiting', () => {
    const queue = new MutationQueue();
    fill(queue, many(3 * batchKb, 1), many(3 * batchKb, 1));
    const expected = { live: batchKb - shareKb, background: shareKb };
    expect([takeBatch(queue), takeBatch(queue)]).toEqual([expected, expected]);
  });

  it('gives the unused background share to live mutations', () => {
    const queue = new MutationQueue();
    fill(queue, many(2 * batchKb, 1), many(10, 1));
    expect(takeBatch(queue)).toEqual({ live: batchKb - 10, background: 10 });
    expect(takeBatch(queue)).toEqual({ live: batchKb, background: 0 });
  });

  it('holds an oversized record on its own', () => {
    const queue = new MutationQueue();
    fill(queue, [1, 5 * batchKb, 1], []);
    const sizes = [takeBatch(queue), takeBatch(queue), takeBatch(queue)].map(({ live }) => live);
    expect(sizes).toEqual([1, 5 * batchKb, 1]);
  });

  it('takes background records larger than their share often enough not to starve them', () => {
    const queue = new MutationQueue();
    fill(queue, many(20 * batchKb, 1), many(4, batchKb));
    const taken = many(16, 0).map(() => takeBatch(queue).background);
    const total = taken.reduce((sum, kb) => sum + kb, 0);
    expect(total).toBe(4 * batchKb);
    // Never two in a row: live mutations wait for at most one.
    expect(taken.some((kb, i) => kb > 0 && (taken[i + 1] ?? 0) > 0)).toBe(false);
  });
});

describe('the queue', () => {
  it('rejects mutations beyond the limit for their priority', () => {
    const queue = new MutationQueue();
    fill(queue, many(STORE_LIMITS.writerQueueBytes / KB / 1024, 1024), []);
    expect(queue.push(pending(1), 'live')).toBe(false);
    expect(queue.push(pending(1), 'background')).toBe(true);
    expect(queue.size).toBe(STORE_LIMITS.writerQueueBytes / KB / 1024 + 1);
  });

  it('lets one record of any size into an empty lane', () => {
    const queue = new MutationQueue();
    expect(queue.push(pending(2 * STORE_LIMITS.writerBackgroundQueueBytes), 'background')).toBe(
      true,
    );
    expect(queue.push(pending(1), 'background')).toBe(false);
  });

  it('is empty after a drain', () => {
    const queue = new MutationQueue();
    fill(queue, [1, 2], [3]);
    expect(queue.drain().map(({ sizeBytes }) => sizeBytes / KB)).toEqual([1, 2, 3]);
    expect([queue.size, queue.sizeBytes]).toEqual([0, 0]);
  });
});
