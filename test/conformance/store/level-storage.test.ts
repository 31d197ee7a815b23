import { cp, mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { LevelDisk } from '../../../src/store/io/level/level-disk.js';
import { storageConformance } from './storage-suite.js';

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
