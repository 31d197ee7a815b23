import { describe, expect, it } from 'vitest';
import { ballotAt } from '../../../src/core/serial/paxos-rules.js';
import { makeRecord } from '../../../src/core/version/record-codec.js';
import { MetricsRecorder } from '../../../src/sim/recorders.js';
import { cacheHash } from '../../../src/stdx/byte-cache.js';
import { PlaceCache } from '../../../src/store/log/place-cache.js';
import { decodeHead } from '../../../src/store/read-many.js';
import { RecordCache } from '../../../src/store/record-cache.js';
import { defined } from '../../support/defined.js';
import {
  coordinates,
  copyOf,
  dataKeyOf,
  StoreUnderTest,
  turn,
} from '../../support/store/store-harness.js';

/** A store whose cache holds version 1 of `k`. */
async function withHotKey(): Promise<StoreUnderTest> {
  const under = new StoreUnderTest();
  under.recordCacheBytes = 1024 * 1024;
  await under.reopen();
  await under.apply({ ms: 1 });
  await under.read();
  await under.read();
  under.gate.steps.length = 0;
  return under;
}

it('a cached head that is sent to a peer never passes for a whole record', () => {
  const cache = new RecordCache(1024 * 1024, new MetricsRecorder());
  const dataKey = dataKeyOf('k');
  const content = { version: ballotAt(1), tombstone: false, expiresAtMs: undefined };
  for (let length = 0; length < 20; length++) {
    const record = makeRecord(dataKey, { value: new Uint8Array(length), ...content });
    cache.offerHead(dataKey, record, cache.batches);
    const sent = { bytes: defined(cache.head(dataKey)).header, length: record.encodedBytes };
    expect(decodeHead(dataKey, sent)).toMatchObject({ checksum: record.checksum });
  }
});

describe('a store with a record cache', () => {
  it('reads and overwrites a hot key without reading the disk', async () => {
    const under = await withHotKey();

    expect(await under.textOf()).toBe('v1');
    expect(await under.apply({ ms: 3 })).toEqual({ kind: 'written' });
    expect(await under.apply({ ms: 2 })).toMatchObject({ kind: 'superseded' });
    expect(under.gate.steps).not.toContain('read');
  });

  it('shows a write once it is durable, and not before', async () => {
    const under = await withHotKey();
    under.gate.shut('sync');
    const written = under.apply({ ms: 2 });
    await turn();
    expect(await under.textOf()).toBe('v1');

    await under.gate.open();
    await written;
    expect(await under.textOf()).toBe('v2');
  });

  it('does not return a removed record', async () => {
    const under = await withHotKey();
    await under.swap('any', undefined);

    expect(await under.textOf()).toBe('(missing)');
  });

  it('does not cache what a repair reads', async () => {
    const under = await withHotKey();
    await under.apply({ ms: 2 });
    await new Promise((done) => under.store.read({ ...coordinates('k'), skipsCache: true }, done));
    under.gate.steps.length = 0;

    expect(await under.textOf()).toBe('v2');
    expect(under.gate.steps).toContain('read');
  });

  it('does not cache what a repair or a stream writes', async () => {
    const under = await withHotKey();
    await under.apply({ ms: 2, priority: 'background' });
    under.gate.steps.length = 0;

    expect(await under.apply({ ms: 1 })).toMatchObject({ kind: 'superseded' });
    expect(under.gate.steps).toContain('read');
  });

  it('reads the disk for a scrub', async () => {
    const under = await withHotKey();
    await new Promise((done) => under.store.read({ ...coordinates('k'), skipsCache: true }, done));

    expect(under.gate.steps).toContain('read');
  });
});

describe('a record cache', () => {
  const dataKey = dataKeyOf();
  const [before, after] = [copyOf({ ms: 1 }), copyOf({ ms: 2 })];

  it('counts hits and misses', () => {
    const metrics = new MetricsRecorder();
    const cache = new RecordCache(65_536, metrics);
    cache.record(dataKey);
    cache.offerRecord(dataKey, before, cache.batches);
    cache.record(dataKey);
    cache.record(dataKey);

    expect(metrics.value('kv_store_cache_hits_total')).toBe(2);
    expect(metrics.value('kv_store_cache_misses_total')).toBe(1);
  });

  it('ignores a read that started before a write and finished after it', () => {
    const cache = new RecordCache(65_536, new MetricsRecorder());
    const { batches } = cache;
    cache.offerRecord(dataKey, before, batches);
    cache.invalidate(dataKey);
    cache.written([{ dataKey, before, after }]);
    cache.offerRecord(dataKey, before, batches);
    cache.offerHead(dataKey, before, batches);

    expect(cache.record(dataKey)).toBeUndefined();
    expect(cache.head(dataKey)?.version).toEqual(after.version);
  });

  it('keeps a hot record during repeated passes over more data than it holds', () => {
    const cache = new RecordCache(65_536, new MetricsRecorder());
    for (let i = 0; i < 800; i++) {
      if (i === 200 || i === 201) cache.offerRecord(dataKey, before, 0);
      const key = `cold ${i % 200}`;
      cache.offerRecord(dataKeyOf(key), copyOf({ key, ms: 1, value: new Uint8Array(1000) }), 0);
    }

    expect(cache.record(dataKey)).toEqual(before);
  });
});

describe('a place cache', () => {
  it('ignores a read that overlapped a write of the same key', () => {
    const [cache, key] = [new PlaceCache(1 << 20), dataKeyOf()];
    const place = { segment: 1, position: 2, length: 3, savedBytes: 0, head: undefined };
    const note = cache.reading();
    const hash = cacheHash(key);
    cache.invalidate(hash);
    note(key, 'none');
    expect(cache.get(key)).toBeUndefined();

    cache.written([{ key, hash, place, isCold: false }]);
    note(key, 'none');
    expect(cache.get(key)).toEqual(place);
  });
});
