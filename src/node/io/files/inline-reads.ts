import { performance } from 'node:perf_hooks';
import { isIoLate } from './pending-io.js';

/** A read that takes longer has probably waited for the disk. */
const CACHED_MS = 0.15;
/** After a slow read, the thread pool is used for this multiple of its duration. */
const REST_TIMES = { min: 16, max: 4096 };
const REST_MS_MAX = 60_000;
/** The multiple doubles if fewer fast reads than this came between two slow ones. */
const FAST_READS = 32;

/**
 * Decides whether small reads may block the event loop. A read from the page cache costs a tenth of
 * a round trip through the thread pool, but a read from the disk would delay every other request.
 * Node.js cannot tell them apart beforehand, so this goes by the duration of earlier reads.
 */
export class InlineReads {
  readonly #nowMs: () => number;
  readonly #diskBlocks: () => number;
  #blocksAtSlowRead = NaN;
  #pausedUntilMs = 0;
  #restTimes = REST_TIMES.min;
  #fastReads = FAST_READS;
  #beganMs = 0;

  constructor(nowMs = (): number => performance.now(), diskBlocks = blocksReadFromDisk) {
    this.#nowMs = nowMs;
    this.#diskBlocks = diskBlocks;
  }

  /** Returns whether to read inline. If so, call `end` after the read. */
  begin(): boolean {
    this.#beganMs = this.#nowMs();
    return this.#beganMs >= this.#pausedUntilMs && !isIoLate();
  }

  end(): void {
    const nowMs = this.#nowMs();
    const tookMs = nowMs - this.#beganMs;
    if (tookMs <= CACHED_MS) {
      this.#fastReads += 1;
      return;
    }
    const blocks = this.#diskBlocks();
    // If nothing came from the disk since the last slow read, this one only waited for a core.
    if (blocks === this.#blocksAtSlowRead) return;
    this.#blocksAtSlowRead = blocks;
    const isCold = this.#fastReads < FAST_READS;
    this.#restTimes = isCold ? Math.min(REST_TIMES.max, 2 * this.#restTimes) : REST_TIMES.min;
    this.#pausedUntilMs = nowMs + Math.min(REST_MS_MAX, tookMs * this.#restTimes);
    this.#fastReads = 0;
  }
}

/** Returns NaN where the system does not count them. */
function blocksReadFromDisk(): number {
  return process.platform === 'linux' ? process.resourceUsage().fsRead : NaN;
}
