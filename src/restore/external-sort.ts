import { compareBytes } from '../stdx/bytes.js';
import { Heap } from '../stdx/heap.js';
import { ITEM_HEADER, itemAt, ItemBuffer, Spool, type Item, type Run } from './spool.js';
import type { Scratch } from './work-folder.js';

interface SortLimits {
  /** Bytes that are sorted in memory. */
  readonly runBytes: number;
  /** Runs of one size that are merged into a longer one. Each holds one block in memory. */
  readonly fanIn: number;
}

const SORT_LIMITS: SortLimits = { runBytes: 16 * 1024 * 1024, fanIn: 128 };
const PAGE_ITEMS = 1024;

/** Sorts more items than fit in memory, by key and then by value. */
export class ExternalSort {
  readonly #scratch: Scratch;
  readonly #limits: SortLimits;
  readonly #buffer = new ItemBuffer();
  #offsets: number[] = [];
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
    return this.#buffer.length >= this.#limits.runBytes;
  }

  add(item: Item): void {
    this.#offsets.push(this.#buffer.length);
    this.#buffer.add(item);
    this.#count += 1;
  }

  /** Moves the items in memory to a sorted run on disk. */
  async spill(): Promise<void> {
    const bytes = this.#buffer.view();
    const run = new Spool(await this.#scratch());
    for (const at of this.#offsets.sort((a, b) => comparePacked(bytes, a, b))) {
      run.add(itemAt(bytes, at));
      if (run.isFull) await run.flush();
    }
    this.#offsets = [];
    this.#buffer.clear();
    await run.flush();
    await this.#keep(run, 0);
  }

  /** Adds items that are already sorted. `count` leaves them out. */
  async addRun(run: Run): Promise<void> {
    await this.#keep(run, 0);
  }

  /** Yields all items in order, in pages. Call it once. */
  async *sorted(): AsyncGenerator<readonly Item[], void, undefined> {
    if (this.#offsets.length > 0) await this.spill();
    yield* merged(this.#levels.flat());
  }

  async #keep(run: Run, level: number): Promise<void> {
    const runs = (this.#levels[level] ??= []);
    if (runs.push(run) < this.#limits.fanIn) return;
    const longer = new Spool(await this.#scratch());
    for await (const page of merged(runs.splice(0)))
      for (const item of page) {
        longer.add(item);
        if (longer.isFull) await longer.flush();
      }
    await longer.flush();
    await this.#keep(longer, level + 1);
  }
}

function compareItems(a: Item, b: Item): number {
  return compareBytes(a.key, b.key) || compareBytes(a.value, b.value);
}

/** Like `compareItems`, but allocates nothing if the keys differ. */
function comparePacked(bytes: Uint8Array, a: number, b: number): number {
  const shared = Math.min((bytes[a]! << 8) | bytes[a + 1]!, (bytes[b]! << 8) | bytes[b + 1]!);
  for (let at = ITEM_HEADER; at < ITEM_HEADER + shared; at++) {
    const difference = bytes[a + at]! - bytes[b + at]!;
    if (difference !== 0) return difference;
  }
  return compareItems(itemAt(bytes, a), itemAt(bytes, b));
}

interface Cursor {
  readonly blocks: AsyncIterator<Iterable<Item>>;
  readonly items: Iterator<Item>;
  readonly item: Item;
}

/** Merges sorted runs, then deletes them. */
async function* merged(runs: readonly Run[]): AsyncGenerator<readonly Item[], void, undefined> {
  const heap = new Heap<Cursor>((a, b) => compareItems(a.item, b.item));
  const advance = (blocks: Cursor['blocks'], items: Cursor['items']): boolean => {
    const next = items.next();
    if (next.done !== true) heap.push({ blocks, items, item: next.value });
    return next.done !== true;
  };
  const refill = async (blocks: Cursor['blocks']): Promise<void> => {
    const block = await blocks.next();
    if (block.done !== true) advance(blocks, block.value[Symbol.iterator]());
  };
  for (const run of runs) await refill(run.blocks());
  const page: Item[] = [];
  for (let min = heap.pop(); min !== undefined; min = heap.pop()) {
    if (page.push(min.item) === PAGE_ITEMS) yield page.splice(0);
    if (!advance(min.blocks, min.items)) await refill(min.blocks);
  }
  yield page;
  for (const run of runs) await run.close();
}
