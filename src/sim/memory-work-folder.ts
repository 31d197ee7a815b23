import type { KeptFile, ScratchFile, WorkFolder } from '../restore/work-folder.js';
import { concatBytes } from '../stdx/bytes.js';

/** One process's view of a restore's temporary files. It counts the bytes that pass through it. */
export class MemoryWorkFolder implements WorkFolder {
  readonly #files: Map<string, Uint8Array>;
  readBytes = 0;
  writtenBytes = 0;

  constructor(files: Map<string, Uint8Array>) {
    this.#files = files;
  }

  readonly scratch = async (): Promise<ScratchFile> => {
    const chunks: Uint8Array[] = [];
    let whole: Uint8Array | undefined;
    return {
      append: this.#appender(chunks),
      ...this.#reader(() => (whole ??= concatBytes(...chunks))),
    };
  };

  readonly create: WorkFolder['create'] = async (name) => {
    const chunks: Uint8Array[] = [];
    const commit = async (): Promise<void> => void this.#files.set(name, concatBytes(...chunks));
    return { append: this.#appender(chunks), commit };
  };

  async open(name: string): Promise<KeptFile | undefined> {
    const bytes = this.#files.get(name);
    return bytes && { sizeBytes: bytes.length, ...this.#reader(() => bytes) };
  }

  async remove(name: string): Promise<void> {
    this.#files.delete(name);
  }

  #appender(chunks: Uint8Array[]): ScratchFile['append'] {
    return async (bytes) => {
      this.writtenBytes += bytes.length;
      chunks.push(bytes);
    };
  }

  #reader(content: () => Uint8Array): Omit<KeptFile, 'sizeBytes'> {
    return {
      read: async (position, length) => {
        this.readBytes += length;
        return new Uint8Array(content().subarray(position, position + length));
      },
      close: async () => undefined,
    };
  }
}
