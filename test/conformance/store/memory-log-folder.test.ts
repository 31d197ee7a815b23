import { MemoryDisk } from '../../../src/sim/memory-disk.js';
import { logFolderConformance } from './log-folder-suite.js';

logFolderConformance('a log folder in memory', async () => ({
  disk: new MemoryDisk(),
  remove: async () => undefined,
}));
