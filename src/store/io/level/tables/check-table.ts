import { concatBytes } from '../../../../stdx/bytes.js';
import { crc32c } from '../../../../stdx/crc32c.js';
import {
  FileDamage,
  KEY_SUFFIX_BYTES,
  PART_BYTES,
  PAUSE,
  readU32le,
  TRAILER_BYTES,
  unmasked,
  VarintReader,
  type FileCheck,
  type FilePart,
} from './file-check.js';
import { uncompressed } from './snappy.js';

/** Two handles in 40 bytes, and the magic number. */
const FOOTER_BYTES = 48;
const HANDLES_BYTES = 40;
const MAGIC = [0x8b80fb57, 0xdb477524] as const;
/** Larger than any LevelDB table. Stops a corrupt length from exhausting memory. */
const INDEX_BYTES_MAX = 128 * 1024 * 1024;
/** Index entries to read before yielding to the event loop. */
const ENTRIES_AT_ONCE = 1_024;

/** A block of a table. */
export interface TableBlock extends FilePart {
  /** The fill byte that makes LevelDB ignore this block. */
  readonly blank: number;
  /** Offset of the block's entry in the index. */
  readonly entryAt: number;
}

/** An all-zero data or index block has no entries. */
const NO_ENTRIES = 0;
/** A filter filled with this byte excludes no key. An all-zero filter would exclude every key. */
const NO_FILTER = 0xff;

/**
 * Checks a whole table file.
 * @throws FileDamage, with `isReadable` set if only values are corrupt
 */
export function* checkTable(bytes: number): FileCheck<void> {
  let changed: TableBlock | undefined;
  yield* findDamage(bytes, (block, isReadable) => {
    if (!isReadable) refuse(block);
    changed ??= block;
  });
  if (changed !== undefined)
    throw new FileDamage(`has corrupt values in the block at byte ${changed.offset}`, true);
}

/** Receives a damaged block and whether LevelDB can still read its entries. */
type OnDamage = (block: TableBlock, isReadable: boolean) => void;

/**
 * Finds damage in a table file (see LevelDB's doc/table_format.md). Every byte must belong to the
 * footer or to a block with a valid checksum. Valid data blocks are not parsed.
 * @throws FileDamage if the damage makes the whole table unreadable
 */
export function* findDamage(bytes: number, onDamage: OnDamage): FileCheck<void> {
  const [metaindex, index] = yield* readFooter(bytes);
  const entries = yield* readWhole(index);
  const blocks = yield* blocksIn(entries, NO_ENTRIES);
  const filters = yield* filtersIn(metaindex, onDamage);
  for (const filter of filters) blocks.push(filter);
  let end = 0;
  for (const block of blocks) {
    refuseGap(end, block.offset);
    end = endOf(block);
  }
  // If the metaindex lists no filter, LevelDB never reads this region.
  if (filters.length > 0) refuseGap(end, metaindex.offset);
  const damaged = yield* damagedOf(blocks);
  for (const i of damaged) {
    const block = blocks[i]!;
    const before = i === 0 ? undefined : keyOf(blocks[i - 1]!, entries);
    const isData = block.blank === NO_ENTRIES;
    onDamage(block, isData && (yield* isInOrder(block, before, keyOf(block, entries))));
  }
}

/** Reads and verifies the index block of a table of this size. @throws FileDamage */
export function* readIndex(bytes: number): FileCheck<Uint8Array> {
  const [, index] = yield* readFooter(bytes);
  return yield* readWhole(index);
}

/** Reads and verifies the filter block, which is empty if there is none. @throws FileDamage */
export function* readFilters(bytes: number): FileCheck<Uint8Array> {
  const [metaindex] = yield* readFooter(bytes);
  const [filters] = yield* blocksIn(yield* readWhole(metaindex), NO_FILTER);
  return filters === undefined ? new Uint8Array(0) : yield* readWhole(filters);
}

/** Returns the metaindex block and the index block. */
function* readFooter(bytes: number): FileCheck<readonly [FilePart, FilePart]> {
  if (bytes < FOOTER_BYTES) throw new FileDamage('is too short to be a table');
  const footerAt = bytes - FOOTER_BYTES;
  const [metaindex, index] = handlesOfFooter(yield { offset: footerAt, length: FOOTER_BYTES });
  refuseGap(endOf(index), footerAt);
  refuseGap(endOf(metaindex), index.offset);
  return [metaindex, index];
}

