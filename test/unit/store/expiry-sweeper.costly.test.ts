import { beforeEach, describe, expect, it } from 'vitest';
import { STORE_LIMITS } from '../../../src/core/store-limits.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { expiryKey } from '../../../src/store/indexes/index-keys.js';
import { lowestBudget } from '../../support/cluster/fixed-budget.js';
import { indexEntries, wantedEntries } from '../../support/store/index-contents.js';
import { dataKeyOf, type StoreUnderTest } from '../../support/store/store-harness.js';
import { MARGIN_MS, SweptStore, SWEPT_MS } from './sweeper-harness.js';

let store: SweptStore;
let under: StoreUnderTest;

beforeEach(async () => {
  store = await SweptStore.open();
  under = store.under;
});

const copy = async (key?: string): Promise<object> => {
  const read = await under.read(key);
  if (read.kind !== 'found') return read;
  const { tombstone, expiresAtMs, value, version } = read.record;
  return { tombstone, expiresAtMs, bytes: value.length, ms: version.ms };
};

describe('an expired value', () => {
  it('is dropped after the clock skew and retry margin, but its version and expiry stay', async () => {
    const expiresAtMs = store.nowMs() + 1_000;
    await under.apply({ ms: 5, expiresAtMs, value: 'hello' });
    await store.advance(1_000 + MARGIN_MS - 1_500);
    expect(await copy()).toEqual({ tombstone: false, expiresAtMs, bytes: 5, ms: 5 });
    await store.advance(4_000);
    expect(await copy()).toEqual({ tombstone: true, expiresAtMs, bytes: 0, ms: 5 });
    expect(store.swept()).toBe(1);
    expect(under.metrics.value('kv_store_swept_bytes_total')).toBe(5);
    expect(indexEntries(under)).toEqual(wantedEntries(under));
  });

  it.each([
    ["the peers' clocks", 0],
    ['the local clock', -3_600_000],
  ])('is kept for a while if only %s may have been corrected', async (_, offsetMs) => {
    store.clockOffsetMs = offsetMs;
    const ms = store.nowMs();
    await under.apply({ ms, expiresAtMs: ms - offsetMs - 3_000_000 });
    await store.advance(5_000);
    expect(store.swept()).toBe(0);
  });

  it('shares its sync with hundreds of others on an idle node', async () => {
    const expiresAtMs = store.nowMs();
    const keys = Array.from({ length: 512 }, (_, i) => `k${i}`);
    await Promise.all(keys.map((key) => under.apply({ key, ms: 5, expiresAtMs })));
    const before = under.store.sequence();
    await store.advance(MARGIN_MS + 3_000);
    expect(store.swept()).toBe(512);
    expect(under.store.sequence() - before).toBeLessThan(16);
  });

  it('is read only once by the sweep', async () => {
    await under.apply({ ms: 5, expiresAtMs: store.nowMs() });
    under.gate.steps.length = 0;
    await store.advance(MARGIN_MS + SWEPT_MS);
    expect(store.swept()).toBe(1);
    // One read for the index entry and one for the record.
    expect(under.gate.steps.filter((step) => step === 'read')).toHaveLength(2);
  });

  it('still shadows older versions, and is replaced by newer ones', async () => {
    await under.apply({ ms: 5, expiresAtMs: store.nowMs() });
    await store.advance(MARGIN_MS + SWEPT_MS);
    expect(await under.apply({ ms: 4 })).toMatchObject({ kind: 'superseded', version: { ms: 5 } });
    expect(await under.apply({ ms: 6, value: 'new' })).toEqual({ kind: 'written' });
    expect(await under.textOf()).toBe('new');
  });

  it('counts as written when its write is retried after the sweep', async () => {
    const expiresAtMs = store.nowMs();
    await under.apply({ ms: 5, expiresAtMs });
    await store.advance(MARGIN_MS + SWEPT_MS);
    expect(await under.apply({ ms: 5, expiresAtMs })).toEqual({ kind: 'written' });
    // Another coordinator computes a later expiry for the same write.
    expect(await under.apply({ ms: 5, expiresAtMs: expiresAtMs + 1 })).toEqual({ kind: 'written' });
    expect(await under.apply({ ms: 4, expiresAtMs })).toMatchObject({ kind: 'superseded' });
    expect(await copy()).toMatchObject({ tombstone: true });
  });

  it('is not swept if it was overwritten with a later expiry', async () => {
    await under.apply({ ms: 5, expiresAtMs: store.nowMs() + 1_000 });
    await under.apply({ ms: 6, expiresAtMs: store.nowMs() + 3_600_000, value: 'longer' });
    await store.advance(MARGIN_MS + SWEPT_MS);
    expect(await under.textOf()).toBe('longer');
    expect(store.swept()).toBe(0);
  });

  it('is swept even if it arrives behind the sweep position', async () => {
    const longAgoMs = store.nowMs() - 1_000_000;
    await under.apply({ key: 'a', ms: 5, expiresAtMs: store.nowMs() - MARGIN_MS });
    await store.advance(SWEPT_MS);
    await under.apply({ key: 'b', ms: 5, expiresAtMs: longAgoMs });
    await store.advance(SWEPT_MS);
    expect(store.swept()).toBe(2);
  });

  it('is swept after a crash during the sweep', async () => {
    const keys = Array.from({ length: 300 }, (_, i) => `k${i}`);
    await Promise.all(
      keys.map((key, i) => under.apply({ key, ms: 1 + i, expiresAtMs: store.nowMs() + i })),
    );
    await under.scheduler.until(() => store.swept() > 64, 60_000);
    expect(store.swept()).toBeLessThan(keys.length);
    await store.crash();
    await store.advance(MARGIN_MS + SWEPT_MS);
    for (const key of keys) expect(await copy(key)).toMatchObject({ tombstone: true });
    expect(indexEntries(under)).toEqual(wantedEntries(under));
    expect(under.metrics.value('kv_store_expiry_lag_seconds')).toBe(0);
  });
});

