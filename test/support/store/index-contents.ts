import { DATA_KEYS } from '../../../src/core/version/data-key.js';
import { decodeRecord, isSetRecord } from '../../../src/core/version/record-codec.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { expiryKey, stampValue, tombstoneKey } from '../../../src/store/indexes/index-keys.js';
import type { StoreUnderTest } from './store-harness.js';

const X_KEYS = { gte: Uint8Array.of(0x78), lt: Uint8Array.of(0x79) };
const T_KEYS = { gte: Uint8Array.of(0x74), lt: Uint8Array.of(0x75) };

/** Returns the entries of both indexes on disk, in order, as hex `key=value`. */
export function indexEntries({ disk }: StoreUnderTest): readonly string[] {
  return [T_KEYS, X_KEYS].flatMap((range) =>
    disk.keys(SHARD_FOLDER, range).map((key) => {
      const value = disk.valueOf(SHARD_FOLDER, key) ?? new Uint8Array();
      return `${key.toHex()}=${value.toHex()}`;
    }),
  );
}

/** Derives the expected entries from the records on disk, independently of the indexing code. */
export function wantedEntries({ disk }: StoreUnderTest): readonly string[] {
  const entries: string[] = [];
  for (const dataKey of disk.keys(SHARD_FOLDER, DATA_KEYS)) {
    const record = decodeRecord(dataKey, disk.valueOf(SHARD_FOLDER, dataKey) ?? new Uint8Array());
    if (typeof record !== 'object') continue;
    const { tombstone, expiresAtMs, version } = record;
    if (tombstone && expiresAtMs !== undefined && !isSetRecord(record)) {
      const ended = stampValue({ ms: Math.max(version.ms, expiresAtMs), logical: 0 });
      entries.push(`${tombstoneKey(dataKey, 'expired').toHex()}=${ended.toHex()}`);
    } else if (tombstone)
      entries.push(`${tombstoneKey(dataKey).toHex()}=${stampValue(version).toHex()}`);
    else if (expiresAtMs !== undefined)
      entries.push(`${expiryKey({ expiresAtMs, dataKey }).toHex()}=`);
  }
  return entries.sort();
}
