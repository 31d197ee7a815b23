import { isOutOfDescriptors, requireDescriptors, ShortageWait } from '../../../host/descriptors.js';
import { lackedRoom } from '../../../host/full-disk.js';
import { lacksInodes } from '../../../host/volume.js';

/** More than LevelDB needs to open. */
const DESCRIPTORS = 8;

/**
 * Runs `work` once descriptors and inodes are available, and again whenever it ran out of them or of space.
 * Returns whether it waited.
 * @throws any other error, or the shortage once `signal` has aborted
 */
export async function outlastShortage(
  path: string,
  signal: AbortSignal,
  work?: () => Promise<void>,
): Promise<boolean> {
  const wait = new ShortageWait();
  try {
    for (;;) {
      try {
        if (await lacksInodes(path)) throw new Error('no space left on device for more files');
        requireDescriptors(DESCRIPTORS);
        await work?.();
        return wait.waitedMs > 0;
      } catch (error) {
        // An error of LevelDB's `open` has the reason as its cause.
        const cause = (error instanceof Error && error.cause) || error;
        if (signal.aborted || !isShortage(cause)) throw error;
        await wait.pause(cause);
      }
    }
  } finally {
    wait.end();
  }
}

/** Whether LevelDB failed for lack of descriptors, inodes or space. */
export function isShortage(error: unknown): boolean {
  return lackedRoom(error) !== undefined || isOutOfDescriptors(error);
}
