import { concatBytes, readU32be, readU48be, writeU32be, writeU48be } from '../stdx/bytes.js';
import { crc32c } from '../stdx/crc32c.js';
import { ItemBuffer } from '../stdx/sort/item-buffer.js';
import { ItemFormat, type Item } from '../stdx/sort/item-format.js';
import { blockHeader, RunReader, type NextBlock } from '../stdx/sort/run-file.js';
import { RunMerge } from '../stdx/sort/run-merge.js';
import {
  damagedWork,
  type KeptFile,
  type NewFile,
  type ScratchFile,
  type WorkFolder,
} from './work-folder.js';

export const SPOOL_FORMAT = new ItemFormat({ hasKind: false, sortsValues: true });
/** `from u48be | to u48be | crc32c u32be`. */
const SECTION_ENTRY = 16;
const PAGE_ITEMS = 1024;
/** A larger item ends its page, which bounds the page's memory. */
const LARGE_BYTES = 16 * 1024;
export const BLOCK_BYTES = 128 * 1024;

/** Sorted items in a file. */
export interface Run {
  readonly next: NextBlock;
  close(): Promise<void>;
}

/** Writes items in blocks. */
export class BlockWriter {
  readonly #file: Pick<ScratchFile, 'append'>;
  readonly #pending = new ItemBuffer(SPOOL_FORMAT);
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
    return this.#pending.sizeBytes >= BLOCK_BYTES;
  }

  add({ key, value }: Item): void {
    this.#pending.add(key, value);
  }

  /** Writes the added items as one block. */
  async flush(): Promise<void> {
    if (this.#pending.sizeBytes > 0) await this.write(this.#pending.take());
  }

  async write(block: Uint8Array): Promise<void> {
    const stored = concatBytes(blockHeader(block), block);
    this.#sizeBytes += stored.length;
    await this.#file.append(stored);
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
  const from = readU48be(entry, 0);
  const to = readU48be(entry, 6);
  // In a truncated file, the entry of an earlier section could be in this place.
  const last = await file.read(file.sizeBytes - SECTION_ENTRY, SECTION_ENTRY);
  if (readU32be(entry, 12) !== crc32c(entry, 0, 12) || readU48be(last, 6) !== tableAt)
    throw damagedWork();
  if (from < to) return runIn(file, from, to);
  await file.close();
  return undefined;
}

/** The run in a part of a file. Closing it closes the file. */
export function runIn(file: Omit<KeptFile, 'sizeBytes'>, from: number, to: number): Run {
  const { next } = new RunReader({ from, to, read: file.read.bind(file), damaged: damagedWork });
  return { next, close: () => file.close() };
}

/** Merges runs into pages of items, then closes them. */
export async function* pagesOf(runs: readonly Run[]): AsyncGenerator<readonly Item[], void> {
  try {
    const merge = await RunMerge.open(
      SPOOL_FORMAT,
      runs.map(({ next }) => next),
    );
    const page: Item[] = [];
    for (let item = merge.first; item !== undefined; item = merge.first) {
      const value = item.value();
      if (page.push({ key: item.key(), value }) === PAGE_ITEMS || value.length > LARGE_BYTES)
        yield page.splice(0);
      if (!merge.advance()) await merge.load();
    }
    yield page;
  } finally {
    for (const run of runs) await run.close();
  }
}
