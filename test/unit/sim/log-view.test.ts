import { expect, it } from 'vitest';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { StoreUnderTest } from '../../support/store/store-harness.js';

it('a disk copy contains everything the store held when it was opened', async () => {
  const under = new StoreUnderTest();
  const storage = await under.openRecords();
  for (const name of ['m1', 'm2', 'm3']) {
    const key = utf8Encode(name);
    await storage.write([{ type: 'put', key, value: key }], { sync: true });
  }
  await storage.close();
  await under.openRecords();
  const keys = under.disk
    .copy()
    .keys(SHARD_FOLDER, { gte: Uint8Array.of(0), lt: Uint8Array.of(0xff) });
  expect(keys.map(utf8Decode)).toEqual(['m1', 'm2', 'm3']);
});
