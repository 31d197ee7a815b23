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
  SMALL_LOG,
  valueOf,
} from '../../../../support/store/log-harness.js';

/** Calls `onRead` after each lookup in the index, before its caller gets the result. */
function watched(
  disk: Disk,
  onRead: (name: string, keys: number) => Promise<void> | undefined,
): Disk {
  return replacing(disk, {
    openStorage: async (folder, options) => {
      const index = await disk.openStorage(folder, options);
      return replacing(index, {
        getMany: async (keys) => {
          const values = await index.getMany(keys);
          for (const key of keys) await onRead(utf8Decode(key), keys.length);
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

/** Returns the most keys that one step looks up in a log that is half garbage. */
async function largestStep(
  hasClients: boolean,
  garbage: typeof SMALL_LOG.garbage,
): Promise<number> {
  const disk = new MemoryDisk();
  const before = await openLog(disk, { isStarted: false });
  for (let i = 0; i < 200; i++) {
    const key = keyOf(`d${i >> 1}`);
    await before.write([{ type: 'put', key, value: valueOf(key, i, 100) }]);
  }
  await before.close();
  let most = 0;
  const counting = watched(disk, (_, count) => void (most = Math.max(most, count)));
  const storage = await openLog(counting, { hasClients, limits: { ...SMALL_LOG, garbage } });
  await storage.reclaim(new AbortController().signal);
  await storage.close();
  return most;
}

describe('the collector', () => {
  it('takes small steps beside clients, unless garbage is at its limit', async () => {
    const ample = { ...SMALL_LOG.garbage, minBytes: 2 ** 30, from: 0.98, to: 0.99 };
    const whole = await largestStep(false, ample);
    expect(await largestStep(true, ample)).toBeLessThan(whole / 2);
    expect(await largestStep(true, SMALL_LOG.garbage)).toBeGreaterThan(whole / 2);
  });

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
