import { beforeEach, describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { encodeRecord } from '../../../src/core/version/record-codec.js';
import { crc32c } from '../../../src/stdx/crc32c.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import type { ApplyOutcome } from '../../../src/store/mutation.js';
import {
  coordinates,
  dataKeyOf,
  mutation,
  StoreUnderTest,
  turn,
} from '../../support/store/store-harness.js';

let under: StoreUnderTest;

beforeEach(async () => {
  under = await StoreUnderTest.open();
});

const written = { kind: 'written' };
const versionAt = (ms: number): object => ({ ms, logical: 0, writerHi: 0, writerLo: 1 });

const flip = (value: Uint8Array): Uint8Array => {
  value[20]! ^= 4;
  return value;
};

describe('a store', () => {
  it('returns a written record, and reports other keys as missing', async () => {
    expect(await under.apply({ ms: 5, value: 'five' })).toEqual(written);
    expect(await under.textOf()).toBe('five');
    expect(await under.textOf('other')).toBe('(missing)');
  });

  it('rejects an older record as superseded by the stored version', async () => {
    await under.apply({ ms: 5 });
    expect(await under.apply({ ms: 4 })).toEqual({ kind: 'superseded', version: versionAt(5) });
    expect(await under.textOf()).toBe('v5');
  });

  it('acknowledges an older repair without applying it', async () => {
    await under.apply({ ms: 5 });
    expect(await under.apply({ ms: 4, repair: true })).toEqual(written);
    expect(await under.textOf()).toBe('v5');
  });

  it('acknowledges a repeated record without another batch', async () => {
    await under.apply({ ms: 5 });
    const before = under.store.sequence();
    expect(await under.apply({ ms: 5 })).toEqual(written);
    expect(under.store.sequence()).toBe(before);
  });

  it('keeps the same one of two records with equal versions, in either order', async () => {
    const other = await StoreUnderTest.open();
    const kinds = [
      await under.apply({ ms: 5, value: 'a' }),
      await under.apply({ ms: 5, value: 'b' }),
      await other.apply({ ms: 5, value: 'b' }),
      await other.apply({ ms: 5, value: 'a' }),
    ].map((outcome) => outcome.kind);
    expect(await under.textOf()).toBe(await other.textOf());
    expect(kinds.sort()).toEqual(['superseded', 'written', 'written', 'written']);
  });

  it('separates equal keys by namespace and token', async () => {
    const one = mutation({ ms: 5 });
    await under.apply({ ms: 5 });
    for (const other of [
      { ...one, namespace: 2 },
      { ...one, token: 2 },
    ]) {
      const outcome = await new Promise((resolve) => under.store.read(other, resolve));
      expect(outcome).toEqual({ kind: 'missing' });
    }
  });

  it('rejects a record that does not match its key', async () => {
    const { record } = mutation({ key: 'other', ms: 5 });
    const outcome = await new Promise<ApplyOutcome>((resolve) =>
      under.store.apply({ ...mutation({ ms: 5 }), record }, resolve),
    );
    expect(outcome).toMatchObject({ kind: 'failed', error: { code: 'KV_CORRUPT' } });
    expect(await under.textOf()).toBe('(missing)');
  });
});

describe('a read that fails for lack of file descriptors', () => {
  it('fails its requests, and reports no corruption', async () => {
    await under.apply({ ms: 5 });
    const error = new KvError('KV_STORE_FAILED', 'Too many open files');
    under.gate.readError = error;
    const read = await new Promise((done) => under.store.read(coordinates('k'), done));
    expect(read).toEqual({ kind: 'failed', error });
    expect(await under.apply({ ms: 4, repair: true })).toEqual({ kind: 'failed', error });
    await expect(under.store.readSystem([dataKeyOf()])).rejects.toBe(error);
    under.gate.readError = undefined;
    expect(await under.textOf()).toBe('v5');
    expect(await under.apply({ ms: 6 })).toEqual({ kind: 'written' });
    expect(under.metrics.value('kv_store_corrupt_records_total')).toBe(0);
    expect(under.failures).toEqual([]);
  });
});

describe('an unreadable record', () => {
  it('is reported as corrupt, not as found or missing', async () => {
    await under.apply({ ms: 5 });
    under.disk.damage(SHARD_FOLDER, dataKeyOf(), flip);
    expect(await under.textOf()).toBe('(corrupt)');
    expect(await under.textOf('other')).toBe('(missing)');
    expect(under.metrics.value('kv_store_corrupt_records_total')).toBe(1);
  });

  it('blocks a normal write, because it might be the newer version', async () => {
    await under.apply({ ms: 5 });
    under.disk.damage(SHARD_FOLDER, dataKeyOf(), flip);
    expect(await under.apply({ ms: 6 })).toEqual({ kind: 'corrupt' });
    expect(await under.textOf()).toBe('(corrupt)');
  });

  it('is replaced by a repair, and later writes in the batch see the replacement', async () => {
    await under.apply({ ms: 5 });
    under.disk.damage(SHARD_FOLDER, dataKeyOf(), flip);
    const outcomes = await Promise.all([
      under.apply({ ms: 9 }),
      under.apply({ ms: 5, repair: true }),
      under.apply({ ms: 4 }),
      under.apply({ ms: 6 }),
    ]);
    expect(outcomes.map((outcome) => outcome.kind)).toEqual([
      'corrupt',
      'written',
      'superseded',
      'written',
    ]);
    expect(await under.textOf()).toBe('v6');
  });

  it('in a bad block does not affect other keys, if no rebuild is possible', async () => {
    await under.ruleOutRebuild();
    await Promise.all(['a', 'b', 'c'].map((key) => under.apply({ key, ms: 5 })));
    under.disk.failReads(SHARD_FOLDER, dataKeyOf('b'));
    const texts = ['a', 'b', 'c', 'd'].map((key) => under.textOf(key));
    expect(await Promise.all(texts)).toEqual(['v5', '(corrupt)', 'v5', '(missing)']);
    const writes = ['a', 'b', 'd'].map((key) => under.apply({ key, ms: 6 }));
    const kinds = (await Promise.all(writes)).map((outcome) => outcome.kind);
    expect(kinds).toEqual(['written', 'corrupt', 'written']);
    expect(await under.apply({ key: 'b', ms: 7, repair: true })).toEqual(written);
  });

  it('in a newer format is reported as such and left unchanged', async () => {
    under.disk.damage(SHARD_FOLDER, dataKeyOf(), () => {
      const content = { version: { ms: 5, logical: 0, writerHi: 0, writerLo: 1 }, tombstone: true };
      const bytes = encodeRecord(dataKeyOf(), { ...content, value: new Uint8Array() });
      bytes[0] = 9;
      const body = bytes.subarray(0, -4);
      new DataView(bytes.buffer).setUint32(body.length, crc32c(body, crc32c(dataKeyOf())));
      return bytes;
    });
    const failed = { kind: 'failed', error: { code: 'KV_FORMAT_UNKNOWN' } };
    expect(await under.read()).toMatchObject(failed);
    expect(await under.apply({ ms: 9 })).toMatchObject(failed);
    expect(await under.apply({ ms: 9, repair: true })).toMatchObject(failed);
  });
});

describe('concurrent mutations', () => {
  it('of one key in one batch are decided in order', async () => {
    const before = under.store.sequence();
    const shapes = [{ ms: 3 }, { ms: 7 }, { ms: 5 }, { ms: 5, repair: true }, { ms: 8 }, { ms: 8 }];
    const outcomes = await Promise.all(shapes.map((shape) => under.apply(shape)));
    expect(outcomes).toEqual([
      written,
      written,
      { kind: 'superseded', version: versionAt(7) },
      written,
      written,
      written,
    ]);
    expect(await under.textOf()).toBe('v8');
    expect(under.store.sequence()).toBe(before + 1);
  });

  it('see the batch in flight before it is visible in storage', async () => {
    under.gate.shut('sync');
    const first = under.apply({ ms: 5 });
    await turn();
    const [older, newer] = [under.apply({ ms: 4 }), under.apply({ ms: 6 })];
    await turn();
    expect(await under.textOf()).toBe('(missing)');
    await under.gate.open();
    expect(await first).toEqual(written);
    expect(await older).toEqual({ kind: 'superseded', version: versionAt(5) });
    expect(await newer).toEqual(written);
    expect(await under.textOf()).toBe('v6');
  });

  it('do their reads while the previous batch syncs', async () => {
    under.gate.shut('sync');
    const first = under.apply({ key: 'a', ms: 5 });
    await turn();
    const second = under.apply({ key: 'b', ms: 5 });
    await turn();
    expect(under.gate.steps.slice(-3)).toEqual(['read', 'sync', 'read']);
    await under.gate.open();
    expect([await first, await second]).toEqual([written, written]);
  });

  it('in one event-loop turn share one synced batch', async () => {
    under.gate.steps.length = 0;
    await Promise.all(Array.from({ length: 100 }, (_, i) => under.apply({ key: `k${i}`, ms: 5 })));
    expect(under.gate.steps.filter((step) => step === 'sync')).toHaveLength(1);
    expect(under.metrics.value('kv_store_batches_total')).toBe(1);
    expect(under.metrics.value('kv_store_batch_mutations')).toBe(100);
  });
});

describe('small mutations of large values', () => {
  it('are split into batches to limit the memory used by the records that they replace', async () => {
    const keys = Array.from({ length: 200 }, (_, i) => `k${i}`);
    const value = new Uint8Array(300 * 1024);
    for (const key of keys) await under.apply({ key, ms: 1, value });
    const before = under.metrics.value('kv_store_batches_total');
    // Only a repair reads the value that it replaces.
    const repair = { ms: 2, tombstone: true, repair: true };
    await Promise.all(keys.map((key) => under.apply({ key, ...repair })));
    expect(under.metrics.value('kv_store_batches_total') - before).toBe(2);
  });
});

describe('the size on disk', () => {
  it('includes new writes immediately, and is remeasured periodically', async () => {
    expect(under.store.diskBytes()).toBe(0);
    await under.apply({ ms: 1, value: new Uint8Array(50_000) });
    expect(under.store.diskBytes()).toBeGreaterThan(50_000);
    await under.scheduler.advance(20_000);
    under.store.diskBytes();
    await turn();
    expect(under.store.diskBytes()).toBeGreaterThan(50_000);
  });
});
