import { expect, it } from 'vitest';
import { MemoryDisk } from '../../../../src/sim/memory-disk.js';
import { SeededRandom } from '../../../../src/sim/seeded-random.js';
import { resetAfterDataLoss } from '../../../../src/store/loss/reset-after-data-loss.js';
import { watermarkKey, WATERMARKS } from '../../../../src/store/system-keys.js';

const OPTIONS = { cacheBytes: 1, writeBufferBytes: 1, maxFileBytes: 1 };

it('a reset after data loss durably removes all purge watermarks', async () => {
  const disk = new MemoryDisk();
  const storage = await disk.openStorage('shard', OPTIONS);
  const value = Uint8Array.of(1);
  await storage.write([{ type: 'put', key: watermarkKey(1), value }], { sync: true });
  const clock = {
    wallMs: () => 0,
    monotonicMs: () => 0,
    after: () => ({ cancel: () => undefined }),
  };
  await resetAfterDataLoss(storage, { random: new SeededRandom(1), clock }, { count: 1 });
  disk.crash();
  expect(disk.keys('shard', WATERMARKS)).toEqual([]);
});
