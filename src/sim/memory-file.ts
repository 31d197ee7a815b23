import type { Survivors } from './survivors.js';

/** The unit that a disk writes atomically. */
const PAGE_BYTES = 4096;
const ZEROS = new Uint8Array(PAGE_BYTES);

/**
 * A file with separate cached and on-disk contents. After a failed sync they differ until the page
 * is rewritten, because the OS marks the page clean and later syncs skip it.
 */
export class MemoryFile {
  /** Copied on write, because copies of the file share them. Bytes past the end of the file are zeros. */
  readonly #pages: Uint8Array[] = [];
  /** The last page that was written, until a copy of the file shares it. */
  #unshared: Uint8Array | undefined;
  #bytes = 0;
  /** The on-disk contents of unsynced pages. */
  readonly #onDisk = new Map<number, Uint8Array>();
  #bytesOnDisk = 0;
  /** An unsynced truncation that may have reached the disk. */
  #cutOnDisk: number | undefined;

  get bytes(): number {
    return this.#bytes;
  }

  read(position: number, length: number): Uint8Array {
    const content = new Uint8Array(Math.max(0, Math.min(length, this.#bytes - position)));
    for (let found = 0; found < content.length;) {
      const [page, from] = placeOf(position + found);
      const part = this.#page(page).subarray(from, from + content.length - found);
      content.set(part, found);
      found += part.length;
    }
    return content;
  }

  /** Without `durable`, any part of the write may or may not reach the disk. */
  write(position: number, content: Uint8Array, durable: boolean): void {
    for (let written = 0; written < content.length;) {
      const [index, from] = placeOf(position + written);
      const before = this.#page(index);
      const part = content.subarray(written, written + PAGE_BYTES - from);
      const page = durable && before === this.#unshared ? before : before.slice();
      this.#unshared = page;
      page.set(part, from);
      while (this.#pages.length < index) this.#pages.push(ZEROS);
      this.#pages[index] = page;
      if (durable) this.#onDisk.delete(index);
      else this.#onDisk.getOrInsert(index, before);
      written += part.length;
    }
    this.#bytes = Math.max(this.#bytes, position + content.length);
    if (durable) this.#bytesOnDisk = this.#bytes;
    if (durable) this.#cutOnDisk = undefined;
  }

  /** Truncates the file. Without `durable`, the truncation can show only after a crash. */
  cut(bytes: number, durable: boolean): void {
    if (!durable) {
      this.#cutOnDisk = bytes;
      return;
    }
    this.#end(bytes);
    this.#bytesOnDisk = bytes;
    this.#cutOnDisk = undefined;
  }

  /** Simulates power loss: keeps the durable contents and some of the unsynced changes. */
  crash(survives: Survivors): void {
    for (const [index, page] of this.#onDisk) if (!survives('page')) this.#pages[index] = page;
    this.#onDisk.clear();
    let bytes = this.#bytesOnDisk;
    if (bytes < this.#bytes && survives('length')) bytes = this.#bytes;
    // The length may also cover only some of the new pages.
    while (bytes < this.#bytes && survives('length'))
      bytes = Math.min(this.#bytes, (placeOf(bytes)[0] + 1) * PAGE_BYTES);
    if (this.#cutOnDisk !== undefined && survives('length')) bytes = this.#cutOnDisk;
    this.cut(bytes, true);
  }

  copy(): MemoryFile {
    const copy = new MemoryFile();
    this.#unshared = undefined;
    copy.#pages.push(...this.#pages);
    copy.#bytes = this.#bytes;
    for (const [index, page] of this.#onDisk) copy.#onDisk.set(index, page);
    copy.#bytesOnDisk = this.#bytesOnDisk;
    copy.#cutOnDisk = this.#cutOnDisk;
    return copy;
  }

  #page(index: number): Uint8Array {
    return this.#pages[index] ?? ZEROS;
  }

  #end(bytes: number): void {
    const [last, from] = placeOf(bytes);
    this.#pages.length = Math.min(this.#pages.length, from > 0 ? last + 1 : last);
    for (const index of this.#onDisk.keys())
      if (index >= this.#pages.length) this.#onDisk.delete(index);
    if (last < this.#pages.length) this.#pages[last] = ended(this.#page(last), from);
    const onDisk = this.#onDisk.get(last);
    if (onDisk !== undefined) this.#onDisk.set(last, ended(onDisk, from));
    this.#bytes = bytes;
  }
}

/** The page index and offset of a position. */
function placeOf(position: number): readonly [page: number, from: number] {
  return [Math.floor(position / PAGE_BYTES), position % PAGE_BYTES];
}

/** A copy of the page, zeroed from `from` onward. */
function ended(page: Uint8Array, from: number): Uint8Array {
  return page.slice().fill(0, from);
}
