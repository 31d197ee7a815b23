import { concatBytes } from '../../../../stdx/bytes.js';
import { crc32c } from '../../../../stdx/crc32c.js';
import {
  FileDamage,
  KEY_SUFFIX_BYTES,
  PAUSE,
  readU32le,
  unmasked,
  VarintReader,
  type FileCheck,
} from './file-check.js';

/**
 * A LevelDB log consists of blocks of this size that hold record fragments, each with a header (see
 * its doc/log_format.md).
 */
export const BLOCK_BYTES = 32 * 1024;
export const HEADER_BYTES = 7;
/** Bytes to checksum while searching for a record before yielding to the event loop. */
const SUMMED_AT_ONCE = 512 * 1024;
const FULL = 1;
const FIRST = 2;
const MIDDLE = 3;
const LAST = 4;

/** Field tags of a MANIFEST record. Only the table tags matter here. */
const TAG = {
  comparator: 1,
  logNumber: 2,
  nextFile: 3,
  lastSequence: 4,
  compactPointer: 5,
  deletedTable: 6,
  newTable: 7,
  previousLog: 9,
} as const;

/** A table as the MANIFEST lists it. */
export interface ListedTable {
  readonly number: number;
  readonly level: number;
  readonly bytes: number;
  /** Its first key with LevelDB's suffix, which orders the tables of a level. */
  readonly start: Uint8Array;
  /** Both are inclusive. */
  readonly firstKey: Uint8Array;
  readonly lastKey: Uint8Array;
}

export function tableName(number: number): string {
  return `${String(number).padStart(6, '0')}.ldb`;
}

/**
 * The live tables of a LevelDB according to its MANIFEST, which LevelDB appends to for each new
 * table.
 */
export class Manifest {
  /** By table number. */
  readonly tables = new Map<number, ListedTable>();
  /** The number of records read so far. */
  records = 0;
  /** Offset of the first unread record. */
  #position = 0;

  /** Reads the records appended since the last call. @throws FileDamage */
  *readOn(bytes: number): FileCheck<void> {
    let parts: Uint8Array[] = [];
    let at = this.#position;
    while (at + HEADER_BYTES <= bytes) {
      const length = Math.min(BLOCK_BYTES - (at % BLOCK_BYTES), bytes - at);
      const block = yield { offset: at, length };
      let inBlock = 0;
      while (inBlock + HEADER_BYTES <= length) {
        const part = partAt(block, inBlock);
        if (typeof part === 'string') {
          const isEnd = at + length === bytes;
          if (part === 'cut off' && isEnd && !(yield* hasRecordAfter(block, inBlock))) return;
          if (part === 'empty' && (yield* isEmptyFrom(at + inBlock, bytes))) return;
          throw new FileDamage(`has a damaged record at byte ${at + inBlock}`);
        }
        inBlock += HEADER_BYTES + part.content.length;
        // Copy, because the read buffer is reused.
        parts.push(part.content.slice());
        const isFirst = part.type === FULL || part.type === FIRST;
        if (isFirst !== (parts.length === 1))
          throw new FileDamage(`has a record fragment out of sequence before byte ${at + inBlock}`);
        if (part.type === FIRST || part.type === MIDDLE) continue;
        this.#apply(concatBytes(...parts));
        this.records += 1;
        parts = [];
        this.#position = at + inBlock;
      }
      at += length;
    }
  }

  #apply(record: Uint8Array): void {
    const fields = new VarintReader(record);
    while (!fields.isAtEnd) {
      const tag = fields.varint();
      switch (tag) {
        case TAG.comparator:
          fields.skip(fields.varint());
          break;
        case TAG.logNumber:
        case TAG.nextFile:
        case TAG.lastSequence:
        case TAG.previousLog:
          fields.varint();
          break;
        case TAG.compactPointer:
          fields.varint();
          fields.skip(fields.varint());
          break;
        case TAG.deletedTable:
          fields.varint();
          this.tables.delete(fields.varint());
          break;
        case TAG.newTable: {
          const table = readTable(fields);
          this.tables.set(table.number, table);
          break;
        }
        default:
          throw new FileDamage(`has a record with unknown tag ${tag}`);
      }
    }
  }
}

function readTable(fields: VarintReader): ListedTable {
  const level = fields.varint();
  const number = fields.varint();
  const bytes = fields.varint();
  // Copy, so that a table does not keep the whole record alive.
  const start = fields.take(fields.varint()).slice();
  const lastKey = fields.take(fields.varint()).slice(0, -KEY_SUFFIX_BYTES);
  return { number, level, bytes, start, firstKey: start.slice(0, -KEY_SUFFIX_BYTES), lastKey };
}

interface RecordPart {
  readonly type: number;
  readonly content: Uint8Array;
}

export function partAt(
  block: Uint8Array,
  at: number,
): RecordPart | 'cut off' | 'empty' | 'damaged' {
  const length = block[at + 4]! + block[at + 5]! * 256;
  const type = block[at + 6]!;
  const end = at + HEADER_BYTES + length;
  if (end > block.length) return 'cut off';
  if (type === 0 && length === 0 && readU32le(block, at) === 0) return 'empty';
  // The checksum also covers the type byte.
  if (type < FULL || type > LAST) return 'damaged';
  if (crc32c(block.subarray(at + HEADER_BYTES - 1, end)) !== unmasked(block, at)) return 'damaged';
  return { type, content: block.subarray(at + HEADER_BYTES, end) };
}

/**
 * Whether a valid record follows one that appears truncated. A truncated final record is a torn
 * write from a crash. If another record follows, the length is corrupt instead, and LevelDB would
 * silently continue from an older state.
 */
export function* hasRecordAfter(block: Uint8Array, start: number): FileCheck<boolean> {
  let summed = 0;
  for (let at = start + 1; at + HEADER_BYTES <= block.length; at++) {
    const part = partAt(block, at);
    if (typeof part !== 'string') return true;
    if (part === 'damaged') summed += block.length - at;
    if (summed < SUMMED_AT_ONCE) continue;
    summed = 0;
    yield PAUSE;
  }
  return false;
}

/**
 * Whether the rest of the file is zeros. A power failure can leave zeros in place of the last
 * record, on which nothing depends yet.
 */
function* isEmptyFrom(start: number, end: number): FileCheck<boolean> {
  for (let at = start; at < end; at += BLOCK_BYTES) {
    const part = yield { offset: at, length: Math.min(BLOCK_BYTES, end - at) };
    if (part.some((byte) => byte !== 0)) return false;
  }
  return true;
}
