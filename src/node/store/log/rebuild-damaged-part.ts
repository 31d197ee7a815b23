import { StoreDamage } from '../../../env/store-damage.js';
import { damagedTableIn } from '../loss/check-tables.js';
import { NOT_CHECKED, noteRun, readRun } from '../loss/run-note.js';
import type { LogStorage } from './log-storage.js';
import { openLogStorage, type OpenLogParts } from './open-log-storage.js';

/**
 * Cuts the damage out of an index's tables, and rebuilds only the keys that it covered. Returns
 * undefined if the whole index must be rebuilt. The log must hold all records.
 *
 * The `run` file names those keys from before the first cut until they are durable again, so a
 * store never opens without them.
 * @throws KvError KV_STORE_FAILED
 */
export async function rebuildDamagedPart(
  parts: OpenLogParts,
  damage: StoreDamage,
): Promise<LogStorage | undefined> {
  const { env, folder } = parts;
  const { disk, log } = env;
  const { lost: earlier } = await readRun(disk);
  const named = damagedTableIn(damage.message, folder);
  if (named === undefined || disk.planCut === undefined) return undefined;
  log.info('checking all tables of the index');
  const cut = await disk.planCut(folder);
  // If the table is gone, a compaction has spread its damage.
  if (cut === undefined || (earlier === undefined && !cut.tables.includes(named))) return undefined;
  log.warn('the index is damaged; rebuilding its damaged part from the record log', {
    error: damage,
    tables: cut.tables,
  });
  const lost = [...(earlier ?? []), ...cut.lost];
  await noteRun(disk, { state: 'damaged', detail: damage.message, lost });
  await cut.apply();
  let storage: LogStorage | undefined;
  try {
    storage = await openLogStorage({ ...parts, lost, rebuilt: damage.message });
    await noteRun(disk, NOT_CHECKED);
    return storage;
  } catch (error) {
    await storage?.close();
    if (!(error instanceof StoreDamage)) throw error;
    log.warn('could not rebuild only a part of the index', { error });
    return undefined;
  }
}
