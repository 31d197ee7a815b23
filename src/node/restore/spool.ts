import { readU16be, readU32be, writeU16be, writeU32be } from '../../stdx/bytes.js';

/** A temporary file. Closing it deletes it. */
export interface ScratchFile {
  append(bytes: Uint8Array): Promise<void>;
  read(position: number, length: number): Promise<Uint8Array>;
  close(): Promise<void>;
}

/** Creates a temporary file. Its owner closes the files that are left after a failure. */
export type Scratch = () => Promise<ScratchFile>;

export interface Item {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** `key length u16be | value length u32be`, followed by the key and the value. */
export const ITEM_HEADER = 6;
const BLOCK_HEADER = 4;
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

/** A sequence of items in a temporary file, written once and then read any number of times. */
export class Spool {
  readonly #file: ScratchFile;
  readonly #pending = new ItemBuffer();
  #sizeBytes = 0;

  constructor(file: ScratchFile) {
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
    block.set(this.#pending.view(), BLOCK_HEADER);
    this.#pending.clear();
    this.#sizeBytes += block.length;
    await this.#file.append(block);
  }

  /** Yields the blocks between two positions. No block is empty. */
  async *blocks(from = 0, to = this.#sizeBytes): AsyncGenerator<Iterable<Item>, void, undefined> {
    for (let position = from; position < to;) {
      const length = readU32be(await this.#file.read(position, BLOCK_HEADER), 0);
      yield itemsOf(await this.#file.read(position + BLOCK_HEADER, length));
      position += BLOCK_HEADER + length;
    }
  }

  close(): Promise<void> {
    return this.#file.close();
  }
}

function* itemsOf(block: Uint8Array): Generator<Item, void, undefined> {
  for (let at = 0; at < block.length;) {
    const item = itemAt(block, at);
    at += ITEM_HEADER + item.key.length + item.value.length;
    yield item;
  }
}
