import { writeU16be, writeU32be, writeU48be } from '../../stdx/bytes.js';
import type { RecordHead } from './record.js';

/**
 * Identifies what a read returned: the namespace's id and, if the key has a value, the record's
 * version and checksum. Two records may share a version, and a namespace may be created again.
 */
export function etagOf(
  namespaceId: number,
  record: Pick<RecordHead, 'version' | 'checksum'> | undefined,
): Uint8Array {
  const etag = new Uint8Array(record === undefined ? 4 : 24);
  writeU32be(etag, 0, namespaceId);
  if (record === undefined) return etag;
  const { version, checksum } = record;
  writeU48be(etag, 4, version.ms);
  writeU16be(etag, 10, version.logical);
  writeU32be(etag, 12, version.writerHi);
  writeU32be(etag, 16, version.writerLo);
  writeU32be(etag, 20, checksum);
  return etag;
}
