import { readU32be, writeU32be } from '../bytes.js';
import { crc32c } from '../crc32c.js';

/** A run is a sequence of sorted blocks, each stored as `length u32be | crc32c u32be | items`. */
const BLOCK_HEADER = 8;

/** Returns the next block of a run, which is not empty, or undefined at its end. */
export type NextBlock = () => Promise<Uint8Array | undefined>;

/** The part of a file that holds a run. */
interface StoredRun {
  readonly from: number;
  readonly to: number;
  readonly read: (position: number, length: number) => Promise<Uint8Array>;
  /** Builds the error for a block that is not as it was written. */
  readonly damaged: () => Error;
}

export function blockHeader(block: Uint8Array): Uint8Array {
  const header = new Uint8Array(BLOCK_HEADER);
  writeU32be(header, 0, block.length);
  writeU32be(header, 4, crc32c(block));
  return header;
}

/** Reads and verifies the blocks of a run. */
export class RunReader {
  readonly #run: StoredRun;
  #position: number;
  #nextPosition: number;
  /** The header at `#nextPosition`, which is read with the block before it. */
  #header: Uint8Array | undefined;

  constructor(run: StoredRun) {
    this.#run = run;
    this.#position = this.#nextPosition = run.from;
  }

  /** The start of the current block, where a restart would continue. */
  get position(): number {
    return this.#position;
  }

  readonly next: NextBlock = async () => {
    const { to, damaged } = this.#run;
    const position = (this.#position = this.#nextPosition);
    if (position >= to) return undefined;
    const header = this.#header ?? (await this.#read(position, BLOCK_HEADER));
    const length = readU32be(header, 0);
    this.#nextPosition = position + BLOCK_HEADER + length;
    if (this.#nextPosition > to) throw damaged();
    const ahead = Math.min(BLOCK_HEADER, to - this.#nextPosition);
    const content = await this.#read(position + BLOCK_HEADER, length + ahead);
    if (length === 0 || crc32c(content, 0, length) !== readU32be(header, 4)) throw damaged();
    this.#header = content.subarray(length);
    return content.subarray(0, length);
  };

  async #read(position: number, length: number): Promise<Uint8Array> {
    const content = await this.#run.read(position, length);
    if (content.length !== length) throw this.#run.damaged();
    return content;
  }
}
