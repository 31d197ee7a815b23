import { STORE_LIMITS } from '../../core/store-limits.js';
import type { CheckedPart, LogUpkeep } from '../../env/storage.js';

/** What a pass needs of the record log. */
export type ScrubbedLog = Pick<LogUpkeep, 'segments' | 'checkSegment'>;

/** The segments that a pass has yet to read, and the size of all when it began. */
export interface LogPlace {
  readonly next: number;
  readonly last: number;
  readonly totalBytes: number;
}

/**
 * One sequential pass over the segments that a log had when the pass began. Later segments can wait
 * for the next pass: their values were verified when they were written or moved.
 */
export class LogPass {
  readonly #log: ScrubbedLog;
  /** The segments that are not finished, the next one last. */
  readonly #left: { readonly number: number; readonly bytes: number }[];
  readonly #last: number;
  readonly #totalBytes: number;
  #leftBytes: number;
  #parts: AsyncIterator<CheckedPart> | undefined;
  /** How far the next segment has been read. */
  #position = 0;

  /** Begins a pass, or resumes one at the start of a segment. */
  constructor(log: ScrubbedLog, place?: LogPlace) {
    const { next = 0, last = Infinity } = place ?? {};
    this.#log = log;
    this.#left = log
      .segments()
      .filter(({ number }) => number >= next && number <= last)
      .map(({ number, bytes }) => ({ number, bytes }))
      .reverse();
    this.#leftBytes = this.#left.reduce((sum, { bytes }) => sum + bytes, 0);
    this.#last = this.#left[0]?.number ?? 0;
    this.#totalBytes = Math.max(1, this.#leftBytes, place?.totalBytes ?? 0);
  }

  get isDone(): boolean {
    return this.#left.length === 0;
  }

  /** The share of the pass that is done. */
  get progress(): number {
    return Math.min(1, 1 - (this.#leftBytes - this.#position) / this.#totalBytes);
  }

  get place(): LogPlace {
    const next = this.#left.at(-1)?.number ?? this.#last + 1;
    return { next, last: this.#last, totalBytes: this.#totalBytes };
  }

  /** Reads a page, or up to the first suspects. @throws KvError, after which the segment is read again */
  async read(): Promise<Omit<CheckedPart, 'position'>> {
    let sizeBytes = 0;
    while (sizeBytes < STORE_LIMITS.scrubPageBytes) {
      const segment = this.#left.at(-1);
      if (segment === undefined) break;
      const parts = this.#parts ?? this.#log.checkSegment(segment.number)[Symbol.asyncIterator]();
      this.#parts = undefined;
      const next = await parts.next();
      if (next.done === true) {
        this.#left.pop();
        this.#leftBytes -= segment.bytes;
        this.#position = 0;
        continue;
      }
      const { position, suspects } = next.value;
      this.#parts = parts;
      this.#position = Math.min(position, segment.bytes);
      sizeBytes += next.value.sizeBytes;
      if (suspects.length > 0) return { sizeBytes, suspects };
    }
    return { sizeBytes, suspects: [] };
  }
}
