import { readU32be } from '../../stdx/bytes.js';
import { crc32c } from '../../stdx/crc32c.js';
import { uncompress } from '../../stdx/snappy.js';
import type { SentCopy } from '../repair/repair-messages.js';

const CHECKSUM = 4;

/** Returns a record as it was written. A damaged compressed record is empty, and so corrupt. */
export function plainRecord({ dataKey, record, savedBytes = 0 }: SentCopy): Uint8Array {
  if (savedBytes === 0) return record;
  const end = record.length - CHECKSUM;
  const isWhole = end > 0 && readU32be(record, end) === crc32c(record, crc32c(dataKey), end);
  const plain = isWhole ? uncompress(record.subarray(0, end)) : undefined;
  return plain?.length === record.length + savedBytes ? plain : new Uint8Array(0);
}
