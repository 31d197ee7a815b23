import { expect, it } from 'vitest';
import type { ScanResult } from '../../../src/core/scan/scan-messages.js';
import type { Clock } from '../../../src/env/clock.js';
import { KeyCounts } from '../../../src/redis/server/key-counts.js';
import { LogRecorder } from '../../../src/sim/recorders.js';

/** A database of equal pages, each of which takes `pageMs` to read. */
function database(shape: { pages: number; keysPerPage: number; pageMs: number }) {
  const state = { ms: 0, reads: 0 };
  const clock = { wallMs: () => state.ms, monotonicMs: () => state.ms } as Clock;
  const counts = new KeyCounts(clock, new LogRecorder().logger('redis'));
  const entries = Array.from(
    { length: shape.keysPerPage },
    (_, i) => ({ key: Uint8Array.of(i, i >> 8) }) as ScanResult['entries'][number],
  );
  async function* pages() {
    for (let page = 1; page <= shape.pages; page++) {
      state.ms += shape.pageMs;
      state.reads += 1;
      yield { entries, progress: page / shape.pages };
    }
  }
  const readsAfter = async (minutes: number): Promise<number> => {
    Object.assign(state, { ms: state.ms + minutes * 60_000, reads: 0 });
    await counts.refresh('db', pages());
    return state.reads;
  };
  return { counts, pages, readsAfter };
}

it('a slow count for INFO ends with an estimate and a long rest, but DBSIZE goes on', async () => {
  const { counts, pages, readsAfter } = database({ pages: 500, keysPerPage: 10, pageMs: 1000 });
  expect([await readsAfter(0), await readsAfter(2), await readsAfter(20)]).toEqual([10, 0, 10]);
  expect(counts.known('db')?.keys).toBeCloseTo(5000, -3);
  expect((await counts.count('db', pages())).keys).toBe(5000);
});

it('a huge database is counted once an hour', async () => {
  const { readsAfter } = database({ pages: 1e6, keysPerPage: 1000, pageMs: 1 });
  expect([await readsAfter(0), await readsAfter(59), await readsAfter(1)]).toEqual([11, 0, 11]);
});
