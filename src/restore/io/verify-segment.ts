import type { BackupSegment } from '../../core/backup/manifest.js';
import { KvError } from '../../core/errors.js';
import { isMissing } from '../../host/file-errors.js';
import { forwardReads } from '../../host/objects/object-reader.js';
import type { Content, ObjectStore } from '../../host/objects/object-store.js';
import { errorCode } from '../../stdx/as-error.js';
import {
  decodeSegmentHeader,
  frameEntries,
  isShared,
  isWholeValue,
  SEGMENT_HEADER,
  SegmentReader,
} from '../../store/api/format.js';

/** What `verifySegment` returns for a segment that does not exist. */
export const MISSING = 'is missing';

/**
 * Checks a segment's header, frames and values, whose checksums cover every byte. Returns the first
 * damage, worded to follow the file's name, or undefined.
 * @throws KvError KV_IO_FAILED if the file may be intact but cannot be read
 */
export async function verifySegment(
  store: ObjectStore,
  name: string,
  segment: BackupSegment,
): Promise<string | undefined> {
  try {
    const check = async (content: Content) => ({ damage: await damageIn(content, segment) });
    const found = await store.read(name, check, { isUncached: true });
    return found === undefined ? MISSING : found.damage;
  } catch (error) {
    if (!(error instanceof KvError)) throw error;
    if (isMissing(error.cause)) return MISSING;
    if (errorCode(error.cause) === 'EIO') return 'has an unreadable block';
    if (error.code !== 'KV_BACKUP_DAMAGED') throw error;
    return error.message.replace(`${store.locate(name)} `, '');
  }
}

async function damageIn(content: Content, segment: BackupSegment): Promise<string | undefined> {
  const { number, seed, bytes } = segment;
  const size = content.bytes;
  const read = forwardReads(content);
  if (size < bytes) return `has ${size} of its ${bytes} bytes`;
  const reader = new SegmentReader(
    { read: (_name, position, length) => read(position, length) },
    segment,
    { bytes, skipsBadBlocks: false },
  );
  if (decodeSegmentHeader(number, await reader.bytes(0, SEGMENT_HEADER))?.seed !== seed)
    return 'has a damaged header, or is another segment';
  for (let position = SEGMENT_HEADER; position < bytes;) {
    const frame = await reader.frameAt(position);
    if (frame === undefined || frame.end > bytes) return `has a damaged frame at byte ${position}`;
    const whole = await reader.bytes(position, frame.end - position);
    for (const { operation, place } of frameEntries(frame)) {
      // The checksum of its proposal covers a shared value.
      if (operation.kind !== 'put' || place === undefined || isShared(frame, place)) continue;
      if (!isWholeValue(operation.key, whole.subarray(place.position - position), place.length))
        return `has a corrupt record at byte ${place.position}`;
    }
    position = frame.end;
  }
  return undefined;
}
