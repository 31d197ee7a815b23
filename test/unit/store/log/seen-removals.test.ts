import { expect, it } from 'vitest';
import type { Disk, PageEntry } from '../../../../src/env/storage.js';
import { MemoryDisk } from '../../../../src/sim/memory-disk.js';
import { replacing } from '../../../../src/sim/run/replacing.js';
import type { LogStorage } from '../../../../src/store/log/log-storage.js';
import { defined } from '../../../support/defined.js';
import {
  contentOf,
  countsOf,
  fillWithGarbage,
  keyOf,
  openLog,
  placeOf,
  put,
  SMALL_LOG,
} from '../../../support/store/log-harness.js';

const RANGE = { gte: keyOf('ds'), lt: keyOf('dt'), maxBytes: 4096, forRemoval: true };

function remove(storage: LogStorage, entries: readonly PageEntry[]): Promise<void> {
  return storage.write(entries.map(({ key, seen }) => ({ type: 'del', key, removal: { seen } })));
}

async function expectRemoved(storage: LogStorage, disk: Disk): Promise<void> {
  expect((await contentOf(storage)).has('dsmall')).toBe(false);
  await storage.close();
  const { counted, recounted } = await countsOf(disk);
  expect(counted).toEqual(recounted);
}

it('removes the entries of a page without looking them up again', async () => {
  const disk = new MemoryDisk();
  const first = await openLog(disk);
  await put(first, 'dsmall', 1);
  await first.close();
  let lookups = 0;
  const openStorage: Disk['openStorage'] = async (...args) => {
    const index = await disk.openStorage(...args);
    return replacing(index, { getMany: (keys) => ((lookups += keys.length), index.getMany(keys)) });
  };
  const storage = await openLog(replacing<Disk>(disk, { openStorage }), { isStarted: false });
  const { entries } = await storage.readPage(RANGE);
  lookups = 0;
  await remove(storage, entries);

  expect(lookups).toBe(0);
  await expectRemoved(storage, disk);
});

it.each(['overwritten', 'moved'])('removes an entry that was %s after its page', async (change) => {
  const disk = new MemoryDisk();
  // A cached place would hide a stale one, so this cache has no room for any.
  const storage = await openLog(disk, { limits: { ...SMALL_LOG, placeCacheBytes: 256 } });
  await put(storage, 'dsmall', 1);
  const { entries } = await storage.readPage(RANGE);
  await fillWithGarbage(storage);
  if (change === 'overwritten') await put(storage, 'dsmall', 2);
  else await storage.reclaim(new AbortController().signal);
  expect(placeOf(disk, 'dsmall').segment).toBeGreaterThan(defined(entries[0]?.seen?.place).segment);
  await remove(storage, entries);

  await expectRemoved(storage, disk);
});
