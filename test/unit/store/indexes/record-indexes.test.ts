import { beforeEach, describe, expect, it } from 'vitest';
import { compareBytes } from '../../../../src/stdx/bytes.js';
import { SHARD_FOLDER } from '../../../../src/store/format.js';
import {
  expiryBound,
  expiryKey,
  readExpiryKey,
  readStampValue,
  readTombstoneKey,
  stampValue,
  tombstoneKey,
} from '../../../../src/store/indexes/index-keys.js';
import { indexEntries, wantedEntries } from '../../../support/store/index-contents.js';
import { dataKeyOf, StoreUnderTest } from '../../../support/store/store-harness.js';

let under: StoreUnderTest;

beforeEach(async () => {
  under = await StoreUnderTest.open();
});

const xEntry = (expiresAtMs: number): string =>
  `${expiryKey({ expiresAtMs, dataKey: dataKeyOf() }).toHex()}=`;
const tEntry = (ms: number, kind?: 'expired'): string =>
  `${tombstoneKey(dataKeyOf(), kind).toHex()}=${stampValue({ ms, logical: 0 }).toHex()}`;

describe('index keys', () => {
  it('start with their sort field and round-trip', () => {
    const dataKey = dataKeyOf();
    const key = expiryKey({ expiresAtMs: 0x0102_0304_0506, dataKey });
    expect(key.toHex()).toBe(`78010203040506${dataKey.toHex()}`);
    expect(readExpiryKey(key)).toEqual({ expiresAtMs: 0x0102_0304_0506, dataKey });
    expect(tombstoneKey(dataKey).toHex()).toBe(`74${dataKey.toHex().slice(2)}`);
    expect(readTombstoneKey(tombstoneKey(dataKey))).toEqual(dataKey);
    expect(compareBytes(expiryBound(7), expiryKey({ expiresAtMs: 7, dataKey }))).toBeLessThan(0);
    expect(compareBytes(expiryKey({ expiresAtMs: 6, dataKey }), expiryBound(7))).toBeLessThan(0);
  });

  it('decode to undefined when malformed', () => {
    const key = expiryKey({ expiresAtMs: 5, dataKey: dataKeyOf() });
    expect(readExpiryKey(key.subarray(0, 16))).toBeUndefined();
    expect(readExpiryKey(key.subarray(7))).toBeUndefined();
    expect(readTombstoneKey(key)).toBeUndefined();
    expect(readTombstoneKey(tombstoneKey(dataKeyOf()).subarray(0, 9))).toBeUndefined();
    expect(readStampValue(Uint8Array.of(1))).toBeUndefined();
    expect(readStampValue(stampValue({ ms: 9, logical: 65_535 }))).toEqual({
      ms: 9,
      logical: 65_535,
    });
  });
});

describe('the record indexes', () => {
  it('omit a value without an expiry', async () => {
    await under.apply({ ms: 1 });
    expect(indexEntries(under)).toEqual([]);
  });

  it('list a value under its expiry until a newer version replaces it', async () => {
    await under.apply({ ms: 1, expiresAtMs: 50 });
    expect(indexEntries(under)).toEqual([xEntry(50)]);
    await under.apply({ ms: 2, expiresAtMs: 90 });
    expect(indexEntries(under)).toEqual([xEntry(90)]);
    await under.apply({ ms: 3, expiresAtMs: 90 });
    expect(indexEntries(under)).toEqual([xEntry(90)]);
    await under.apply({ ms: 1, expiresAtMs: 60 });
    expect(indexEntries(under)).toEqual([xEntry(90)]);
    await under.apply({ ms: 4 });
    expect(indexEntries(under)).toEqual([]);
  });

  it('list a tombstone with its newest timestamp until it is purged or overwritten', async () => {
    await under.apply({ ms: 1, tombstone: true });
    await under.apply({ ms: 2, tombstone: true });
    expect(indexEntries(under)).toEqual([tEntry(2)]);
    await under.swap({ ms: 2, tombstone: true }, undefined);
    expect(indexEntries(under)).toEqual([]);
    await under.apply({ ms: 3, tombstone: true });
    await under.apply({ ms: 4 });
    expect(indexEntries(under)).toEqual([]);
  });

  it('move a swept record from the expiry index to the tombstone index', async () => {
    await under.apply({ ms: 1, expiresAtMs: 50 });
    await under.swap({ ms: 1, expiresAtMs: 50 }, { ms: 1, expiresAtMs: 50, tombstone: true });
    expect(indexEntries(under)).toEqual([tEntry(50, 'expired')]);
  });

  it('reflect only the last change to a key in a batch', async () => {
    await Promise.all([
      under.apply({ ms: 1, expiresAtMs: 50 }),
      under.apply({ ms: 2, tombstone: true }),
      under.apply({ ms: 3, expiresAtMs: 70 }),
    ]);
    expect(indexEntries(under)).toEqual([xEntry(70)]);
  });
});

describe('replacing an unreadable record', () => {
  const corrupt = (): void => {
    under.disk.damage(SHARD_FOLDER, dataKeyOf(), (value) => {
      value[20]! ^= 4;
      return value;
    });
  };

  it('removes its tombstone entry, which depends only on the key', async () => {
    await under.apply({ ms: 1, tombstone: true });
    corrupt();
    await under.apply({ ms: 2, repair: true });
    expect(indexEntries(under)).toEqual([]);
  });

  it('leaves its expiry entry beside the new one', async () => {
    await under.apply({ ms: 1, expiresAtMs: 50 });
    corrupt();
    await under.apply({ ms: 2, repair: true, expiresAtMs: 70 });
    expect(indexEntries(under)).toEqual([xEntry(50), xEntry(70)]);
    expect(wantedEntries(under)).toEqual([xEntry(70)]);
  });
});
