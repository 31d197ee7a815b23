import type { Clock } from '../../../env/clock.js';
import type { Disk, LogRoom, Storage } from '../../../env/storage.js';
import { TaskQueue } from '../../../stdx/task-queue.js';
import type { LogLimits } from '../log-limits.js';
import type { SegmentTable } from '../segment-table.js';
import { isBelow, isExhausted, thresholdsOf, type Space } from './space.js';

/** A file system may report a write this late. btrfs does so at its next commit, within 30 s. */
const LAG_MS = 35_000;

interface SpaceAccountParts {
  readonly env: { readonly disk: Pick<Disk, 'freeBytes'>; readonly clock: Clock };
  readonly table: Pick<SegmentTable, 'totals' | 'all'>;
  readonly index: Pick<Storage, 'levelBytes' | 'tableSizes'>;
  readonly log: { readonly writtenBytes: number };
  /** Bytes written to the index since startup. */
  readonly indexedBytes: () => number;
  readonly limits: Pick<LogLimits, 'segmentBytes'>;
  readonly reserveBytes: number;
}

/** The only estimate of the free space: what the disk reported last, less the writes that it had not shown. */
export class SpaceAccount {
  /** The part of `Space` that the collector keeps. */
  readonly work = { borrowedBytes: 0, comingBytes: 0, takenBytes: 0, isPinned: false };
  readonly #parts: SpaceAccountParts;
  readonly #measurements = new TaskQueue();
  #reported = { reportedBytes: Infinity, storeBytes: 0 };
  #measured = { freeBytes: Infinity, topBytes: 0, lowerBytes: 0, logged: 0, indexed: 0 };
  /** The growth of the store that the disk has yet to report, oldest first. */
  #unseen: { readonly atMs: number; bytes: number }[] = [];
  #largestBytes: number;

  constructor(parts: SpaceAccountParts) {
    this.#parts = parts;
    this.#largestBytes = parts.table.all().reduce((max, { bytes }) => Math.max(max, bytes), 0);
  }

  snapshot(): Space {
    const { table, index, log, indexedBytes, limits, reserveBytes } = this.#parts;
    const { freeBytes, topBytes, lowerBytes, logged, indexed } = this.#measured;
    const { min, max } = limits.segmentBytes;
    const newBytes = indexedBytes() - indexed;
    return {
      freeBytes: Math.max(0, freeBytes - (log.writtenBytes - logged) - newBytes),
      reserveBytes,
      logBytes: table.totals.bytes,
      segmentBytes: Math.max(0, Math.min(max, this.#largestBytes) - min),
      topBytes: topBytes + lowerBytes > 0 ? topBytes + newBytes : 0,
      lowerBytes,
      ...index.tableSizes(),
      ...this.work,
    };
  }

  /** Upkeep is not exhausted while the collector works. */
  room(isIdle: boolean): LogRoom {
    const space = this.snapshot();
    const figures = { thresholds: thresholdsOf(space), isExhausted: isIdle && isExhausted(space) };
    return { ...figures, ...this.#reported, ...space };
  }

  /** Asks the disk. Its two callers, the collector and the reserve, take turns. */
  measure(): Promise<void> {
    const { env, table, index, log, indexedBytes } = this.#parts;
    return this.#measurements.run(async () => {
      // The disk's answer may or may not include what is written during the call.
      const written = { logged: log.writtenBytes, indexed: indexedBytes() };
      const [level0 = 0, level1 = 0, ...lower] = index.levelBytes();
      const topBytes = level0 + level1;
      const lowerBytes = lower.reduce((sum, bytes) => sum + bytes, 0);
      const storeBytes = table.totals.bytes + topBytes + lowerBytes;
      const reportedBytes = (await env.disk.freeBytes()) ?? Infinity;
      const freeBytes = reportedBytes - this.#unseenBytes(reportedBytes, storeBytes);
      this.#reported = { reportedBytes, storeBytes };
      this.#measured = { freeBytes, topBytes, lowerBytes, ...written };
      this.#largestBytes = Math.max(this.#largestBytes, table.all().at(-2)?.bytes ?? 0);
      if (!isBelow(this.snapshot(), 'plenty')) this.work.takenBytes = 0;
    });
  }

  /** Gives upkeep what the collector has won back. */
  repay(bytes: number): void {
    this.work.takenBytes = Math.max(0, this.work.takenBytes - Math.max(0, bytes));
  }

  /** The store's growth counts until the reported space has fallen by as much, has risen, or is overdue. */
  #unseenBytes(freeBytes: number, storeBytes: number): number {
    const atMs = this.#parts.env.clock.monotonicMs();
    const { reportedBytes } = this.#reported;
    const isCurrent = reportedBytes === Infinity || freeBytes > reportedBytes;
    const grownBytes = storeBytes - this.#reported.storeBytes;
    const unseen = isCurrent ? [] : [...this.#unseen, { atMs, bytes: Math.max(0, grownBytes) }];
    let shownBytes = reportedBytes - freeBytes + Math.max(0, -grownBytes);
    for (const growth of unseen) {
      const bytes = Math.min(growth.bytes, shownBytes);
      growth.bytes -= bytes;
      shownBytes -= bytes;
    }
    this.#unseen = unseen.filter((growth) => growth.bytes > 0 && growth.atMs > atMs - LAG_MS);
    return this.#unseen.reduce((sum, { bytes }) => sum + bytes, 0);
  }
}
