import { endedMs } from '../../core/repair/cut-offs.js';
import { DATA_KEYS } from '../../core/version/data-key.js';
import { decodeRecord, type DecodedRecord } from '../../core/version/record-codec.js';
import { equalBytes } from '../../stdx/bytes.js';
import {
  isExpiredValue,
  expiryKey,
  readTombstoneKey,
  SHARD_FOLDER,
  stampValue,
  tombstoneKey,
  valueExpiresAtMs,
} from '../../store/api/format.js';
import type { MemoryDisk } from '../memory-disk.js';
import type { NodeRun } from '../node-run.js';
import type { Findings } from './findings.js';
import type { World } from './world.js';

const TOMBSTONES = { gte: Uint8Array.of(0x74), lt: Uint8Array.of(0x75) };

/**
 * Compares a node's on-disk indexes with its records, after every start and at the end. Every
 * record must have its index entries, and every tombstone entry must have its tombstone. A corrupt
 * record may leave a stale expiry entry.
 */
export class IndexWatch {
  readonly #findings: Findings;

  constructor(findings: Findings) {
    this.#findings = findings;
  }

  /** Checks a node that has just started. */
  follow({ machine }: NodeRun): void {
    this.#evaluate(machine.name, machine.disk, 'after its start');
  }

  /** Checks all nodes at the end of the run. */
  finalCheck({ cluster }: World): void {
    for (const { machine } of cluster.running())
      this.#evaluate(machine.name, machine.disk, 'at the end');
  }

  #evaluate(name: string, disk: MemoryDisk, when: string): void {
    const wrong = firstWrong(disk);
    if (wrong !== undefined) this.#findings.add('index-differs', `${when} ${name} ${wrong}`);
  }
}

function firstWrong(disk: MemoryDisk): string | undefined {
  for (const dataKey of disk.keys(SHARD_FOLDER, DATA_KEYS)) {
    const copy = copyOf(disk, dataKey);
    if (typeof copy !== 'object') continue;
    const expiresAtMs = valueExpiresAtMs(copy);
    if (expiresAtMs !== undefined && !has(disk, expiryKey({ expiresAtMs, dataKey })))
      return `has no expiry index entry for ${dataKey.toHex()}`;
    const isListedApart = has(
      disk,
      tombstoneKey(dataKey, 'expired'),
      stampValue({ ms: endedMs(copy), logical: 0 }),
    );
    const isListed = has(disk, tombstoneKey(dataKey), stampValue(copy.version));
    if (copy.tombstone && !isListed && !(isExpiredValue(copy) && isListedApart))
      return `has no tombstone index entry for ${dataKey.toHex()}`;
  }
  for (const key of disk.keys(SHARD_FOLDER, TOMBSTONES)) {
    const dataKey = readTombstoneKey(key);
    const copy = dataKey && copyOf(disk, dataKey);
    // An unreadable record may have been a tombstone.
    if (typeof copy !== 'string' && copy?.tombstone !== true)
      return `has an index entry for a missing tombstone, ${key.toHex()}`;
  }
  return undefined;
}

function copyOf(disk: MemoryDisk, dataKey: Uint8Array): DecodedRecord | undefined {
  const bytes = disk.valueOf(SHARD_FOLDER, dataKey);
  return bytes && decodeRecord(dataKey, bytes);
}

function has(disk: MemoryDisk, key: Uint8Array, value: Uint8Array = NONE): boolean {
  const found = disk.valueOf(SHARD_FOLDER, key);
  return found !== undefined && equalBytes(found, value);
}

const NONE = new Uint8Array(0);
