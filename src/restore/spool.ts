import {
  readU16be,
  readU32be,
  readU48be,
  writeU16be,
  writeU32be,
  writeU48be,
} from '../stdx/bytes.js';
import { crc32c } from '../stdx/crc32c.js';
import {
  damagedWork,
  type KeptFile,
  type NewFile,
  type ScratchFile,
  type WorkFolder,
} from './work-folder.js';

export interface Item {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** `key length u16be | value length u32be`, followed by the key and the value. */
export const ITEM_HEADER = 6;
/** `length u32be | crc32c u32be`, followed by the items. */
const BLOCK_HEADER = 8;
/** `from u48be | to u48be | crc32c u32be`. */
const SECTION_ENTRY = 16;
const BLOCK_BYTES = 128 * 1024;

/** Items packed into one buffer, so that millions of them cost the garbage collector nothing. */
export class ItemBuffer {
  #bytes = new Uint8Array(1024);
  #length = 0;

  get length(): number {
    return this.#length;
  }

  /** The packed items, valid until the next change. */
  view(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  add({ key, value }: Item): void {
    const at = this.#length;
    const end = at + ITEM_HEADER + key.length + value.length;
    if (end > this.#bytes.length) {
      const larger = new Uint8Array(Math.ceil(1.5 * end));
      larger.set(this.view());
      this.#bytes = larger;
    }
    writeU16be(this.#bytes, at, key.length);
    writeU32be(this.#bytes, at + 2, value.length);
    this.#bytes.set(key, at + ITEM_HEADER);
    this.#bytes.set(value, end - value.length);
    this.#length = end;
  }

  clear(): void {
    this.#length = 0;
  }
}

/** Returns views of the packed item at an offset. */
export function itemAt(bytes: Uint8Array, at: number): Item {
  const valueAt = at + ITEM_HEADER + readU16be(bytes, at);
  return {
    key: bytes.subarray(at + ITEM_HEADER, valueAt),
    value: bytes.subarray(valueAt, valueAt + readU32be(bytes, at + 2)),
  };
}

/** Items that are read in order, in blocks that are not empty. */
export interface Run {
  blocks(): AsyncGenerator<Iterable<Item>, void, undefined>;
  close(): Promise<void>;
}

/** Writes items in blocks. */
class BlockWriter {
  readonly #file: Pick<ScratchFile, 'append'>;
  readonly #pending = new ItemBuffer();
  #sizeBytes = 0;

  constructor(file: Pick<ScratchFile, 'append'>) {
    this.#file = file;
  }

  /** The position of the next block. */
  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  /** Whether the caller should `flush` before it adds more. */
  get isFull(): boolean {
    return this.#pending.length >= BLOCK_BYTES;
  }

  add(item: Item): void {
    this.#pending.add(item);
  }

  /** Writes the added items as one block. */
  async flush(): Promise<void> {
    const { length } = this.#pending;
    if (length === 0) return;
    const block = new Uint8Array(BLOCK_HEADER + length);
    writeU32be(block, 0, length);
    writeU32be(block, 4, crc32c(this.#pending.view()));
    block.set(this.#pending.view(), BLOCK_HEADER);
    this.#pending.clear();
    this.#sizeBytes += block.length;
    await this.#file.append(block);
  }
}

/** A sequence of items in a temporary file, written once and then read. */
export class Spool extends BlockWriter implements Run {
  readonly #file: ScratchFile;

  constructor(file: ScratchFile) {
    super(file);
    this.#file = file;
  }

  blocks(): AsyncGenerator<Iterable<Item>, void, undefined> {
    return blocksOf(this.#file, 0, this.sizeBytes);
  }

  close(): Promise<void> {
    return this.#file.close();
  }
}

/** Writes a file of numbered sections, in ascending order. A table of their positions ends it. */
export class SectionWriter {
  readonly #file: NewFile;
  readonly #blocks: BlockWriter;
  readonly #table: Uint8Array;
  #section = 0;
  #from = 0;

  constructor(file: NewFile, sections: number) {
    this.#file = file;
    this.#blocks = new BlockWriter(file);
    this.#table = new Uint8Array(sections * SECTION_ENTRY);
  }

  /** Whether the caller must `flush` before it adds an item to this section. */
  needsFlush(section: number): boolean {
    return section !== this.#section || this.#blocks.isFull;
  }

  /** Writes the added items, and ends all sections before this one. */
  async flush(section: number): Promise<void> {
    await this.#blocks.flush();
    for (; this.#section < section; this.#section++) {
      const entry = this.#table.subarray(this.#section * SECTION_ENTRY);
      writeU48be(entry, 0, this.#from);
      this.#from = this.#blocks.sizeBytes;
      writeU48be(entry, 6, this.#from);
      writeU32be(entry, 12, crc32c(entry, 0, 12));
    }
  }

  add(item: Item): void {
    this.#blocks.add(item);
  }

  async commit(): Promise<void> {
    await this.flush(this.#table.length / SECTION_ENTRY);
    await this.#file.append(this.#table);
    await this.#file.commit();
  }
}

/** Opens one section of a file; undefined if it is empty. @throws KvError KV_IO_FAILED */
export async function openSection(
  folder: WorkFolder,
  name: string,
  { section, sections }: { readonly section: number; readonly sections: number },
): Promise<Run | undefined> {
  const file = await folder.open(name);
  if (file === undefined || file.sizeBytes < sections * SECTION_ENTRY) throw damagedWork();
  const tableAt = file.sizeBytes - sections * SECTION_ENTRY;
  const entry = await file.read(tableAt + section * SECTION_ENTRY, SECTION_ENTRY);
  const [from, to] = [readU48be(entry, 0), readU48be(entry, 6)];
  // In a truncated file, the entry of an earlier section could be in this place.
  const last = await file.read(file.sizeBytes - SECTION_ENTRY, SECTION_ENTRY);
  if (readU32be(entry, 12) !== crc32c(entry, 0, 12) || readU48be(last, 6) !== tableAt)
    throw damagedWork();
  if (from < to) return { blocks: () => blocksOf(file, from, to), close: () => file.close() };
  await file.close();
  return undefined;
}

async function* blocksOf(
  file: Pick<KeptFile, 'read'>,
  from: number,
  to: number,
): AsyncGenerator<Iterable<Item>, void, undefined> {
  for (let position = from; position < to;) {
    const header = await file.read(position, BLOCK_HEADER);
    const length = readU32be(header, 0);
    position += BLOCK_HEADER + length;
    if (length === 0 || position > to) throw damagedWork();
    const block = await file.read(position - length, length);
    if (crc32c(block) !== readU32be(header, 4)) throw damagedWork();
    yield itemsOf(block);
  }
}

function* itemsOf(block: Uint8Array): Generator<Item, void, undefined> {
  for (let at = 0; at < block.length;) {
    const item = itemAt(block, at);
    at += ITEM_HEADER + item.key.length + item.value.length;
    yield item;
  }
}
