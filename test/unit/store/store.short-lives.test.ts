import { beforeEach, expect, it } from 'vitest';
import { SLOT_SIZE } from '../../../src/core/ring/token.js';
import { DEFAULT_SETTINGS } from '../../../src/core/settings.js';
import { TaskGroup } from '../../../src/env/task-group.js';
import { Sweeper } from '../../../src/store/expiry-sweeper.js';
import { SMALL_LOG } from '../../support/store/log-harness.js';
import { RemovalUnderTest } from '../../support/store/removal-harness.js';

const HOUR_MS = 3_600_000;
const KEYS = 100;

let under: RemovalUnderTest;

beforeEach(async () => {
  under = await RemovalUnderTest.open();
  // Without a cache of places, and with no collection but the one that a test asks for.
  const garbage = { from: 1, to: 1, minBytes: Infinity };
  under.limits = { ...SMALL_LOG, garbage, placeCacheBytes: 1024 };
  await under.settle(under.store.close());
  await under.settle(under.reopen());
});

async function reclaim(): Promise<void> {
  under.lookups = [];
  await under.settle(under.store.engine.logUpkeep().reclaim(new AbortController().signal));
}

async function valueBytesAt(slot: number): Promise<number | string> {
  const query = { namespace: 1, token: slot * SLOT_SIZE, key: Uint8Array.of(0x6b) };
  return await under.settle(
    new Promise((resolve) => {
      under.store.read(query, (read) =>
        resolve(read.kind === 'found' ? read.record.value.length : read.kind),
      );
    }),
  );
}

it.each([
  { bytes: 300, expiresAtMs: 5 + HOUR_MS, isCopied: false },
  { bytes: 300, expiresAtMs: 6 + HOUR_MS, isCopied: true },
  { bytes: 99, expiresAtMs: 1000, isCopied: true },
])('the index copies only a value that is tiny or lives long: %o', async (row) => {
  const { bytes, expiresAtMs, isCopied } = row;
  await under.settle(under.put({ token: 0, ms: 5, expiresAtMs, value: new Uint8Array(bytes) }));
  const [entry = ''] = under.entries(1);
  expect(entry.length / 2 > bytes).toBe(isCopied);
  await under.rebuild();
  expect(under.entries(1)).toEqual([entry]);
  expect(await valueBytesAt(0)).toBe(bytes);
});

it('the collector looks up no value that the sweep has passed', async () => {
  const { clock, store, metrics } = under;
  await under.fill([1], KEYS, { expiresAtMs: 1000, value: new Uint8Array(300) });
  await under.settle(under.put({ namespace: 2, token: 0, expiresAtMs: clock.wallMs() }));
  const tasks = new TaskGroup(clock);
  new Sweeper({
    tasks,
    store,
    env: { clock, metrics, log: under.log.logger('sweeper') },
    recordLog: store.engine.logUpkeep(),
    hlc: { ownMs: () => clock.wallMs(), leadMs: () => 0 },
    isCompared: () => true,
    settings: () => DEFAULT_SETTINGS,
  }).start();
  await under.scheduler.until(() => metrics.value('kv_store_swept_total') > KEYS, HOUR_MS);
  await under.scheduler.advance(1000);
  tasks.abort();
  await reclaim();
  expect(under.figures.freedBytes).toBeGreaterThan(KEYS * 300);
  // Only the tombstones are left to look up.
  expect(under.lookups.filter((namespace) => namespace === 1).length).toBeLessThanOrEqual(KEYS);
});

it('the collector keeps an expired value that arrived after the sweep had passed', async () => {
  under.store.engine.logUpkeep().noteSwept('values', 2000);
  const shape = { expiresAtMs: 1000, value: new Uint8Array(300) };
  await under.fill([1], KEYS, shape);
  await under.fill([1], KEYS - 10, { ms: 6, tombstone: true });
  await reclaim();
  expect(under.figures.movedBytes).toBeGreaterThanOrEqual(10 * 300);
  expect(await valueBytesAt(KEYS - 1)).toBe(300);
});
