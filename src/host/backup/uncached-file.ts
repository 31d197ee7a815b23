import { constants, open, type FileHandle } from 'node:fs/promises';
import { errorCode } from '../../stdx/as-error.js';

/** Direct I/O needs positions, lengths and memory aligned to at most this. It is one Wasm page. */
const ALIGN_BYTES = 64 * 1024;
const WINDOW_PAGES = 16;
/** The windows of closed files. New ones for each file would bring on full garbage collections. */
const spare: Uint8Array[] = [];

declare const WebAssembly:
  | { readonly Memory: new (size: { initial: number; maximum: number }) => { buffer: ArrayBuffer } }
  | undefined;

/**
 * A file that is read from its disk, not from the page cache, where the system has direct I/O.
 * Reads must not overlap.
 */
export class UncachedFile {
  readonly #file: FileHandle;
  /** Undefined if the page cache will do. */
  readonly #window: Uint8Array | undefined;

  private constructor(file: FileHandle, window?: Uint8Array) {
    this.#file = file;
    this.#window = window;
  }

  static async open(path: string, isUncached = true): Promise<UncachedFile> {
    if (!isUncached) return new UncachedFile(await open(path, 'r'));
    const window = spare.pop() ?? alignedWindow() ?? new Uint8Array(WINDOW_PAGES * ALIGN_BYTES);
    const direct = 'O_DIRECT' in constants ? await openDirect(path, window) : undefined;
    return new UncachedFile(direct ?? (await open(path, 'r')), window);
  }

  async size(): Promise<number> {
    return (await this.#file.stat()).size;
  }

  /** Returns up to `length` bytes, and none at the end. They are valid until the next call. */
  async borrow(position: number, length: number): Promise<Uint8Array> {
    if (this.#window === undefined) {
      const { buffer, bytesRead } = await this.#file.read(new Uint8Array(length), { position });
      return buffer.subarray(0, bytesRead);
    }
    const skipped = position % ALIGN_BYTES;
    const size = ALIGN_BYTES * Math.min(WINDOW_PAGES, Math.ceil((skipped + length) / ALIGN_BYTES));
    const { bytesRead } = await this.#file.read(this.#window, 0, size, position - skipped);
    return this.#window.subarray(skipped, Math.min(bytesRead, skipped + length));
  }

  /** Call it once. */
  async close(): Promise<void> {
    await this.#file.close();
    if (this.#window !== undefined) spare.push(this.#window);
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

/** A file system refuses direct I/O, or unaligned memory, on opening or at the first read. */
async function openDirect(path: string, window: Uint8Array): Promise<FileHandle | undefined> {
  let file: FileHandle | undefined;
  try {
    file = await open(path, constants.O_RDONLY | constants.O_DIRECT);
    await file.read(window, 0, ALIGN_BYTES, 0);
    return file;
  } catch (error) {
    await file?.close();
    if (['EINVAL', 'ENOTSUP', 'EFAULT'].includes(errorCode(error))) return undefined;
    throw error;
  }
}