describe('nothing is swept', () => {
  it('before the clock has been compared with a peer', async () => {
    store.hasComparedClocks = false;
    await store.crash();
    await under.apply({ ms: 5, expiresAtMs: store.nowMs() - 3_600_000 });
    await store.advance(MARGIN_MS + SWEPT_MS);
    expect(store.swept()).toBe(0);
    store.hasComparedClocks = true;
    await store.advance(MARGIN_MS + SWEPT_MS);
    expect(store.swept()).toBe(1);
  });

  it('because of a future timestamp alone', async () => {
    await under.apply({ ms: 5, expiresAtMs: store.nowMs() + 3_000_000 });
    store.hlc.observe({ ms: store.nowMs() + 3_600_000, logical: 0 });
    await store.advance(SWEPT_MS);
    expect(store.swept()).toBe(0);
  });

  it('because the local clock is an hour ahead of its peers', async () => {
    store.clockOffsetMs = 3_600_000;
    await under.apply({ ms: 5, expiresAtMs: store.nowMs() - 3_000_000 });
    await store.advance(SWEPT_MS);
    expect(store.swept()).toBe(0);
  });
});

describe('stale expiry index entries', () => {
  it('are removed without touching the record that replaced a corrupt one', async () => {
    const [staleMs, laterMs] = [store.nowMs() - MARGIN_MS - 5_000, store.nowMs() + 3_600_000];
    await under.apply({ ms: 5, expiresAtMs: staleMs });
    under.disk.damage(SHARD_FOLDER, dataKeyOf(), (value) => value.fill(9, 3, 6));
    await under.apply({ ms: 6, expiresAtMs: laterMs, repair: true, value: 'later' });
    expect(indexEntries(under)).toHaveLength(2);
    await store.advance(SWEPT_MS);
    expect(indexEntries(under)).toEqual(wantedEntries(under));
    expect(await under.textOf()).toBe('later');
    expect(under.metrics.value('kv_store_stale_index_entries_total')).toBe(1);
  });

  it('are removed if they are malformed', async () => {
    const key = expiryKey({ expiresAtMs: 7, dataKey: Uint8Array.of(1, 2, 3) });
    under.disk.damage(SHARD_FOLDER, key, () => new Uint8Array());
    await store.advance(SWEPT_MS);
    expect(indexEntries(under)).toEqual([]);
  });

  it('stay while the record is unreadable, because healing may make them valid', async () => {
    await under.apply({ ms: 5, expiresAtMs: store.nowMs() - MARGIN_MS });
    under.disk.damage(SHARD_FOLDER, dataKeyOf(), (value) => value.fill(9, 3, 6));
    await store.advance(SWEPT_MS);
    expect(indexEntries(under)).toHaveLength(1);
  });
});