/**
 * Returns a block's index key, which is at least every key in the block and below every key in the
 * next.
 */
function keyOf({ entryAt }: TableBlock, index: Uint8Array): Uint8Array {
  const fields = new VarintReader(index, entryAt);
  fields.varint();
  const keyBytes = fields.varint();
  fields.varint();
  return fields.take(keyBytes);
}

function* isInOrder(
  block: FilePart,
  before: Uint8Array | undefined,
  last: Uint8Array,
): FileCheck<boolean> {
  try {
    const { content } = yield* readBlock(block);
    return hasKeysInOrder(content, before, last);
  } catch (error) {
    if (error instanceof FileDamage) return false;
    throw error;
  }
}

function refuse({ offset }: FilePart): never {
  throw new FileDamage(`has a damaged block at byte ${offset}`);
}

function handlesOfFooter(footer: Uint8Array): readonly [FilePart, FilePart] {
  const isTable = MAGIC.every((word, i) => readU32le(footer, HANDLES_BYTES + 4 * i) === word);
  if (!isTable) throw new FileDamage('has no table footer');
  const fields = new VarintReader(footer, 0, HANDLES_BYTES);
  const handles = [handleOf(fields), handleOf(fields)] as const;
  if (footer.subarray(fields.position, HANDLES_BYTES).some((byte) => byte !== 0))
    throw new FileDamage('has a damaged footer');
  return handles;
}

function handleOf(fields: VarintReader): FilePart {
  return { offset: fields.varint(), length: fields.varint() };
}

function endOf({ offset, length }: FilePart): number {
  return offset + length + TRAILER_BYTES;
}

/**
 * Checks that blocks are contiguous, as LevelDB writes them. This also proves that each lies within
 * the file.
 */
function refuseGap(end: number, next: number): void {
  if (end !== next) throw new FileDamage(`has no block starting at byte ${end}`);
}

/**
 * Lists the filter blocks. Damage here is not fatal, because LevelDB can read a table without
 * filters.
 */
function* filtersIn(metaindex: FilePart, onDamage: OnDamage): FileCheck<TableBlock[]> {
  try {
    return yield* blocksIn(yield* readWhole(metaindex), NO_FILTER);
  } catch (error) {
    if (!(error instanceof FileDamage)) throw error;
    onDamage({ ...metaindex, blank: NO_ENTRIES, entryAt: 0 }, false);
    return [];
  }
}

/** Reads a block and verifies its checksum. @throws FileDamage */
function* readWhole(block: FilePart): FileCheck<Uint8Array> {
  const { content, isWhole } = yield* readBlock(block);
  if (!isWhole) refuse(block);
  return content;
}

/** @throws FileDamage if the block cannot be decoded */
function* readBlock(
  block: FilePart,
): FileCheck<{ readonly content: Uint8Array; readonly isWhole: boolean }> {
  if (block.length > INDEX_BYTES_MAX) throw new FileDamage('has an index that is too large');
  const stored = new Uint8Array(block.length + 1);
  const isWhole = yield* isLargeWhole(block, stored);
  const type = stored[block.length];
  const content = stored.subarray(0, -1);
  if (type === 0) return { content, isWhole };
  if (type === 1) return { content: yield* uncompressed(content), isWhole };
  throw new FileDamage(`has a block of unknown type at byte ${block.offset}`);
}

/** Returns the blocks that an index lists. */
function* blocksIn(index: Uint8Array, blank: number): FileCheck<TableBlock[]> {
  const blocks: TableBlock[] = [];
  if (index.length < 4) throw new FileDamage('has a truncated index');
  const restarts = readU32le(index, index.length - 4);
  const end = index.length - 4 - 4 * restarts;
  const fields = new VarintReader(index, 0, end);
  while (!fields.isAtEnd) {
    if (blocks.length % ENTRIES_AT_ONCE === ENTRIES_AT_ONCE - 1) yield PAUSE;
    const entryAt = fields.position;
    const shared = fields.varint();
    const keyBytes = fields.varint();
    const handleBytes = fields.varint();
    fields.skip(keyBytes);
    const handleEnd = fields.position + handleBytes;
    const { offset, length } = handleOf(fields);
    // Index keys are not prefix-compressed.
    if (shared > 0 || keyBytes < KEY_SUFFIX_BYTES || fields.position !== handleEnd)
      throw new FileDamage('has a damaged index entry');
    blocks.push({ offset, length, blank, entryAt });
  }
  return blocks;
}

