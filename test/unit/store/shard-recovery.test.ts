import { beforeEach, describe, expect, it } from 'vitest';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { CEILING_KEY, markerKey, sealU48, WRITER_KEY } from '../../../src/store/system-keys.js';
import { formatOneRecords } from '../../support/store/format-one.js';
import { memoryRecords, StoreUnderTest } from '../../support/store/store-harness.js';

let under: StoreUnderTest;

const failsWith = async (text: string): Promise<void> => {
  const failure = { code: 'KV_STORE_FAILED', message: expect.stringContaining(text) as string };
  await expect(under.reopen()).rejects.toMatchObject(failure);
  // The failed open released the folder, so a second attempt fails in the same way.
  await expect(under.reopen()).rejects.toMatchObject(failure);
};

const damage = (key: Uint8Array, change: (value: Uint8Array) => Uint8Array | undefined): void => {
  under.disk.damage(SHARD_FOLDER, key, change);
};

const lose = (): undefined => undefined;
const flip = (value: Uint8Array): Uint8Array => {
  value[0]! ^= 1;
  return value;
};

beforeEach(async () => {
  under = await StoreUnderTest.open();
  for (let ms = 1; ms <= 9; ms++) await under.apply({ ms });
  await under.store.close();
});

describe('a format 1 store refuses to open', () => {
  beforeEach(async () => {
    under = new StoreUnderTest();
    under.records = ({ disk }) => formatOneRecords(disk);
    await under.reopen();
    for (let ms = 1; ms <= 9; ms++) await under.apply({ ms });
    await under.store.close();
    under.records = memoryRecords;
  });

  it('with a batch missing in the middle, and names the batch and the fix', async () => {
    damage(markerKey(5), lose);
    await failsWith('Batch 5 is missing');
    await failsWith('replace the node, or start it with --accept-loss');
  });

  it('with several batches missing, including the first', async () => {
    for (const sequence of [1, 2, 3]) damage(markerKey(sequence), lose);
    await failsWith('Batches 1 to 3 are missing');
  });
});

describe('a store refuses to open', () => {
  it('with all markers missing', async () => {
    for (let sequence = 1; sequence <= 10; sequence++) damage(markerKey(sequence), lose);
    await failsWith("The store's batch sequence is damaged");
  });

  it('with a damaged newest marker', async () => {
    damage(markerKey(10), flip);
    await failsWith("The store's marker 10 is damaged");
  });

  it.each([
    ['damaged', flip],
    ['gone', lose],
    ['the wrong length', (value: Uint8Array) => value.subarray(1)],
  ])('with a writer id that is %s', async (_how, change) => {
    damage(WRITER_KEY, change);
    await failsWith("The store's writer id is damaged");
  });

  it('with a damaged clock ceiling', async () => {
    await under.reopen();
    await under.store.reserveCeiling(77);
    await under.store.close();
    damage(CEILING_KEY, flip);
    await failsWith("The store's clock ceiling is damaged");
  });
});

describe('opening a store', () => {
  it('restores the sequence and ceiling of the last run', async () => {
    await under.reopen();
    expect(under.store.sequence()).toBe(10);
    expect(under.store.ceilingMs()).toBe(0);
    await under.store.reserveCeiling(1234);
    await under.store.reserveCeiling(99);
    await under.crash();
    expect(under.store.sequence()).toBe(12);
    expect(under.store.ceilingMs()).toBe(99);
  });

  it('reuses the sequence number of an interrupted write', async () => {
    await under.reopen();
    under.gate.shut('sync');
    void under.apply({ ms: 99 });
    under.disk.crash('lost');
    await under.gate.open();
    await under.reopen();
    expect(under.store.sequence()).toBe(10);
    await under.apply({ ms: 100 });
    expect(under.store.sequence()).toBe(11);
  });

  it('rejects a value that was sealed for another key', async () => {
    damage(CEILING_KEY, () => sealU48(WRITER_KEY, 5));
    await failsWith("The store's clock ceiling is damaged");
  });
});
