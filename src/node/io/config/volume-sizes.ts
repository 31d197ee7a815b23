import { STORE_LIMITS } from '../../../core/store-limits.js';
import type { StorageOptions } from '../../../env/storage.js';
import { STORE_OPTIONS } from '../../store/store-options.js';
import { volumeFor } from '../files/volume.js';
import type { NodeConfig } from './node-config.js';

/** The default reserve is at most this share of the volume. */
const RESERVE_SHARE = 1 / 4;

/** The sizes that follow a small volume. */
export interface VolumeSizes {
  readonly diskReserveBytes: number;
  readonly storage: StorageOptions;
}

/** Scales the default reserve to the data volume, and with it the buffers that it must cover. */
export async function sizesFor(config: NodeConfig): Promise<VolumeSizes> {
  return scaledSizes(config, (await volumeFor(config.dataDir))?.totalBytes ?? 0);
}

/** A `totalBytes` of 0 means that the size is unknown. */
export function scaledSizes(
  { diskReserveBytes, isDiskReserveSet }: Pick<NodeConfig, 'diskReserveBytes' | 'isDiskReserveSet'>,
  totalBytes: number,
): VolumeSizes {
  const scale = Math.min(1, (totalBytes * RESERVE_SHARE) / STORE_LIMITS.diskReserveBytes) || 1;
  const writeBufferBytes = Math.ceil(STORE_OPTIONS.writeBufferBytes * scale);
  return {
    diskReserveBytes: isDiskReserveSet ? diskReserveBytes : Math.ceil(diskReserveBytes * scale),
    storage: { ...STORE_OPTIONS, writeBufferBytes },
  };
}
