import { expect, it } from 'vitest';
import { followedLog } from '../../../src/sim/log-view.js';
import { MemoryDisk } from '../../../src/sim/memory-disk.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';

const OPTIONS = { cacheBytes: 1, writeBufferBytes: 1, maxFileBytes: 1 };

it('a disk copy contains everything the store held when it was opened', async () => {
  const disk = new MemoryDisk();
  const followed = followedLog(disk, disk);
  const storage = await followed.openStorage(SHARD_FOLDER, OPTIONS);
  for (const name of ['m1', 'm2', 'm3']) {
    const key = utf8Encode(name);
    await storage.write([{ type: 'put', key, value: key }], { sync: true });
  }
  await storage.close();
  await followed.openStorage(SHARD_FOLDER, OPTIONS);
  const keys = disk.copy().keys(SHARD_FOLDER, { gte: Uint8Array.of(0), lt: Uint8Array.of(0xff) });
  expect(keys.map(utf8Decode)).toEqual(['m1', 'm2', 'm3']);
});
