import type { BackupSegment } from '../../core/backup/manifest.js';
import { nextTurn } from '../turn.js';
import type { BackupFolder } from './backup-target.js';
import { segmentFileName, segmentsFolder } from './layout.js';

const NAMES_PER_TURN = 2048;

/** The names in a node's pool of segments, with their sizes if the listing has them. */
export type Pool = Map<string, number | undefined>;

export async function listPool(folder: BackupFolder): Promise<Pool> {
  const pool: Pool = new Map();
  for await (const page of folder.store.list(segmentsFolder(folder.name)))
    for (const { name, bytes } of page) pool.set(name, bytes);
  return pool;
}

/** Visits the file name of each segment, without a long pause of the event loop. */
export async function eachFileName(
  segments: readonly BackupSegment[],
  visit: (name: string) => void,
): Promise<void> {
  for (let at = 0; at < segments.length; at += NAMES_PER_TURN) {
    for (const segment of segments.slice(at, at + NAMES_PER_TURN)) visit(segmentFileName(segment));
    await nextTurn();
  }
}
