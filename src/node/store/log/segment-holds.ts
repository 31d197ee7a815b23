import type { LogFolder, SealedLog } from '../../../env/storage.js';
import type { Segment } from './segment-table.js';
import { segmentName } from './segment.js';

/**
 * Keeps the files of dropped segments while a backup reads them. Collection itself goes on, so a
 * slow backup never throttles writers. After a crash, startup deletes the files that were left.
 */
export class SegmentHolds {
  readonly #files: Pick<LogFolder, 'remove'>;
  readonly #holds = new Set<ReadonlySet<number>>();
  readonly #dropped = new Set<number>();

  constructor(files: Pick<LogFolder, 'remove'>) {
    this.#files = files;
  }

  hold(segments: readonly Segment[]): SealedLog {
    const held = new Set(segments.map(({ number }) => number));
    this.#holds.add(held);
    return {
      segments: segments.map(({ number, seed, bytes }) => ({ number, seed, bytes })),
      release: async () => {
        this.#holds.delete(held);
        for (const number of held) if (this.#dropped.delete(number)) await this.remove(number);
      },
    };
  }

  /** Deletes a dropped segment's file, now or when its last hold ends. */
  remove(number: number): Promise<void> {
    if (![...this.#holds].some((held) => held.has(number)))
      return this.#files.remove(segmentName(number));
    this.#dropped.add(number);
    return Promise.resolve();
  }
}
