import { readU16be, readU32be, writeU16be, writeU32be } from '../../stdx/bytes.js';
import { crc32c } from '../../stdx/crc32c.js';
import { uncompress } from '../../stdx/snappy.js';
import { LIMITS } from '../limits.js';
import type { SentCopy } from '../repair/repair-messages.js';
import { DATA_KEY_HEADER, DATA_PREFIX } from './data-key.js';

const RUN_FORMAT = 1;
/** `key length u16be | record length u32be | saved bytes u32be`. */
const FIELDS = 10;
const CHECKSUM = 4;

/** Returns the length of the run that holds these records. */
export function runBytes(copies: readonly SentCopy[]): number {
  return copies.reduce(
    (sum, { dataKey, record }) => sum + FIELDS + dataKey.length + record.length,
    1,
  );
}

/**
 * Encodes records in the form in which stores hold them. `into` must have the length `runBytes`.
 *
 *     format u8 | (key length u16be | record length u32be | saved bytes u32be | data key | record)*
 *
 * A run has no checksum, because each record has one that covers its key.
 */
export function encodeRun(
  copies: readonly SentCopy[],
  into: Uint8Array = new Uint8Array(runBytes(copies)),
): Uint8Array {
  into[0] = RUN_FORMAT;
  let at = 1;
  for (const { dataKey, record, savedBytes = 0 } of copies) {
    writeU16be(into, at, dataKey.length);
    writeU32be(into, at + 2, record.length);
    writeU32be(into, at + 6, savedBytes);
    into.set(dataKey, at + FIELDS);
    into.set(record, at + FIELDS + dataKey.length);
    at += FIELDS + dataKey.length + record.length;
  }
  return into;
}

/** Returns views of a run's records, without verifying them, or undefined if it is malformed or too large. */
export function decodeRun(run: Uint8Array): SentCopy[] | undefined {
  if (run[0] !== RUN_FORMAT) return undefined;
  // The `subarray` of a Buffer is several times slower than a plain view.
  const { buffer, byteOffset, length } = run;
  const copies: SentCopy[] = [];
  let plainBytes = length;
  for (let at = 1; at < length;) {
    if (run[at + FIELDS] !== DATA_PREFIX) return undefined;
    const keyBytes = readU16be(run, at);
    const recordBytes = readU32be(run, at + 2);
    const savedBytes = readU32be(run, at + 6);
    const keyAt = byteOffset + at + FIELDS;
    at += FIELDS + keyBytes + recordBytes;
    plainBytes += savedBytes;
    if (at > length || keyBytes <= DATA_KEY_HEADER || plainBytes > LIMITS.peerReceiveBytes)
      return undefined;
    const dataKey = new Uint8Array(buffer, keyAt, keyBytes);
    const record = new Uint8Array(buffer, keyAt + keyBytes, recordBytes);
    copies.push(savedBytes === 0 ? { dataKey, record } : { dataKey, record, savedBytes });
  }
  return copies;
}

/** Returns a record as it was written. A damaged compressed record is empty, and so corrupt. */
export function plainRecord({ dataKey, record, savedBytes = 0 }: SentCopy): Uint8Array {
  if (savedBytes === 0) return record;
  const end = record.length - CHECKSUM;
  const isWhole = end > 0 && readU32be(record, end) === crc32c(record, crc32c(dataKey), end);
  const plain = isWhole ? uncompress(record.subarray(0, end)) : undefined;
  return plain?.length === record.length + savedBytes ? plain : new Uint8Array(0);
}
