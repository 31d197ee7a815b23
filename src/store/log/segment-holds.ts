import type { BackupSegment } from '../../core/backup/manifest.js';
import type { LogFile, LogFolder, SegmentHold } from '../../env/storage.js';
import type { Segment } from './segment-table.js';
import { segmentName } from './segment.js';

type Files = Pick<LogFolder, 'create' | 'remove' | 'isLinked'>;

/** What an earlier process held. */
export interface PersistedHold {
  /** The number in the name of the hold's file. */
  readonly newest: number;
  /** The length of each segment file up to that number. */
  readonly lengths: ReadonlyMap<number, number>;
}

/** Names the empty file that holds all segments up to a number. */
export function holdName(newest: number): string {
  return `${newest}.hold`;
}

/** Returns the numbers of a log folder's hold files, highest first. */
export function holdsIn(listed: readonly LogFile[]): readonly number[] {
  return listed
    .filter(({ name }) => /^\d+\.hold$/.test(name))
    .map(({ name }) => Number.parseInt(name, 10))
    .sort((a, b) => b - a);
}

interface HeldSegments {
  readonly newest: number;
  readonly numbers: Set<number>;
}

/**
 * Keeps the files of dropped segments while a backup reads them. Collection itself goes on, so a
 * slow backup never throttles writers. Startup deletes the files that no persisted hold covers.
 */
export class SegmentHolds {
  readonly persisted: SegmentHold | undefined;
  readonly #files: Files;
  readonly #holds = new Set<HeldSegments>();
  /** The sizes of dropped segments whose files are still there. */
  readonly #dropped = new Map<number, number>();
  #droppedBytes = 0;

  /** @param table has the segments that will come to `remove` later */
  constructor(files: Files, table: { get(number: number): unknown }, persisted?: PersistedHold) {
    this.#files = files;
    if (persisted === undefined) return;
    const { newest, lengths } = persisted;
    for (const [number, bytes] of lengths)
      if (table.get(number) === undefined) this.#keep(number, bytes);
    this.persisted = this.#hold({ newest, numbers: new Set(lengths.keys()) }, Promise.resolve());
  }

  get droppedBytes(): number {
    return this.#droppedBytes;
  }

  hold(segments: readonly BackupSegment[]): SegmentHold {
    const numbers = new Set(segments.map(({ number }) => number));
    return this.#hold({ newest: segments.at(-1)?.number ?? 0, numbers }, undefined);
  }

  /** Deletes a dropped segment's file, now or when its last hold ends. */
  remove({ number, bytes }: BackupSegment): Promise<void> {
    if (!this.#isHeld(number)) return this.#files.remove(segmentName(number));
    this.#keep(number, bytes);
    return Promise.resolve();
  }

  /**
   * Returns the number below which deleting a segment may free nothing, because a backup holds or
   * has linked it. A backup takes the whole log, so these are the oldest segments.
   */
  async pinnedBelow(segments: readonly Segment[]): Promise<number> {
    const newestHeld = Math.max(0, ...[...this.#holds].map(({ newest }) => newest));
    let low = 0;
    let high = segments.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const { number } = segments[middle]!;
      if (number <= newestHeld || (await this.#files.isLinked(segmentName(number))))
        low = middle + 1;
      else high = middle;
    }
    return low === 0 ? 0 : segments[low - 1]!.number + 1;
  }

  /** @param created settles when the hold's file exists; undefined if it has none */
  #hold(held: HeldSegments, created: Promise<void> | undefined): SegmentHold {
    const { newest, numbers } = held;
    let file = created;
    this.#holds.add(held);
    return {
      has: (number) => numbers.has(number),
      collected: () => [...this.#dropped.keys()].filter((number) => numbers.has(number)),
      persist: async () => {
        if (this.#holds.has(held))
          await (file ??= this.#files.create(holdName(newest), new Uint8Array(0)));
      },
      releaseOne: (number) => {
        numbers.delete(number);
        return this.#removeIfFree(number);
      },
      release: async () => {
        if (!this.#holds.delete(held)) return;
        numbers.clear();
        await file?.then(() => this.#files.remove(holdName(newest)));
        for (const number of [...this.#dropped.keys()]) await this.#removeIfFree(number);
      },
    };
  }

  #keep(number: number, bytes: number): void {
    this.#dropped.set(number, bytes);
    this.#droppedBytes += bytes;
  }

  async #removeIfFree(number: number): Promise<void> {
    const bytes = this.#dropped.get(number);
    if (bytes === undefined || this.#isHeld(number)) return;
    this.#dropped.delete(number);
    this.#droppedBytes -= bytes;
    await this.#files.remove(segmentName(number));
  }

  #isHeld(number: number): boolean {
    return [...this.#holds].some(({ numbers }) => numbers.has(number));
  }
}
