import { beforeEach, expect, it } from 'vitest';
import { encodeDataKey } from '../../../src/core/version/data-key.js';
import { encodeRecord } from '../../../src/core/version/record-codec.js';
import type { BatchOperation } from '../../../src/env/storage.js';
import { Prng } from '../../../src/stdx/prng.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import {
  KEY_COUNTS,
  markerKey,
  sealU48,
  TOMBSTONE_COUNTS,
} from '../../../src/store/system-keys.js';
import {
  coordinates,
  copyOf,
  dataKeyOf,
  StoreUnderTest,
} from '../../support/store/store-harness.js';

let under: StoreUnderTest;

beforeEach(async () => {
  under = await StoreUnderTest.open();
});

/** Walks the index for at most `steps` steps, and returns how many it took. */
async function count(steps = Infinity, kind: 'counts' | 'tombstones' = 'counts'): Promise<number> {
  const stop = new AbortController();
  let taken = 0;
  const atRest: StoreUnderTest['store']['atRest'] = (run) => {
    if (++taken >= steps) stop.abort();
    under.store.atRest(run);
  };
  const env = { clock: under.clock, log: under.log.logger('counts') };
  await under.scheduler.settle(under.store[kind].count({ atRest }, env, stop.signal), 60_000);
  return taken;
}

async function fill(keys: number): Promise<void> {
  await Promise.all(Array.from({ length: keys }, (_, i) => under.apply({ key: `k${i}`, ms: 1 })));
}

function putInto(namespace: number): Promise<unknown> {
  const at = { ...coordinates('k'), namespace };
  const record = encodeRecord(encodeDataKey(at), copyOf({ ms: 1 }));
  return new Promise((done) => {
    under.store.apply({ ...at, record, repair: false, priority: 'live' }, done);
  });
}

async function storedKeys(range: typeof KEY_COUNTS): Promise<number> {
  const keys: Uint8Array[] = [];
  for await (const { key } of under.store.scan(range)) keys.push(key);
  return keys.length;
}

it('a restart reads no entries, whether clean or after a crash in a write', async () => {
  await count();
  const random = new Prng(3);
  for (let ms = 1; ms < 200; ms++) {
    const key = `k${random.int(20)}`;
    if (random.int(5) === 0) await under.swap('any', undefined, key);
    else await under.apply({ key, ms, tombstone: random.int(4) === 0 });
    if (ms % 20 !== 0) continue;
    if (ms % 60 === 0) await under.store.close();
    else void under.apply({ key: `last${ms}`, ms });
    await under.crash(ms % 40 === 0 ? 'kept' : 'lost');
    const expected = { keys: 0, bytes: 0 };
    for (const name of [...Array(200).keys()].flatMap((i) => [`k${i}`, `last${i}`])) {
      const read = await under.read(name);
      if (read.kind !== 'found' || read.record.tombstone) continue;
      expected.keys += 1;
      expected.bytes += name.length + read.record.value.length;
    }
    expect(under.store.counts.of(1)).toEqual(expected);
    expect(await count()).toBe(0);
  }
});

it('old data is counted once, and the walk resumes after a crash', async () => {
  await fill(2_500);
  await count(2);
  await under.apply({ key: 'k1', ms: 2, tombstone: true });
  await under.crash();
  expect(under.store.counts.of(1)).toBeUndefined();
  await under.apply({ key: 'k2', ms: 2, tombstone: true });
  expect(await count()).toBe(1);
  expect(under.store.counts.of(1)?.keys).toBe(2_498);
});

it('keys are counted again after a release that stores no counts has written', async () => {
  await count();
  await fill(3);
  await putInto(2);
  const marker = markerKey(under.store.sequence() + 1);
  const value = sealU48(marker, under.store.sequence() + 1);
  await under.store.close();
  const storage = await under.openRecords();
  const key = encodeDataKey({ ...coordinates('k'), namespace: 2 });
  const batch = [{ type: 'put', key: marker, value } as const, { type: 'del', key } as const];
  await storage.write(batch, { sync: true });
  await storage.close();
  await under.reopen();
  expect(under.store.counts.of(1)).toBeUndefined();
  await count();
  await under.apply({ key: 'new', ms: 1 });
  await under.crash();
  expect([1, 2].map((namespace) => under.store.counts.of(namespace)?.keys)).toEqual([4, 0]);
});

it('an emptied namespace leaves nothing behind', async () => {
  await count();
  await fill(1);
  await under.swap('any', undefined, 'k0');
  expect(await storedKeys(KEY_COUNTS)).toBe(1);
  await under.crash();
  expect(under.store.counts.of(1)).toEqual({ keys: 0, bytes: 0 });
});

it('healing a corrupt record changes no count, and the next start checks that', async () => {
  await count();
  await fill(2);
  const before = under.store.counts.of(1);
  under.disk.damage(SHARD_FOLDER, dataKeyOf('k1'), (record) => record.fill(0));
  await under.apply({ key: 'k1', ms: 1, repair: true });
  expect(under.store.counts.of(1)).toEqual(before);
  await under.crash();
  expect(await count()).toBe(1);
  expect(under.store.counts.of(1)).toEqual(before);
});

it('tombstones are counted by their cause, through overwrites, purges and crashes', async () => {
  await count(Infinity, 'tombstones');
  const random = new Prng(5);
  const names = Array.from({ length: 20 }, (_, i) => `k${i}`);
  for (let ms = 1; ms < 200; ms++) {
    const key = names[random.int(names.length)]!;
    const expiry = random.int(2) === 0 && { expiresAtMs: ms + 1 };
    if (random.int(5) === 0) await under.swap('any', undefined, key);
    else await under.apply({ key, ms, tombstone: random.int(3) > 0, ...expiry });
    if (ms % 20 !== 0) continue;
    await under.crash();
    const expected = { keys: 0, expired: 0, bytes: 0 };
    for (const name of names) {
      const read = await under.read(name);
      if (read.kind !== 'found' || !read.record.tombstone) continue;
      expected.keys += 1;
      expected.expired += Number(read.record.expiresAtMs !== undefined);
      expected.bytes += 3 * dataKeyOf(name).length + 2 * read.record.encodedBytes + 41;
    }
    expect(under.store.tombstones.total()).toEqual(expected);
    expect(await count(Infinity, 'tombstones')).toBe(0);
  }
});

it('only tombstones are counted again after a release that stores no count of them', async () => {
  await count();
  await count(Infinity, 'tombstones');
  await under.apply({ key: 'deleted', ms: 1, tombstone: true });
  const stale: BatchOperation[] = [];
  for await (const entry of under.store.scan(TOMBSTONE_COUNTS))
    stale.push({ type: 'put', ...entry });
  await under.apply({ key: 'expired', ms: 1, tombstone: true, expiresAtMs: 2 });
  await under.apply({ key: 'live', ms: 1 });
  await under.store.close();
  const storage = await under.openRecords();
  await storage.write(stale, { sync: true });
  await storage.close();
  await under.reopen();
  expect(under.store.counts.total()?.keys).toBe(1);
  expect(under.store.tombstones.total()).toBeUndefined();
  await count(Infinity, 'tombstones');
  expect(under.store.tombstones.of(1)).toMatchObject({ keys: 2, expired: 1 });
});
