import { open, type FileHandle } from 'node:fs/promises';
import { writeViaDraft } from '../../../../host/draft-file.js';
import { concatBytes } from '../../../../stdx/bytes.js';
import { crc32c } from '../../../../stdx/crc32c.js';
import type { TableBlock } from './check-table.js';
import { masked, TRAILER_BYTES } from './file-check.js';

/** A block with one restart point and no entries. */
const EMPTY_BLOCK = Uint8Array.of(0, 0, 0, 0, 1, 0, 0, 0);
const FOOTER_BYTES = 48;
const TABLE_MAGIC = Uint8Array.of(0x57, 0xfb, 0x80, 0x8b, 0x24, 0x75, 0x47, 0xdb);

type Part = readonly [offset: number, content: Uint8Array];

/** Durably overwrites blocks of a table with empty ones. */
export async function blankBlocks(path: string, blocks: readonly TableBlock[]): Promise<void> {
  const file = await open(path, 'r+');
  try {
    for (const { offset, length, blank } of blocks)
      await writePart(file, path, [offset, withTrailer(new Uint8Array(length).fill(blank))]);
    await file.sync();
  } finally {
    await file.close();
  }
}

/** Replaces a table with an empty one of the given size. The caller syncs the directory. */
export async function blankTable(path: string, sizeBytes: number): Promise<void> {
  const end = emptyTableEnd(sizeBytes);
  await writeViaDraft(path, { sync: 'always' }, (file) => writePart(file, path, end));
}

/** Returns an empty metaindex, an empty index and a footer. Nothing reads the bytes before them. */
function emptyTableEnd(tableBytes: number): Part {
  const block = withTrailer(EMPTY_BLOCK);
  const offset = tableBytes - FOOTER_BYTES - 2 * block.length;
  const footer = new Uint8Array(FOOTER_BYTES);
  const handles = [offset, EMPTY_BLOCK.length, offset + block.length, EMPTY_BLOCK.length];
  footer.set(handles.flatMap(varint));
  footer.set(TABLE_MAGIC, FOOTER_BYTES - TABLE_MAGIC.length);
  return [offset, concatBytes(block, block, footer)];
}

function withTrailer(content: Uint8Array): Uint8Array {
  const stored = concatBytes(content, new Uint8Array(TRAILER_BYTES));
  const sum = masked(crc32c(stored, 0, content.length + 1));
  new DataView(stored.buffer, stored.byteOffset).setUint32(content.length + 1, sum, true);
  return stored;
}

function varint(value: number): number[] {
  return value < 128 ? [value] : [128 + (value % 128), ...varint(Math.floor(value / 128))];
}

async function writePart(file: FileHandle, path: string, [offset, content]: Part): Promise<void> {
  const { bytesWritten } = await file.write(content, 0, content.length, offset);
  if (bytesWritten < content.length) throw new Error(`${path} cannot be written`);
}
