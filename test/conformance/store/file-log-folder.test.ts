import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { LevelDisk } from '../../../src/store/io/level/level-disk.js';
import { logFolderConformance } from './log-folder-suite.js';

logFolderConformance('a log folder on the file system', async () => {
  const path = await mkdtemp(join(tmpdir(), 'kv-log-'));
  return {
    disk: new LevelDisk(join(path, 'data')),
    remove: () => rm(path, { recursive: true, force: true }),
  };
});
