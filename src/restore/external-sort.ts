import { readU16be } from '../stdx/bytes.js';
import { ItemBuffer } from '../stdx/sort/item-buffer.js';
import type { Item } from '../stdx/sort/item-format.js';
import {
  BLOCK_BYTES,
  BlockWriter,
  pagesOf,
  runIn,
  SectionWriter,
  SPOOL_FORMAT,
  type Run,
} from './spool.js';
import type { NewFile, Scratch } from './work-folder.js';

interface SortLimits {
  /** Bytes that are sorted in memory. */
  readonly runBytes: number;
  /** Runs of one size that are merged into a longer one. Each holds one block in memory. */
  readonly fanIn: number;
}

const SORT_LIMITS: SortLimits = { runBytes: 16 * 1024 * 1024, fanIn: 128 };

/** Sorts more items than fit in memory, by key and then by value. */
export class ExternalSort {
  readonly #scratch: Scratch;
  readonly #limits: SortLimits;
  readonly #buffer = new ItemBuffer(SPOOL_FORMAT);
  /** The sorted runs, by how often their items were merged. */
  readonly #levels: Run[][] = [];
  #count = 0;

  constructor(scratch: Scratch, limits = SORT_LIMITS) {
    this.#scratch = scratch;
    this.#limits = limits;
  }

  get count(): number {
    return this.#count;
  }

  /** Whether the caller should `spill` before it adds more. */
  get isFull(): boolean {
    return this.#buffer.sizeBytes >= this.#limits.runBytes;
  }

  add({ key, value }: Item): void {
    this.#buffer.add(key, value);
    this.#count += 1;
  }

  /** Moves the items in memory to a sorted run on disk. */
  async spill(): Promise<void> {
    const file = await this.#scratch();
    const run = new BlockWriter(file);
    for (const block of this.#buffer.drain(BLOCK_BYTES)) await run.write(block);
    await this.#keep(runIn(file, 0, run.sizeBytes), 0);
  }

  /** Adds items that are already sorted. `count` leaves them out. */
  async addRun(run: Run): Promise<void> {
    await this.#keep(run, 0);
  }

  /** Yields all items in order, in pages. Call it once. */
  async *sorted(): AsyncGenerator<readonly Item[], void, undefined> {
    if (this.#buffer.sizeBytes > 0) await this.spill();
    yield* pagesOf(this.#levels.flat());
  }

  /** Instead of `sorted`, writes each item to the section that its key starts with, as u16be. */
  async writeSections(target: NewFile, sections: number): Promise<void> {
    const file = new SectionWriter(target, sections);
    for await (const page of this.sorted())
      for (const item of page) {
        const section = readU16be(item.key, 0);
        if (file.needsFlush(section)) await file.flush(section);
        file.add(item);
      }
    await file.commit();
  }

  async #keep(run: Run, level: number): Promise<void> {
    const runs = (this.#levels[level] ??= []);
    if (runs.push(run) < this.#limits.fanIn) return;
    const file = await this.#scratch();
    const longer = new BlockWriter(file);
    for await (const page of pagesOf(runs.splice(0)))
      for (const item of page) {
        longer.add(item);
        if (longer.isFull) await longer.flush();
      }
    await longer.flush();
    await this.#keep(runIn(file, 0, longer.sizeBytes), level + 1);
  }
}
