import { cp, mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { LevelDisk } from '../../../src/store/io/level/level-disk.js';
import { OPTIONS, storageConformance } from './storage-suite.js';

storageConformance('LevelDisk', async () => {
  const path = await mkdtemp(join(tmpdir(), 'kv-level-'));
  const data = join(path, 'new', 'data');
  let crashes = 0;
  return {
    disk: new LevelDisk(data),
    other: () => new LevelDisk(data),
    // LevelDB keeps writing to its open log, but cannot create the next one.
    failWrites: (folder) => rm(join(data, folder), { recursive: true }),
    healWrites: (folder) => mkdir(join(data, folder)),
    // LevelDB syncs tables before it references them. An unsynced log may be lost entirely.
    leftByCrash: async () => {
      const left = join(path, `left${crashes++}`);
      await cp(data, left, { recursive: true, filter: (name) => !name.endsWith('.log') });
      return new LevelDisk(left);
    },
    remove: () => rm(path, { recursive: true, force: true }),
  };
});

it('LevelDisk counts a table in its figures and properties once it has written one', async () => {
  const path = await mkdtemp(join(tmpdir(), 'kv-level-'));
  const storage = await new LevelDisk(path).openStorage('map', OPTIONS);
  onTestFinished(async () => {
    await storage.close();
    await rm(path, { recursive: true, force: true });
  });
  const tables = async (): Promise<readonly number[]> => [
    (await storage.figures()).levels.reduce((sum, { files }) => sum + files, 0),
    Object.entries(await storage.properties())
      .filter(([name]) => name.startsWith('leveldb.num-files'))
      .reduce((sum, [, files]) => sum + Number(files), 0),
  ];
  expect(await tables()).toEqual([0, 0]);
  await storage.write([{ type: 'put', key: Uint8Array.of(1), value: Uint8Array.of(2) }], {
    sync: true,
  });
  await storage.compact({ gte: Uint8Array.of(0), lt: Uint8Array.of(255) });
  expect(await tables()).toEqual([1, 1]);
});