/** Returns the indexes of blocks with a bad checksum. Reads small blocks in batches. */
function* damagedOf(blocks: readonly TableBlock[]): FileCheck<readonly number[]> {
  const damaged: number[] = [];
  let next = 0;
  while (next < blocks.length) {
    const first = blocks[next]!;
    let end = next + 1;
    while (end < blocks.length && endOf(blocks[end]!) - first.offset <= PART_BYTES) end += 1;
    const last = blocks[end - 1]!;
    const length = endOf(last) - first.offset;
    if (length > PART_BYTES) {
      if (!(yield* isLargeWhole(first))) damaged.push(next);
    } else {
      const part = yield { offset: first.offset, length };
      for (let i = next; i < end; i++)
        if (!isWholeIn(part, first.offset, blocks[i]!)) damaged.push(i);
    }
    next = end;
  }
  return damaged;
}

function isWholeIn(part: Uint8Array, partAt: number, block: FilePart): boolean {
  const start = block.offset - partAt;
  // The checksum also covers the type byte.
  const end = start + block.length + 1;
  return crc32c(part.subarray(start, end)) === unmasked(part, end);
}

/**
 * Verifies the checksum of a block of any size in parts, and copies the block and its type to
 * `content`.
 */
function* isLargeWhole(block: FilePart, content?: Uint8Array): FileCheck<boolean> {
  const summed = block.length + 1;
  let sum = 0;
  for (let at = 0; at < summed; at += PART_BYTES) {
    const length = Math.min(PART_BYTES, summed - at);
    const part = yield { offset: block.offset + at, length };
    sum = crc32c(part, sum);
    content?.set(part, at);
  }
  const stored = yield { offset: block.offset + summed, length: 4 };
  return sum === unmasked(stored, 0);
}

const DELETION = 0;
const VALUE = 1;

/**
 * Whether LevelDB can still read a data block: its entries parse, and their keys ascend from above
 * `before` up to `last`. A bad checksum on such a block means that only values or individual keys
 * are corrupt.
 */
export function hasKeysInOrder(
  content: Uint8Array,
  before?: Uint8Array,
  last?: Uint8Array,
): boolean {
  try {
    return readKeys(content, before, last);
  } catch (error) {
    if (error instanceof FileDamage) return false;
    throw error;
  }
}

function readKeys(content: Uint8Array, before?: Uint8Array, last?: Uint8Array): boolean {
  const restarts = content.length < 4 ? 0 : readU32le(content, content.length - 4);
  const end = content.length - 4 - 4 * restarts;
  if (restarts === 0 || end <= 0) return false;
  const fields = new VarintReader(content, 0, end);
  let previous: Uint8Array = new Uint8Array(0);
  let restart = 0;
  while (!fields.isAtEnd) {
    // LevelDB seeks to restart points, so those entries must hold full keys.
    const isRestart = readU32le(content, end + 4 * restart) === fields.position;
    const shared = fields.varint();
    const unshared = fields.varint();
    const valueBytes = fields.varint();
    if (shared > (isRestart ? 0 : previous.length)) return false;
    const rest = fields.take(unshared);
    fields.skip(valueBytes);
    const key = concatBytes(previous.subarray(0, shared), rest);
    const type = key[key.length - KEY_SUFFIX_BYTES];
    if (type !== VALUE && !(type === DELETION && valueBytes === 0)) return false;
    const earlier = restart === 0 ? before : previous;
    if (earlier !== undefined && compareKeys(earlier, key) >= 0) return false;
    previous = key;
    if (isRestart) restart += 1;
  }
  return restart === restarts && (last === undefined || compareKeys(previous, last) <= 0);
}

/** Orders by user key, then newest first. */
export function compareKeys(a: Uint8Array, b: Uint8Array): number {
  const endA = a.length - KEY_SUFFIX_BYTES;
  const endB = b.length - KEY_SUFFIX_BYTES;
  for (let i = 0; i < endA && i < endB; i++) if (a[i] !== b[i]) return a[i]! - b[i]!;
  if (endA !== endB) return endA - endB;
  for (let i = KEY_SUFFIX_BYTES - 1; i >= 0; i--) {
    const newer = b[endB + i]! - a[endA + i]!;
    if (newer !== 0) return newer;
  }
  return 0;
}
