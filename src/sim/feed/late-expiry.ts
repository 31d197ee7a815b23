import { setOf } from '../../core/siblings/set-codec.js';
import { decodeRecord, isSetRecord } from '../../core/version/record-codec.js';
import { compareVersions, type Version } from '../../core/version/version.js';
import { SHARD_FOLDER } from '../../store/api/format.js';
import { place } from '../data-centres/level-groups.js';
import type { MemoryDisk } from '../memory-disk.js';
import { newestViewOf } from '../newest-view.js';
import type { World } from '../run/world.js';

/** A value in a copy. */
export interface Expiring {
  readonly version: Version;
  readonly expiresAtMs?: number | undefined;
}

/**
 * Whether the feed cannot have delivered a value's expiry yet. The sweep notes an expiry, so one that
 * it had not reached when the clocks were set back waits until they get there again.
 *
 * This goes by the machines' clocks and disks, and not by the nodes' watermarks, which are under test.
 */
export function isLateExpiry(
  { cluster, clocks }: World,
  address: { readonly namespace: string; readonly key: string },
  { version, expiresAtMs = Infinity }: Expiring,
): boolean {
  if (expiresAtMs > clocks.steppedBackFromMs() || expiresAtMs <= clocks.lowestMs()) return false;
  const view = newestViewOf(cluster);
  const dataKey = view && place(view, address)?.dataKey;
  if (dataKey === undefined) return false;
  return cluster
    .running()
    .flatMap(({ machine }) => unsweptOn(machine.disk, dataKey))
    .some((one) => compareVersions(one, version) === 0);
}

function unsweptOn(disk: MemoryDisk, dataKey: Uint8Array): readonly Version[] {
  const stored = disk.valueOf(SHARD_FOLDER, dataKey);
  const record = stored && decodeRecord(dataKey, stored);
  if (typeof record !== 'object') return [];
  if (isSetRecord(record)) return setOf(record).values.map(({ dot }) => dot);
  return record.tombstone ? [] : [record.version];
}
