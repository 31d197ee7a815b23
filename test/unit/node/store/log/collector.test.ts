import { describe, expect, it } from 'vitest';
import type { Disk } from '../../../../../src/env/storage.js';
import { MemoryDisk } from '../../../../../src/sim/memory-disk.js';
import { replacing } from '../../../../../src/sim/run/replacing.js';
import { utf8Decode } from '../../../../../src/stdx/bytes.js';
import {
  contentOf,
  fillWithGarbage,
  keyOf,
  openLog,
  placeOf,
  PROPOSAL,
  put,
  valueOf,
} from '../../../../support/store/log-harness.js';

/** Calls `onRead` after each lookup in the index, before its caller gets the result. */
function watched(disk: Disk, onRead: (name: string) => Promise<void> | undefined): Disk {
  return replacing(disk, {
    openStorage: async (folder, options) => {
      const index = await disk.openStorage(folder, options);
      return replacing(index, {
        getMany: async (keys) => {
          const values = await index.getMany(keys);
          for (const key of keys) await onRead(utf8Decode(key));
          return values;
        },
      });
    },
  });
}

/** Returns a disk whose log has live records and a removed proposal, all unknown to any cache. */
async function written(): Promise<MemoryDisk> {
  const disk = new MemoryDisk();
  const storage = await openLog(disk, { isStarted: false });
  await put(storage, 'dsmall', 1);
  const kept = keyOf('dkept');
  await storage.write([{ type: 'put', key: kept, value: valueOf(kept, 1, 8) }]);
  await put(storage, PROPOSAL, 1);
  await storage.write([{ type: 'del', key: keyOf(PROPOSAL) }]);
  await storage.close();
  return disk;
}

describe('the collector', () => {
  it('looks a live record up once to move it, and a removed proposal never', async () => {
    const disk = await written();
    const before = placeOf(disk, 'dsmall').segment;
    const reads: string[] = [];
    const storage = await openLog(
      watched(disk, (name) => {
        if (placeOf(disk, 'dsmall').segment === before) reads.push(name);
        return undefined;
      }),
    );
    // The first change to a proposal loads the keys of the others.
    await storage.write([{ type: 'del', key: keyOf(`${PROPOSAL}other`) }]);
    await fillWithGarbage(storage);

    expect(placeOf(disk, 'dsmall').segment).toBeGreaterThan(before);
    expect(reads.filter((name) => name === 'dsmall' || name === PROPOSAL)).toEqual(['dsmall']);
  });

  it('does not move a record that is written again after that lookup', async () => {
    const disk = await written();
    let isOverwritten = false;
    const storage = await openLog(
      watched(disk, async (name) => {
        if (name !== 'dsmall' || isOverwritten) return;
        isOverwritten = true;
        const key = keyOf(name);
        await storage.write([{ type: 'del', key }]);
        // A new key is not cached, so only the collector's own note shows the change.
        await storage.write([{ type: 'put', key, value: valueOf(key, 2, 8), isNew: true }]);
      }),
    );
    await fillWithGarbage(storage);

    expect(isOverwritten).toBe(true);
    expect((await contentOf(storage)).get('dsmall')).toBe(2);
  });
});
