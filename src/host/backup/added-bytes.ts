import type { BackupSegment } from '../../core/backup/manifest.js';
import { bytesAdded } from '../../core/backup/segment-list.js';
import { KvError } from '../../core/errors.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import { readSegmentList } from './manifest-files.js';
import { partsByFolder, type StoredBackup, type StoredPart } from './read-backups.js';

/** Each may hold two lists of segments in memory. */
const FOLDERS_AT_ONCE = 2;

/**
 * Returns, by id, the bytes of each backup that no older one in the list has. A segment never returns
 * to a log, so each part is compared with the one before it. Its head is usually enough.
 * @throws KvError KV_IO_FAILED
 */
export async function addedBytesOf(
  backups: readonly StoredBackup[],
): Promise<ReadonlyMap<string, number>> {
  const added = new Map<string, number>();
  await eachAtOnce(partsByFolder(backups), FOLDERS_AT_ONCE, async (parts) => {
    let listed: readonly BackupSegment[] | undefined;
    for (const [at, part] of parts.entries()) {
      const { id, addedBytes } = part.head;
      const older = parts[at - 1];
      let bytes = older === undefined ? part.node.bytes : addedBytes[older.head.id];
      if (bytes !== undefined || older === undefined) listed = undefined;
      else {
        const before = listed ?? (await segmentsOf(older));
        listed = await segmentsOf(part);
        bytes = bytesAdded(listed, before);
      }
      added.set(id, (added.get(id) ?? 0) + (bytes ?? 0));
    }
  });
  return added;
}

/** A manifest that is damaged or has just been deleted adds nothing; `verify` reports the damage. */
async function segmentsOf({ folder, head }: StoredPart): Promise<readonly BackupSegment[]> {
  const segments = await readSegmentList({ folder, id: head.id, stage: 'manifest' });
  return segments === undefined || segments instanceof KvError ? [] : segments;
}
