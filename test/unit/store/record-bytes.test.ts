import { beforeEach, expect, it } from 'vitest';
import { DATA_KEYS } from '../../../src/core/version/data-key.js';
import { SIZE_KEY } from '../../../src/store/system-keys.js';
import { StoreUnderTest } from '../../support/store/store-harness.js';

let under: StoreUnderTest;

beforeEach(async () => {
  under = await StoreUnderTest.open();
});

/** Returns the store's byte count, after checking it against a full scan. */
async function counted(): Promise<number> {
  let bytes = 0;
  for await (const { key, value } of under.store.scan(DATA_KEYS))
    bytes += key.length + value.length;
  expect(under.store.recordBytes()).toBe(bytes);
  return bytes;
}

it('each record counts once, with its key, however often it was written', async () => {
  expect(await counted()).toBe(0);
  await under.apply({ key: 'a', ms: 1, value: new Uint8Array(1000) });
  const one = await counted();
  expect(one).toBeGreaterThan(1000);
  await under.apply({ key: 'a', ms: 2, value: new Uint8Array(1000) });
  expect(await counted()).toBe(one);
  await Promise.all(
    [3, 4, 5].map((ms) => under.apply({ key: 'a', ms, value: new Uint8Array(ms) })),
  );
  await under.apply({ key: 'b', ms: 1, tombstone: true });
  expect(await counted()).toBeLessThan(200);
  await under.swap('any', undefined, 'a');
  await under.swap('any', undefined, 'b');
  expect(await counted()).toBe(0);
});

it.each(['lost', 'kept'] as const)('the count survives a crash (%s)', async (underWay) => {
  await under.apply({ key: 'a', ms: 1, value: new Uint8Array(1000) });
  const cutOff = under.apply({ key: 'b', ms: 1, value: new Uint8Array(500) });
  await under.crash(underWay);
  expect(await counted()).toBeGreaterThan(1000);
  await under.apply({ key: 'c', ms: 1, value: new Uint8Array(300) });
  expect(await counted()).toBeGreaterThan(1300);
  void cutOff;
});

it('the count is recomputed after batches that did not store it', async () => {
  await under.apply({ key: 'a', ms: 1, value: new Uint8Array(1000) });
  const size = await counted();
  await under.store.close();
  const storage = await under.openRecords();
  await storage.write([{ type: 'del', key: SIZE_KEY }], { sync: true });
  await storage.close();
  await under.reopen();
  expect(await counted()).toBe(size);
});
