import { crc32c } from '../../../../stdx/crc32c.js';
import { FileDamage, unmasked, type FileCheck } from './file-check.js';
import { BLOCK_BYTES, hasRecordAfter, HEADER_BYTES, partAt } from './manifest.js';

/** The smallest unit that a disk writes atomically. */
const SECTOR_BYTES = 512;

/**
 * Checks LevelDB's write-ahead log, in which LevelDB silently skips a bad record and the rest of
 * its block. A power cut leaves a short file or sectors of zeros, so any other bad record is damage.
 * @throws FileDamage
 */
export function* checkWriteLog(bytes: number): FileCheck<void> {
  for (let offset = 0; offset < bytes; offset += BLOCK_BYTES) {
    const block = yield { offset, length: Math.min(BLOCK_BYTES, bytes - offset) };
    for (let at = 0; at + HEADER_BYTES <= block.length;) {
      const part = partAt(block, at);
      if (typeof part !== 'string') {
        at += HEADER_BYTES + part.content.length;
        continue;
      }
      if (hasEmptySector(block, at)) return;
      const isShort = part === 'cut off' && block.length < BLOCK_BYTES && !isWhole(block, at);
      if (isShort && !(yield* hasRecordAfter(block, at))) return;
      throw new FileDamage(`has a damaged record at byte ${offset + at}`);
    }
  }
}

/** Whether the record's checksum fits the rest of the block, so that only its length is wrong. */
function isWhole(block: Uint8Array, at: number): boolean {
  return crc32c(block.subarray(at + HEADER_BYTES - 1)) === unmasked(block, at);
}

function hasEmptySector(block: Uint8Array, from: number): boolean {
  for (let start = from; start < block.length;) {
    const end = start - (start % SECTOR_BYTES) + SECTOR_BYTES;
    if (block.subarray(start, end).every((byte) => byte === 0)) return true;
    start = end;
  }
  return false;
}
