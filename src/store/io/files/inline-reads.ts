import { openSync, readSync } from 'node:fs';
import { performance } from 'node:perf_hooks';
import { isIoLate } from '../../../host/pending-io.js';

/**
 * A read within `surely` came from the page cache, because no disk is that fast. If the system does
 * not count disk reads, a read within `probably` counts as cached too.
 */
const CACHED_MS = { surely: 0.03, probably: 0.15 };
/** After a cold read, the pool is used for this multiple of its duration, and this many cached reads. */
const REST_TIMES = { min: 16, max: 4096 };
const REST_MS_MAX = 60_000;
/** The multiple in `REST_TIMES` doubles if fewer reads than this came between two cold ones. */
const CACHED_READS = { counted: 1024, timed: 32 };
/** After a cold read in the pool, the next ones are not watched for this long, to save system calls. */
const WATCH_AGAIN_MS = 10;

/** What the system knows about reads that missed the page cache. */
export interface DiskCounters {
  /** Whether this thread has read from a disk since the last call, if the system counts that. */
  hasThreadRead(): boolean | undefined;
  /** The blocks that all threads have read. */
  processBlocks(): number;
}

/**
 * Decides whether small reads may block the event loop. A read from the page cache costs a tenth of
 * a round trip through the thread pool, but a read from the disk would delay every other request.
 * Node.js cannot tell them apart beforehand. The first cold read therefore sends the following ones
 * to the pool, until an unbroken run of them has needed no disk.
 */
export class InlineReads {
  readonly #nowMs: () => number;
  readonly #disk: DiskCounters;
  #isPooled = false;
  #nextWatchMs = 0;
  #restTimes = REST_TIMES.min;
  /** Reads since the last cold one, or since reads became inline. */
  #cachedReads = CACHED_READS.counted;
  /** The start of the latest inline read. */
  #beganMs = 0;

  constructor(nowMs = (): number => performance.now(), disk = systemCounters()) {
    this.#nowMs = nowMs;
    this.#disk = disk;
  }

  /** Returns whether to read inline. If so, call `end` after the read. If not, use `pooled`. */
  begin(): boolean {
    if (this.#isPooled) return false;
    this.#beganMs = this.#nowMs();
    return !isIoLate();
  }

  end(): void {
    const nowMs = this.#nowMs();
    const tookMs = nowMs - this.#beganMs;
    this.#cachedReads += 1;
    // Ask the system, because a slow read may have waited for a CPU core instead of the disk.
    const isCold = tookMs > CACHED_MS.surely && this.#disk.hasThreadRead();
    if (!(isCold ?? tookMs > CACHED_MS.probably)) return;
    const isSoon = this.#cachedReads < CACHED_READS[isCold === true ? 'counted' : 'timed'];
    this.#restTimes = isSoon ? Math.min(REST_TIMES.max, 2 * this.#restTimes) : REST_TIMES.min;
    this.#nextWatchMs = nowMs + Math.min(REST_MS_MAX, tookMs * this.#restTimes);
    this.#cachedReads = 0;
    this.#isPooled = true;
  }

  /** Runs a small read that uses the thread pool. It watches one at a time for use of the disk. */
  pooled<T>(read: () => Promise<T>): Promise<T> {
    if (!this.#isPooled || this.#nowMs() < this.#nextWatchMs) return read();
    this.#nextWatchMs = Infinity;
    const blocks = this.#disk.processBlocks();
    return read().finally(() => {
      const nowMs = this.#nowMs();
      const isCached = this.#disk.processBlocks() === blocks;
      this.#nextWatchMs = isCached ? nowMs : nowMs + WATCH_AGAIN_MS;
      this.#cachedReads = isCached ? this.#cachedReads + 1 : 0;
      // Disk reads of other files also reset the count, so after a while accept the shortest run.
      const needed = nowMs - this.#beganMs < REST_MS_MAX ? this.#restTimes : REST_TIMES.min;
      if (this.#cachedReads < needed) return;
      this.#cachedReads = 0;
      this.#isPooled = false;
    });
  }
}

/** The counters belong to the thread, so all its readers share them. */
let counters: DiskCounters | undefined;

function systemCounters(): DiskCounters {
  return (counters ??= {
    hasThreadRead: threadCounter(),
    processBlocks: () => (process.platform === 'linux' ? process.resourceUsage().fsRead : 0),
  });
}

function threadCounter(): DiskCounters['hasThreadRead'] {
  const text = Buffer.alloc(256);
  let descriptor: number | undefined;
  let bytes: string | undefined;
  const hasRead = (): boolean | undefined => {
    const before = bytes;
    try {
      descriptor ??= openSync('/proc/thread-self/io', 'r');
      const length = readSync(descriptor, text, 0, text.length, 0);
      bytes = /read_bytes: \d+/.exec(text.toString('latin1', 0, length))?.[0];
      return bytes !== before;
    } catch {
      // Only Linux has the file, and a sandbox may hide it.
      return undefined;
    }
  };
  return hasRead() === true ? hasRead : () => undefined;
}
