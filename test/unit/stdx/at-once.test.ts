import { describe, expect, it } from 'vitest';
import { eachAtOnce } from '../../../src/stdx/at-once.js';

describe('eachAtOnce', () => {
  it('starts all items in order, within the concurrency limit', async () => {
    const begun: number[] = [];
    let underWay = 0;
    let max = 0;
    await eachAtOnce([1, 2, 3, 4, 5, 6, 7], 3, async (item) => {
      begun.push(item);
      underWay += 1;
      max = Math.max(max, underWay);
      await Promise.resolve();
      underWay -= 1;
    });
    expect(begun).toEqual([1, 2, 3, 4, 5, 6, 7]);
    expect(max).toBe(3);
  });

  it('starts nothing after a failure and rejects once running items finish', async () => {
    const slow = Promise.withResolvers<void>();
    const begun: string[] = [];
    let isOver = false;
    const all = eachAtOnce(['slow', 'failing', 'late'], 2, async (item) => {
      begun.push(item);
      if (item === 'failing') throw new Error('no');
      await slow.promise;
    }).finally(() => {
      isOver = true;
    });
    const ended = expect(all).rejects.toThrow('no');
    for (let i = 0; i < 10; i++) await Promise.resolve();
    expect(isOver).toBe(false);
    slow.resolve();
    await ended;
    expect(begun).toEqual(['slow', 'failing']);
  });

  it('resolves immediately for no items', async () => {
    await eachAtOnce([], 4, () => Promise.reject(new Error('nothing to do')));
  });
});
