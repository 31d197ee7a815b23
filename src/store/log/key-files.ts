import type { LogFolder } from '../../env/storage.js';
import { StoreDamage } from '../../env/store-damage.js';
import { asError } from '../../stdx/as-error.js';
import { SpareBuffer } from '../../stdx/spare-buffer.js';
import type { LogLimits } from './log-limits.js';
import { keyFileName } from './segment.js';

/** Maximum bytes per write. Larger writes would delay log syncs. */
const WRITE_BYTES = 256 * 1024;

export interface KeyFilesParts {
  readonly files: LogFolder;
  readonly limits: LogLimits;
  readonly compression?: { readonly savedBytes: number | undefined };
  /** Lengths of the existing key files, by segment number. */
  readonly lengths: ReadonlyMap<number, number>;
}

/**
 * Writes `N.keys` beside each sealed segment of large values: its frames without their bodies. A rebuild and the collector read
 * that instead of the segment. The file is disposable; each frame keeps its checksum, and readers fall back to the segment.
 */
export class KeyFiles {
  readonly #parts: KeyFilesParts;
  readonly #lengths: Map<number, number>;
  readonly #spare = new SpareBuffer();
  #totalBytes = 0;
  /** The key file of the active segment; undefined when it gets none. */
  #buffer: Uint8Array | undefined;
  #buffered = 0;
  #writing: Promise<void> = Promise.resolve();
  #failure: Error | undefined;

  constructor(parts: KeyFilesParts) {
    this.#parts = parts;
    this.#lengths = new Map(parts.lengths);
    for (const bytes of parts.lengths.values()) this.#totalBytes += bytes;
  }

  get totalBytes(): number {
    return this.#totalBytes;
  }

  /** The length of a segment's key file, or 0. */
  lengthOf(segment: number): number {
    return this.#lengths.get(segment) ?? 0;
  }

  /** Starts the key file of an empty segment that will grow to about `segmentBytes`. */
  begin(segmentBytes: number): void {
    const { limits, compression } = this.#parts;
    // Compression shrinks only the bodies, and a rebuild should still not have to read them.
    const share = limits.keyFileShare * ((compression?.savedBytes ?? 0) > 0 ? 2 : 1);
    this.#buffer = this.#spare.take(Math.floor(segmentBytes * share));
    this.#buffered = 0;
  }

  /** Adds a frame's header and directory. @throws KvError KV_STORE_FAILED when an earlier file could not be written */
  add(head: Uint8Array): void {
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#buffer !== undefined && this.#buffered + head.length > this.#buffer.length) {
      this.#spare.give(this.#buffer);
      this.#buffer = undefined;
    }
    this.#buffer?.set(head, this.#buffered);
    this.#buffered += head.length;
  }

  /** Writes the key file of the active segment in the background. */
  seal(segment: number): void {
    const content = this.#buffer?.subarray(0, this.#buffered);
    this.#buffer = undefined;
    if (content === undefined) return;
    this.#writing = this.#writing
      .then(() => this.#write(segment, content))
      .catch((error: unknown) => {
        this.#failure ??= asError(error);
      });
  }

  /** Resolves when no key file is being written. */
  async idle(): Promise<void> {
    await this.#writing;
  }

  async remove(segment: number): Promise<void> {
    await this.idle();
    this.#totalBytes -= this.lengthOf(segment);
    if (!this.#lengths.delete(segment)) return;
    const { files } = this.#parts;
    try {
      await files.read(keyFileName(segment), 0, 1);
    } catch (error) {
      // The file was deleted manually, and a failed removal would stop the log. If it is only
      // unreadable, the next startup removes it.
      if (error instanceof StoreDamage) return;
      throw error;
    }
    await files.remove(keyFileName(segment));
  }

  async #write(segment: number, content: Uint8Array): Promise<void> {
    const { files } = this.#parts;
    const name = keyFileName(segment);
    await files.create(name, content.subarray(0, WRITE_BYTES));
    for (let at = WRITE_BYTES; at < content.length; at += WRITE_BYTES)
      await files.write(name, at, content.subarray(at, at + WRITE_BYTES));
    this.#lengths.set(segment, content.length);
    this.#totalBytes += content.length;
    this.#spare.give(content);
  }
}
