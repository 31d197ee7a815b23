import type { Logger } from '../env/log.js';
import { useNativeCrc32c } from '../stdx/crc32c.js';

/** Uses the processor's CRC-32C instruction, on the platforms that have a prebuilt addon. */
export async function loadNativeChecksum(log: Pick<Logger, 'warn'> | undefined): Promise<void> {
  try {
    useNativeCrc32c((await import('@node-rs/crc32')).crc32c);
  } catch (error) {
    log?.warn('could not load @node-rs/crc32; checksums of large values will be slower', { error });
  }
}
