import { DATA_KEYS } from '../../../src/core/version/data-key.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import type { BootedCluster } from './booted-cluster.js';

/** Serialises all records on the disks of three nodes for comparison. */
export function diskRecords(cluster: BootedCluster): readonly string[] {
  return ['n1', 'n2', 'n3'].map((name) => {
    const { disk } = cluster.machine(name);
    return disk
      .keys(SHARD_FOLDER, DATA_KEYS)
      .map((key) => `${key.join()}=${disk.valueOf(SHARD_FOLDER, key)?.join() ?? ''}`)
      .join(' ');
  });
}
