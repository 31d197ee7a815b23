import { beforeEach, expect, it } from 'vitest';
import { Pacer } from '../../../../src/pacing/pacer.js';
import { SHARD_FOLDER } from '../../../../src/store/format.js';
import { buildIndexes } from '../../../../src/store/indexes/index-builder.js';
import { INDEXED_KEY } from '../../../../src/store/system-keys.js';
import { indexEntries, wantedEntries } from '../../../support/store/index-contents.js';
import { StoreUnderTest } from '../../../support/store/store-harness.js';

const KEYS = Array.from({ length: 200 }, (_, i) => `key ${i}`);

let under: StoreUnderTest;

beforeEach(async () => {
  under = await StoreUnderTest.open();
});

function build(signal = new AbortController().signal): Promise<void> {
  const { clock, store } = under;
  const pace = new Pacer({ clock }, { bytesPerSecond: 10_000 });
  return under.scheduler.settle(buildIndexes({ store, clock, pace }, signal), 60_000);
}

/** Makes the store look as if it predates the indexes. */
async function forgetIndexes(): Promise<void> {
  await under.checkpoint();
  for (const prefix of [0x74, 0x78]) {
    const range = { gte: Uint8Array.of(prefix), lt: Uint8Array.of(prefix + 1) };
    for (const key of under.disk.keys(SHARD_FOLDER, range))
      under.disk.damage(SHARD_FOLDER, key, () => undefined);
  }
  under.disk.damage(SHARD_FOLDER, INDEXED_KEY, () => undefined);
  await under.crash();
}

async function fill(): Promise<void> {
  await Promise.all(
    KEYS.map((key, i) =>
      under.apply({
        key,
        ms: 1 + i,
        tombstone: i % 3 === 0,
        expiresAtMs: i % 2 === 0 ? 1000 + i : undefined,
      }),
    ),
  );
}

it('a store that predates the indexes is indexed only once', async () => {
  await fill();
  const whole = indexEntries(under);
  await forgetIndexes();
  expect(indexEntries(under)).toEqual([]);
  await build();
  expect(indexEntries(under)).toEqual(whole);
  expect(wantedEntries(under)).toEqual(whole);
  const sequence = under.store.sequence();
  await build();
  expect(under.store.sequence()).toBe(sequence);
});

it('a store created with indexes is not scanned', async () => {
  const sequence = under.store.sequence();
  await build();
  expect(under.store.sequence()).toBe(sequence);
});

it('a build indexes concurrent writes, but not the records that they overwrite', async () => {
  await fill();
  await forgetIndexes();
  const building = build();
  const writes = KEYS.map((key, i) =>
    under.apply({ key, ms: 500 + i, tombstone: i % 2 === 0, expiresAtMs: 2000 }),
  );
  await under.scheduler.settle(Promise.all(writes), 60_000);
  await building;
  expect(indexEntries(under)).toEqual(wantedEntries(under));
});

it('an interrupted build restarts and completes', async () => {
  await fill();
  await forgetIndexes();
  const abort = new AbortController();
  const building = build(abort.signal);
  await under.scheduler.advance(100);
  abort.abort();
  await building;
  expect(indexEntries(under)).not.toEqual(wantedEntries(under));
  await under.crash();
  await build();
  expect(indexEntries(under)).toEqual(wantedEntries(under));
});

it('a build skips records that it cannot decode', async () => {
  await fill();
  await forgetIndexes();
  const keys = under.disk.keys(SHARD_FOLDER, {
    gte: Uint8Array.of(0x64),
    lt: Uint8Array.of(0x65),
  });
  under.disk.damage(SHARD_FOLDER, keys[0]!, (value) => value.fill(7, 3, 5));
  await build();
  expect(indexEntries(under)).toEqual(wantedEntries(under));
});