describe('the sweeper', () => {
  it('hardly rests on a node without clients', async () => {
    const keys = Array.from({ length: 640 }, (_, i) => `k${i}`);
    await Promise.all(keys.map((key) => under.apply({ key, ms: 1, expiresAtMs: store.nowMs() })));
    let workMs = 0;
    under.gate.shut('sync');
    await store.advance(MARGIN_MS + 3_000);
    const fromMs = under.clock.monotonicMs();
    while (store.swept() < keys.length && workMs < 10_000) {
      if (under.gate.waiting > 0) {
        await store.advance(10);
        workMs += 10;
        await under.gate.release();
      } else await store.advance(1);
    }
    await under.gate.open();
    expect(store.swept()).toBe(keys.length);
    expect(under.clock.monotonicMs() - fromMs).toBeLessThan(1.5 * workMs);
  });

  it('takes larger steps beside clients once it is far behind', async () => {
    store.background = lowestBudget(under.clock, () => true);
    await store.crash();
    let onScan = (): void => undefined;
    const scan = under.store.scan.bind(under.store);
    under.store.scan = (range) => (onScan(), scan(range));
    const largestStep = async (expiredMs: number): Promise<number> => {
      const keys = Array.from({ length: 300 }, (_, i) => `${expiredMs} ${i}`);
      const expiresAtMs = store.nowMs() - MARGIN_MS - expiredMs;
      await Promise.all(keys.map((key) => under.apply({ key, ms: 1, expiresAtMs })));
      const wanted = store.swept() + keys.length;
      let [before, largest] = [store.swept(), 0];
      // Two pages can pass in one millisecond, but each scan follows the page before it.
      onScan = () => {
        largest = Math.max(largest, store.swept() - before);
        before = store.swept();
      };
      while (store.swept() < wanted) await store.advance(1);
      onScan();
      return largest;
    };
    expect(await largestStep(1_000)).toBe(16);
    expect(await largestStep(STORE_LIMITS.sweepBehindMs + 60_000)).toBe(64);
    expect(await largestStep(STORE_LIMITS.sweepUrgentMs + 60_000)).toBe(256);
  });

  it('stops immediately and sweeps nothing more', async () => {
    await store.tasks.stop();
    await under.apply({ ms: 5, expiresAtMs: store.nowMs() - MARGIN_MS });
    await store.advance(SWEPT_MS);
    expect(store.swept()).toBe(0);
    await under.store.close();
  });

  it('logs a failed scan and retries later', async () => {
    await under.store.close();
    await store.advance(5_000);
    expect(under.metrics.value('kv_store_sweep_failures_total')).toBe(1);
    expect(under.log.lines.map(({ message }) => message)).toContain(
      'could not sweep expired values; will retry',
    );
    await under.reopen();
    await store.advance(STORE_LIMITS.sweepAfterFailureMs);
    expect(under.metrics.value('kv_store_sweep_failures_total')).toBe(2);
  });

  it('backs off when the store has failed or its queue is full', async () => {
    const large = new Uint8Array(9 * 1024 * 1024);
    await under.apply({ ms: 5, expiresAtMs: store.nowMs() });
    under.gate.shut('sync');
    const fillers = ['a', 'b', 'c'].map((key) =>
      under.apply({ key, ms: 1, value: large, priority: 'background' }),
    );
    await store.advance(MARGIN_MS + 5_000);
    expect(store.swept()).toBe(0);
    const readsBefore = under.gate.steps.length;
    await store.advance(5_000);
    expect(under.gate.steps.length - readsBefore).toBeLessThan(30);
    await under.gate.open();
    await Promise.all(fillers);
    await store.advance(5_000);
    expect(store.swept()).toBe(1);

    await under.apply({ key: 'later', ms: 5, expiresAtMs: store.nowMs() - MARGIN_MS - 2_000 });
    under.disk.failWrites(SHARD_FOLDER);
    const failures = (): number => under.metrics.value('kv_store_sweep_failures_total');
    await under.scheduler.until(() => failures() > 0, SWEPT_MS);
    await store.advance(SWEPT_MS / 2);
    expect(failures()).toBe(1);
  });

  it('skips a record in an unreadable block, and sweeps it once it is readable', async () => {
    await under.ruleOutRebuild();
    await under.apply({ ms: 5, expiresAtMs: store.nowMs() });
    under.disk.failReads(SHARD_FOLDER, dataKeyOf());
    await store.advance(MARGIN_MS + SWEPT_MS);
    expect(store.swept()).toBe(0);
    under.disk.healReads(SHARD_FOLDER);
    await store.advance(SWEPT_MS);
    expect(store.swept()).toBe(1);
  });
});
