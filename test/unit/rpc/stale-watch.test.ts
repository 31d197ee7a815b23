import { Socket } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { SystemClock } from '../../../src/host/system-clock.js';
import { StaleWatch } from '../../../src/rpc/stale-watch.js';

it.each([false, true])(
  'a silent socket is spared only if it was replaced: %s',
  async (isReplaced) => {
    vi.useFakeTimers();
    const closing = new AbortController();
    onTestFinished(() => {
      closing.abort();
      vi.useRealTimers();
    });
    const old = new Socket();
    let current = old;
    const watched = {
      ...{ clock: new SystemClock(), signal: closing.signal, mayBeBalanced: true },
      ...{
        socket: () => current,
        isWaiting: () => true,
        aheadBytes: () => 0,
        probe: () => undefined,
      },
      dialTrial: () => ({ responds: Promise.resolve(true), close: () => undefined }),
    };
    new StaleWatch(watched, new Set()).start();
    if (isReplaced) current = new Socket();
    await vi.advanceTimersByTimeAsync(5_000);
    expect(old.destroyed).toBe(!isReplaced);
  },
);
