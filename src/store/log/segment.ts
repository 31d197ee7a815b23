import { readU32be, writeU32be } from '../../stdx/bytes.js';
import { crc32c } from '../../stdx/crc32c.js';

/** The ASCII bytes `kvsg`, followed in the header by the segment format. */
const MAGIC = 0x6b767367;
const FORMAT = 1;
export const SALT_BYTES = 8;

/** Bytes of a segment file before its first frame: `magic u32be | format u32be | number u32be | salt | crc32c u32be`. */
export const SEGMENT_HEADER = 12 + SALT_BYTES + 4;

/** Identifies one file of the record log. */
export interface SegmentId {
  readonly number: number;
  /**
   * The checksum of the segment's random salt. It seeds frame checksums, so a frame from another
   * file fails validation.
   */
  readonly seed: number;
}

export function segmentName(number: number): string {
  return `${number}.seg`;
}

export function keyFileName(number: number): string {
  return `${number}.keys`;
}

/** A temporary file of an index rebuild. */
export function runFileName(number: number): string {
  return `${number}.run`;
}

export function encodeSegmentHeader(number: number, salt: Uint8Array): Uint8Array {
  const header = new Uint8Array(SEGMENT_HEADER);
  writeU32be(header, 0, MAGIC);
  writeU32be(header, 4, FORMAT);
  writeU32be(header, 8, number);
  header.set(salt.subarray(0, SALT_BYTES), 12);
  writeU32be(header, 12 + SALT_BYTES, crc32c(header.subarray(0, 12 + SALT_BYTES)));
  return header;
}

/** Decodes a segment header. Returns undefined if it is damaged or belongs to another segment. */
export function decodeSegmentHeader(number: number, header: Uint8Array): SegmentId | undefined {
  if (header.length < SEGMENT_HEADER) return undefined;
  const checksum = readU32be(header, 12 + SALT_BYTES);
  const isWhole =
    readU32be(header, 0) === MAGIC &&
    readU32be(header, 4) === FORMAT &&
    readU32be(header, 8) === number &&
    checksum === crc32c(header.subarray(0, 12 + SALT_BYTES));
  return isWhole ? { number, seed: crc32c(header.subarray(12, 12 + SALT_BYTES)) } : undefined;
}
