import type { Logger } from '../env/log.js';
import { useNativeSnappy } from '../stdx/snappy.js';

/** A copy is cheaper than a buffer that the addon owns, which needs a finaliser. */
const OPTIONS = { copyOutputData: true };

/** Runs Snappy natively, on the platforms that have a prebuilt addon. */
export async function loadNativeSnappy(log: Pick<Logger, 'warn'> | undefined): Promise<void> {
  try {
    const { compressSync, uncompressSync } = await import('snappy');
    useNativeSnappy({
      compress: (input) => compressSync(input, OPTIONS),
      uncompress: (input) => uncompressSync(input, OPTIONS) as Uint8Array,
    });
  } catch (error) {
    log?.warn('could not load snappy; the index and compressed values will be slower', { error });
  }
}
