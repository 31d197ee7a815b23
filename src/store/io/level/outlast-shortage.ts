import { isOutOfDescriptors, requireDescriptors, ShortageWait } from '../../../host/descriptors.js';
import { fullDiskAdvice } from '../../../host/full-disk.js';
import { lacksInodes, volumeFor } from '../../../host/volume.js';

/** More than LevelDB needs to open. */
const DESCRIPTORS = 8;
/** With this much free, "no space left" was about inodes, which may be back by now. */
const FREE_BYTES = 1024 * 1024;

/**
 * Runs `work` once descriptors and inodes are available, and again whenever it ran out of them.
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
        if (signal.aborted || !(await isShortage(path, cause))) throw error;
        await wait.pause(cause);
      }
    }
  } finally {
    wait.end();
  }
}

/** Whether LevelDB failed for lack of descriptors or inodes. */
export async function isShortage(path: string, error: unknown): Promise<boolean> {
  if (fullDiskAdvice(error) === undefined) return isOutOfDescriptors(error);
  return ((await volumeFor(path))?.freeBytes ?? 0) >= FREE_BYTES;
}
