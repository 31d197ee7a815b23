import { constants, open, type FileHandle } from 'node:fs/promises';
import { systemCode } from './file-errors.js';

/** Direct I/O needs positions, lengths and memory aligned to at most this. It is one Wasm page. */
const ALIGN_BYTES = 64 * 1024;
const WINDOW_PAGES = 16;

declare const WebAssembly:
  | { readonly Memory: new (size: { initial: number; maximum: number }) => { buffer: ArrayBuffer } }
  | undefined;

/**
 * A file that is read from its disk, not from the page cache, where the system has direct I/O.
 * Reads must not overlap.
 */
export class UncachedFile {
  readonly #file: FileHandle;
  readonly #window: Uint8Array;

  private constructor(file: FileHandle, window: Uint8Array) {
    this.#file = file;
    this.#window = window;
  }

  static async open(path: string): Promise<UncachedFile> {
    const window = 'O_DIRECT' in constants ? alignedWindow() : undefined;
    const direct = window && (await openDirect(path, window));
    if (window !== undefined && direct !== undefined) return new UncachedFile(direct, window);
    return new UncachedFile(await open(path, 'r'), new Uint8Array(WINDOW_PAGES * ALIGN_BYTES));
  }

  async size(): Promise<number> {
    return (await this.#file.stat()).size;
  }

  /** Returns the bytes at a position, which are fewer at the end of the file. */
  async read(position: number, length: number): Promise<Uint8Array> {
    const window = this.#window;
    const bytes = new Uint8Array(length);
    let filled = 0;
    while (filled < length) {
      const skipped = (position + filled) % ALIGN_BYTES;
      const pages = Math.min(WINDOW_PAGES, Math.ceil((skipped + length - filled) / ALIGN_BYTES));
      const from = position + filled - skipped;
      const { bytesRead } = await this.#file.read(window, 0, pages * ALIGN_BYTES, from);
      if (bytesRead <= skipped) break;
      const part = window.subarray(skipped, Math.min(bytesRead, skipped + length - filled));
      bytes.set(part, filled);
      filled += part.length;
    }
    return bytes.subarray(0, filled);
  }

  async close(): Promise<void> {
    await this.#file.close();
  }
}

/** Node.js has no other aligned memory. It is missing under `--jitless` and `ulimit -v`. */
function alignedWindow(): Uint8Array | undefined {
  if (typeof WebAssembly === 'undefined') return undefined;
  try {
    const memory = new WebAssembly.Memory({ initial: WINDOW_PAGES, maximum: WINDOW_PAGES });
    return new Uint8Array(memory.buffer);
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
}

/** A file system refuses direct I/O either when the file is opened or at the first read. */
async function openDirect(path: string, window: Uint8Array): Promise<FileHandle | undefined> {
  let file: FileHandle | undefined;
  try {
    file = await open(path, constants.O_RDONLY | constants.O_DIRECT);
    await file.read(window, 0, ALIGN_BYTES, 0);
    return file;
  } catch (error) {
    await file?.close();
    if (['EINVAL', 'ENOTSUP', 'EFAULT'].includes(systemCode(error))) return undefined;
    throw error;
  }
}
