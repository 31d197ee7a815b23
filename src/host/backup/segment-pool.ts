import { opendir } from 'node:fs/promises';
import type { BackupSegment } from '../../core/backup/manifest.js';
import { unlessMissing } from '../file-errors.js';
import { nextTurn } from '../turn.js';
import { segmentFileName, segmentsFolder } from './layout.js';

const NAMES_PER_TURN = 2048;

/** Lists the files in a node's pool of segments, without a long pause of the event loop. */
export async function poolNames(folder: string): Promise<Set<string>> {
  const names = new Set<string>();
  const pool = await unlessMissing(opendir(segmentsFolder(folder), { bufferSize: NAMES_PER_TURN }));
  for await (const { name } of pool ?? []) names.add(name);
  return names;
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
