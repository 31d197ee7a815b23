import { beforeEach, describe, expect, it } from 'vitest';
import { STORE_LIMITS } from '../../../src/core/store-limits.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { CorruptRecords } from '../../../src/store/corrupt-records.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { dataKeyOf, StoreUnderTest } from '../../support/store/store-harness.js';

const HOUR_MS = 3_600_000;

const flip = (value: Uint8Array): Uint8Array => {
  value[value.length - 5]! ^= 1;
  return value;
};

describe("a store's corrupt records", () => {
  let under: StoreUnderTest;

  beforeEach(async () => {
    under = await StoreUnderTest.open();
    for (const key of ['a', 'b', 'c']) await under.apply({ key, ms: 5 });
    for (const key of ['a', 'b']) under.disk.damage(SHARD_FOLDER, dataKeyOf(key), flip);
  });

  it('are counted once each, when found', async () => {
    expect(under.store.corruptRecords.report()).toEqual({ rotten: 0, unhealed: 0 });
    for (const key of ['a', 'a', 'c']) await under.textOf(key);
    await under.apply({ key: 'a', ms: 9 });
    expect(under.store.corruptRecords.report()).toEqual({ rotten: 1, unhealed: 1 });
    await under.textOf('b');
    expect(under.metrics.value('kv_store_rotten_copies')).toBe(2);
    expect(under.metrics.value('kv_store_unhealed_copies')).toBe(2);
  });

  it('count as healed when replaced, but not when a write to them is rejected', async () => {
    for (const key of ['a', 'b']) await under.textOf(key);
    await under.apply({ key: 'a', ms: 5, repair: true });
    await under.apply({ key: 'b', ms: 9 });
    expect(under.store.corruptRecords.report()).toEqual({ rotten: 2, unhealed: 1 });
    await under.apply({ key: 'a', ms: 7 });
    expect(under.store.corruptRecords.report()).toEqual({ rotten: 2, unhealed: 1 });
  });

  it('count as unhealed if they are corrupted again', async () => {
    await under.textOf('a');
    await under.apply({ key: 'a', ms: 5, repair: true });
    under.disk.damage(SHARD_FOLDER, dataKeyOf('a'), flip);
    await under.textOf('a');
    expect(under.store.corruptRecords.report()).toEqual({ rotten: 1, unhealed: 1 });
  });
});

describe('corrupt record tracking', () => {
  it('reports a record for a day after it was last seen', () => {
    let nowMs = 0;
    const copies = new CorruptRecords({ monotonicMs: () => nowMs });
    copies.note(utf8Encode('a'));
    copies.note(utf8Encode('b'));
    nowMs = 20 * HOUR_MS;
    copies.note(utf8Encode('a'));
    nowMs = 25 * HOUR_MS;
    expect(copies.report()).toEqual({ rotten: 1, unhealed: 1 });
    nowMs = 45 * HOUR_MS;
    expect(copies.report()).toEqual({ rotten: 0, unhealed: 0 });
  });

  it('is bounded', () => {
    const copies = new CorruptRecords({ monotonicMs: () => 0 });
    for (let i = 0; i < STORE_LIMITS.corruptRemembered + 10; i++) copies.note(utf8Encode(`k${i}`));
    expect(copies.report().rotten).toBe(STORE_LIMITS.corruptRemembered);
  });
});
