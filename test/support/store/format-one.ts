import type { LogFigures } from '../../../src/core/views/log-views.js';
import type {
  BatchOperation,
  Disk,
  LogUpkeep,
  RecordDisk,
  RecordStorage,
  Storage,
} from '../../../src/env/storage.js';
import { replacing } from '../../../src/sim/run/replacing.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { MARKERS, sealU48 } from '../../../src/store/system-keys.js';

/**
 * Lets a store write format 1, as release 0.1.0 did: the values are in the tables, and there is no
 * record log. Use it only to write; open the result with the real `LogDisk`.
 */
export function formatOneRecords(disk: Disk): RecordDisk {
  return {
    open: async (options) => withoutLog(await disk.openStorage(SHARD_FOLDER, options)),
    salvage: () => disk.salvageStorage(SHARD_FOLDER),
  };
}

function withoutLog(tables: Storage): RecordStorage {
  const upkeep: Partial<LogUpkeep> = {
    indexDamage: () => new Promise(() => undefined),
    batchBytes: () => Infinity,
    excessBytes: () => 0,
    admitsUpkeep: () => true,
  };
  return {
    ...replacing(tables, {
      write: (batch, options) => tables.write(batch.flatMap(keepingMarkers), options),
    }),
    getHead: async (key) => {
      const bytes = await tables.get(key);
      return bytes && { length: bytes.length, bytes };
    },
    iterateHeads: (range) => headsOf(tables.iterate(range)),
    iterateSeen: () => {
      throw new Error('format 1 removes no ranges');
    },
    isCurrent: () => false,
    readPage: () => Promise.reject(new Error('format 1 has no pages')),
    logFigures: () => ({}) as LogFigures,
    logUpkeep: () => upkeep as LogUpkeep,
  };
}

/** Format 1 keeps a marker for each recent batch, so that a missing batch leaves a gap. */
function keepingMarkers(operation: BatchOperation): readonly BatchOperation[] {
  const { type, key } = operation;
  if (key[0] !== MARKERS.gte[0] || key[1] !== MARKERS.gte[1]) return [operation];
  return type === 'del' ? [] : [{ type, key, value: sealU48(key, 1) }];
}

async function* headsOf(
  entries: ReturnType<Storage['iterate']>,
): ReturnType<RecordStorage['iterateHeads']> {
  for await (const { key, value } of entries)
    yield { key, head: { length: value.length, bytes: value } };
}
