import type { Logger } from '../../env/log.js';
import { useNativeSnappy } from './level/tables/snappy.js';

/** A copy is cheaper than a buffer that the addon owns, which needs a finaliser. */
const OPTIONS = { copyOutputData: true };

/** Decompresses index blocks natively, on the platforms that have a prebuilt addon. */
export async function loadNativeSnappy(log: Logger): Promise<void> {
  try {
    const { uncompressSync } = await import('snappy');
    useNativeSnappy((input) => uncompressSync(input, OPTIONS) as Uint8Array);
  } catch (error) {
    log.warn('could not load snappy; reads of the index will be slower', { error });
  }
}
