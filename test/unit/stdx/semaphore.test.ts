import { describe, expect, it } from 'vitest';
import { Semaphore, SemaphoreFull } from '../../../src/stdx/semaphore.js';

describe('a semaphore', () => {
  it('grants its permits immediately, then serves waiters in order', async () => {
    const semaphore = new Semaphore({ permits: 2, maxWaiting: 10 });
    const order: string[] = [];
    await semaphore.acquire();
    await semaphore.acquire();
    const waiters = ['a', 'b', 'c'].map(async (name) => {
      await semaphore.acquire();
      order.push(name);
    });
    expect(semaphore.waiting).toBe(3);
    expect(semaphore.tryAcquire()).toBe(false);
    for (let i = 0; i < 3; i++) semaphore.release();
    await Promise.all(waiters);
    expect(order).toEqual(['a', 'b', 'c']);
    expect(semaphore.free).toBe(0);
    semaphore.release();
    expect(semaphore.free).toBe(1);
    expect(semaphore.tryAcquire()).toBe(true);
  });

  it('rejects waiters beyond its limit', async () => {
    const semaphore = new Semaphore({ permits: 1, maxWaiting: 1 });
    await semaphore.acquire();
    const second = semaphore.acquire();
    await expect(semaphore.acquire()).rejects.toThrow(SemaphoreFull);
    semaphore.release();
    await second;
  });

  it('removes an aborted waiter and serves the next', async () => {
    const semaphore = new Semaphore({ permits: 1, maxWaiting: 10 });
    await semaphore.acquire();
    const deadline = new AbortController();
    const late = semaphore.acquire(deadline.signal);
    const next = semaphore.acquire();
    deadline.abort(new Error('deadline'));
    await expect(late).rejects.toThrow('deadline');
    expect(semaphore.waiting).toBe(1);
    semaphore.release();
    await next;
    expect(semaphore.free).toBe(0);
  });

  it('does not lose a permit if the abort comes just after the grant', async () => {
    const semaphore = new Semaphore({ permits: 1, maxWaiting: 10 });
    await semaphore.acquire();
    const deadline = new AbortController();
    const waiter = semaphore.acquire(deadline.signal);
    semaphore.release();
    deadline.abort(new Error('deadline'));
    await expect(waiter).resolves.toBeUndefined();
    semaphore.release();
    expect(semaphore.free).toBe(1);
  });

  it('rejects immediately if the signal has already aborted', async () => {
    const semaphore = new Semaphore({ permits: 1, maxWaiting: 10 });
    await expect(semaphore.acquire(AbortSignal.abort(new Error('gone')))).rejects.toThrow('gone');
    expect(semaphore.free).toBe(1);
  });
});
