import { KvError } from '../../../core/errors.js';
import type { LogFolder } from '../../../env/storage.js';
import { StoreDamage } from '../../../env/store-damage.js';
import { concatBytes, readU32be, writeU32be } from '../../../stdx/bytes.js';
import { crc32c } from '../../../stdx/crc32c.js';
import { runFileName } from '../segment.js';
import { CHANGE_HEADER, endOfChange, endOfKey } from './change-buffer.js';

/** A block is stored as `length u32be | crc32c u32be | changes`. */
const BLOCK_HEADER = 8;
/** Blocks for each synced write. */
const BLOCKS_AT_ONCE = 16;
const NOTHING = new Uint8Array(0);

/** A temporary file of sorted changes. */
export interface RunFile {
  readonly bytes: number;
  /** The first block that may hold changes that are not in the index. */
  readonly position: number;
}

/** A run file is missing or damaged. The log is not affected. */
export class RunDamage extends KvError {
  constructor(name: string) {
    super(
      'KV_STORE_FAILED',
      `The temporary file ${name} of the index rebuild is damaged. No data is lost: check the disk, then start the node again`,
    );
  }
}

/** Writes a run, and resolves when it is durable. */
export async function writeRun(
  files: LogFolder,
  number: number,
  blocks: Iterable<Uint8Array>,
): Promise<RunFile> {
  const name = runFileName(number);
  await files.create(name, NOTHING);
  const parts: Uint8Array[] = [];
  let bytes = 0;
  const write = async (): Promise<void> => {
    const content = concatBytes(...parts.splice(0));
    await files.write(name, bytes, content);
    bytes += content.length;
  };
  for (const block of blocks) {
    if (parts.length >= 2 * BLOCKS_AT_ONCE) await write();
    const header = new Uint8Array(BLOCK_HEADER);
    writeU32be(header, 0, block.length);
    writeU32be(header, 4, crc32c(block));
    parts.push(header, block);
  }
  await write();
  return { bytes, position: 0 };
}

/** Returns the next block of a run, or undefined at its end. */
type NextBlock = () => Promise<Uint8Array | undefined>;

/** Reads the blocks of a run file, and tracks where a restart would continue. */
export class RunReader {
  readonly #files: LogFolder;
  readonly #name: string;
  readonly #bytes: number;
  #position: number;
  #nextPosition: number;
  /** The header at `#nextPosition`, which is read with the block before it. */
  #header: Uint8Array | undefined;

  constructor(files: LogFolder, number: number, { bytes, position }: RunFile) {
    this.#files = files;
    this.#name = runFileName(number);
    this.#bytes = bytes;
    this.#position = this.#nextPosition = position;
  }

  get file(): RunFile {
    return { bytes: this.#bytes, position: this.#position };
  }

  /** @throws RunDamage */
  readonly next: NextBlock = async () => {
    const position = (this.#position = this.#nextPosition);
    if (position >= this.#bytes) return undefined;
    const header = this.#header ?? (await this.#read(position, BLOCK_HEADER));
    const length = readU32be(header, 0);
    this.#nextPosition = position + BLOCK_HEADER + length;
    if (this.#nextPosition > this.#bytes) throw new RunDamage(this.#name);
    const ahead = Math.min(BLOCK_HEADER, this.#bytes - this.#nextPosition);
    const content = await this.#read(position + BLOCK_HEADER, length + ahead);
    if (length === 0 || crc32c(content, 0, length) !== readU32be(header, 4))
      throw new RunDamage(this.#name);
    this.#header = content.subarray(length);
    return content.subarray(0, length);
  };

  async #read(position: number, length: number): Promise<Uint8Array> {
    try {
      const content = await this.#files.read(this.#name, position, length);
      if (content.length === length) return content;
    } catch (error) {
      if (!(error instanceof StoreDamage)) throw error;
    }
    throw new RunDamage(this.#name);
  }
}

/** The current change of one run. */
export class RunCursor {
  readonly #next: NextBlock;
  readonly #rank: number;
  #block: Uint8Array = NOTHING;
  #at = 0;
  #keyEnd = 0;

  constructor(next: NextBlock, rank: number) {
    this.#next = next;
    this.#rank = rank;
  }

  get kind(): number {
    return this.#block[this.#at]!;
  }

  key(): Uint8Array {
    return this.#block.subarray(this.#at + CHANGE_HEADER, this.#keyEnd);
  }

  value(): Uint8Array {
    return this.#block.subarray(this.#keyEnd, endOfChange(this.#block, this.#at));
  }

  hasKey(key: Uint8Array): boolean {
    const keyAt = this.#at + CHANGE_HEADER;
    if (this.#keyEnd - keyAt !== key.length) return false;
    for (let i = key.length - 1; i >= 0; i--) if (this.#block[keyAt + i] !== key[i]) return false;
    return true;
  }

  isBefore(other: RunCursor): boolean {
    const a = this.#block;
    const b = other.#block;
    let i = this.#at + CHANGE_HEADER;
    let j = other.#at + CHANGE_HEADER;
    for (; i < this.#keyEnd && j < other.#keyEnd; i++, j++) if (a[i] !== b[j]) return a[i]! < b[j]!;
    const longer = this.#keyEnd - i - (other.#keyEnd - j);
    return longer === 0 ? this.#rank < other.#rank : longer < 0;
  }

  /** Moves to the next change. Returns false at the end of the block. */
  advance(): boolean {
    this.#at = endOfChange(this.#block, this.#at);
    if (this.#at >= this.#block.length) return false;
    this.#keyEnd = endOfKey(this.#block, this.#at);
    return true;
  }

  /** Moves to the next block. Returns false at the end of the run. */
  async load(): Promise<boolean> {
    const block = await this.#next();
    if (block === undefined) return false;
    this.#block = block;
    this.#at = 0;
    this.#keyEnd = endOfKey(block, 0);
    return true;
  }
}

/** Merges runs into one sequence, by key and then in log order. It waits only between blocks. */
export class RunMerge {
  /** A min-heap. */
  readonly #cursors: RunCursor[] = [];

  /** Takes the runs in log order. */
  static async open(runs: readonly NextBlock[]): Promise<RunMerge> {
    const merge = new RunMerge();
    for (const [rank, next] of runs.entries()) {
      const cursor = new RunCursor(next, rank);
      if (await cursor.load()) merge.#cursors.push(cursor);
    }
    merge.#cursors.sort((a, b) => (a.isBefore(b) ? -1 : 1));
    return merge;
  }

  /** The first remaining change. */
  get first(): RunCursor | undefined {
    return this.#cursors[0];
  }

  /** Drops the first change. If it returns false, call `load` before anything else. */
  advance(): boolean {
    if (!this.#cursors[0]!.advance()) return false;
    this.#sink();
    return true;
  }

  async load(): Promise<void> {
    const cursors = this.#cursors;
    if (!(await cursors[0]!.load())) {
      const last = cursors.pop();
      if (last === undefined || cursors.length === 0) return;
      cursors[0] = last;
    }
    this.#sink();
  }

  #sink(): void {
    const cursors = this.#cursors;
    const sinking = cursors[0]!;
    let at = 0;
    for (let child = 1; child < cursors.length; child = 2 * at + 1) {
      if (child + 1 < cursors.length && cursors[child + 1]!.isBefore(cursors[child]!)) child += 1;
      if (sinking.isBefore(cursors[child]!)) break;
      cursors[at] = cursors[child]!;
      at = child;
    }
    cursors[at] = sinking;
  }
}
