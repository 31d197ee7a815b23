import { compareBytes } from '../bytes.js';
import { Heap } from '../heap.js';
import type { ItemFormat } from './item-format.js';
import type { NextBlock } from './run-file.js';

/** The current item of one run. */
export class RunCursor {
  readonly #format: ItemFormat;
  readonly #next: NextBlock;
  readonly #rank: number;
  #block: Uint8Array = new Uint8Array(0);
  #at = 0;
  #keyEnd = 0;

  constructor(format: ItemFormat, next: NextBlock, rank: number) {
    this.#format = format;
    this.#next = next;
    this.#rank = rank;
  }

  get kind(): number {
    return this.#block[this.#at]!;
  }

  key(): Uint8Array {
    return this.#block.subarray(this.#at + this.#format.headerBytes, this.#keyEnd);
  }

  value(): Uint8Array {
    return this.#format.value(this.#block, this.#at);
  }

  hasKey(key: Uint8Array): boolean {
    const keyAt = this.#at + this.#format.headerBytes;
    if (this.#keyEnd - keyAt !== key.length) return false;
    for (let i = key.length - 1; i >= 0; i--) if (this.#block[keyAt + i] !== key[i]) return false;
    return true;
  }

  compare(other: RunCursor): number {
    const a = this.#block;
    const b = other.#block;
    let i = this.#at + this.#format.headerBytes;
    let j = other.#at + this.#format.headerBytes;
    for (; i < this.#keyEnd && j < other.#keyEnd; i++, j++) if (a[i] !== b[j]) return a[i]! - b[j]!;
    const longer = this.#keyEnd - i - (other.#keyEnd - j);
    if (longer !== 0) return longer;
    return this.#format.sortsValues
      ? compareBytes(this.value(), other.value())
      : this.#rank - other.#rank;
  }

  /** Moves to the next item. Returns false at the end of the block. */
  advance(): boolean {
    this.#at = this.#format.endOfItem(this.#block, this.#at);
    if (this.#at >= this.#block.length) return false;
    this.#keyEnd = this.#format.endOfKey(this.#block, this.#at);
    return true;
  }

  /** Moves to the next block. Returns false at the end of the run. */
  async load(): Promise<boolean> {
    const block = await this.#next();
    if (block === undefined) return false;
    this.#block = block;
    this.#at = 0;
    this.#keyEnd = this.#format.endOfKey(block, 0);
    return true;
  }
}

/** Merges runs into one sorted sequence. It waits only between blocks. */
export class RunMerge {
  readonly #cursors = new Heap<RunCursor>((a, b) => a.compare(b));

  /** Takes the runs in the order in which their items were added. */
  static async open(format: ItemFormat, runs: readonly NextBlock[]): Promise<RunMerge> {
    const merge = new RunMerge();
    for (const [rank, next] of runs.entries()) {
      const cursor = new RunCursor(format, next, rank);
      if (await cursor.load()) merge.#cursors.push(cursor);
    }
    return merge;
  }

  /** The first remaining item. */
  get first(): RunCursor | undefined {
    return this.#cursors.peek();
  }

  /** Drops the first item. If it returns false, call `load` before anything else. */
  advance(): boolean {
    if (this.first?.advance() !== true) return false;
    this.#cursors.sinkFirst();
    return true;
  }

  async load(): Promise<void> {
    if ((await this.first?.load()) === true) this.#cursors.sinkFirst();
    else this.#cursors.pop();
  }
}
