/** The store's real disk. It loads the LevelDB addon. */

export { Ballast } from './files/ballast.js';
export { PinnedFiles } from './files/pinned-files.js';
export { LevelDisk } from './level/level-disk.js';
