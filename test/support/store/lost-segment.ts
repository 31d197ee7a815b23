import type { MemoryDisk } from '../../../src/sim/memory-disk.js';
import { LOG_FOLDER } from '../../../src/store/format.js';
import { segmentName } from '../../../src/store/log/segment.js';

/** Deletes the oldest segment of a stopped node's record log, so that its store has lost batches. */
export function loseSegment(disk: MemoryDisk): void {
  const files = disk.logFiles(LOG_FOLDER);
  const segments = files.list().map(({ name }) => Number.parseInt(name, 10));
  files.apply({ kind: 'remove', name: segmentName(Math.min(...segments)) }, true);
}
