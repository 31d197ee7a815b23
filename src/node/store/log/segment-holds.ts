import type { LogFolder, SealedLog } from '../../../env/storage.js';
import type { Segment } from './segment-table.js';
import { segmentName } from './segment.js';

/**
 * Keeps the files of dropped segments while a backup reads them. Collection itself goes on, so a
 * slow backup never throttles writers. After a crash, startup deletes the files that were left.
 */
export class SegmentHolds {
  readonly #files: Pick<LogFolder, 'remove' | 'isLinked'>;
  readonly #holds = new Set<ReadonlySet<number>>();
  /** The sizes of dropped segments whose files are still there. */
  readonly #dropped = new Map<number, number>();

  constructor(files: Pick<LogFolder, 'remove' | 'isLinked'>) {
    this.#files = files;
  }

  get droppedBytes(): number {
    return [...this.#dropped.values()].reduce((sum, bytes) => sum + bytes, 0);
  }

  hold(segments: readonly Segment[]): SealedLog {
    const held = new Set(segments.map(({ number }) => number));
    this.#holds.add(held);
    return {
      segments: segments.map(({ number, seed, bytes }) => ({ number, seed, bytes })),
      release: async () => {
        this.#holds.delete(held);
        for (const segment of segments)
          if (this.#dropped.delete(segment.number)) await this.remove(segment);
      },
    };
  }

  /** Deletes a dropped segment's file, now or when its last hold ends. */
  remove({ number, bytes }: Segment): Promise<void> {
    if (!this.#isHeld(number)) return this.#files.remove(segmentName(number));
    this.#dropped.set(number, bytes);
    return Promise.resolve();
  }

  /**
   * Returns the number below which deleting a segment frees nothing, because a backup holds or has
   * linked it. A backup takes the whole log, so these are the oldest segments.
   */
  async pinnedBelow(segments: readonly Segment[]): Promise<number> {
    let [low, high] = [0, segments.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      const { number } = segments[middle]!;
      if (this.#isHeld(number) || (await this.#files.isLinked(segmentName(number))))
        low = middle + 1;
      else high = middle;
    }
    return low === 0 ? 0 : segments[low - 1]!.number + 1;
  }

  #isHeld(number: number): boolean {
    return [...this.#holds].some((held) => held.has(number));
  }
}
