import type { BackupSegment } from '../../core/backup/manifest.js';
import { UncachedFile } from '../../host/backup/uncached-file.js';
import { fileFailure, isMissing, systemCode } from '../../host/file-errors.js';
import {
  decodeSegmentHeader,
  frameEntries,
  isWholeValue,
  SEGMENT_HEADER,
  SegmentReader,
} from '../../store/api/format.js';

/**
 * Checks a segment's header, frames and values, whose checksums cover every byte. Returns the first
 * damage, worded to follow the file's name, or undefined.
 * @throws KvError KV_IO_FAILED if the file may be intact but cannot be read
 */
export async function verifySegment(
  path: string,
  segment: BackupSegment,
): Promise<string | undefined> {
  let file: UncachedFile | undefined;
  try {
    file = await UncachedFile.open(path);
    return await damageIn(file, segment);
  } catch (error) {
    if (isMissing(error)) return 'is missing';
    if (systemCode(error) === 'EIO') return 'has an unreadable block';
    throw fileFailure(`read ${path}`, error);
  } finally {
    await file?.close();
  }
}

async function damageIn(file: UncachedFile, segment: BackupSegment): Promise<string | undefined> {
  const { number, seed, bytes } = segment;
  const size = await file.size();
  if (size < bytes) return `has ${size} of its ${bytes} bytes`;
  const reader = new SegmentReader(
    { read: (_name, position, length) => file.read(position, length) },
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
      if (operation.kind !== 'put' || place === undefined) continue;
      if (!isWholeValue(operation.key, whole.subarray(place.position - position), place.length))
        return `has a corrupt record at byte ${place.position}`;
    }
    position = frame.end;
  }
  return undefined;
}
