import { expect, it, onTestFinished, vi } from 'vitest';
import { retryWhileLimited } from '../../../../src/cli/data/retry-while-limited.js';
import { KvError } from '../../../../src/core/errors.js';

it('one waiting row tests the limit, and wakes the others once it is lifted', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const { signal } = new AbortController();
  const counts = { refused: 0, written: 0 };
  let isLimited = true;
  const write = async (): Promise<void> => {
    counts[isLimited ? 'refused' : 'written'] += 1;
    if (isLimited) throw new KvError('KV_RATE_LIMITED', 'limited', { retryAfterMs: 3_600_000 });
  };
  const rows = Array.from({ length: 100 }, () => retryWhileLimited(signal, write));
  await vi.advanceTimersByTimeAsync(3_500);
  isLimited = false;
  await vi.advanceTimersByTimeAsync(1_000);
  expect(counts).toEqual({ refused: 103, written: 100 });
  await Promise.all(rows);
});
