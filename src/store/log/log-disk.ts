import type { NodeEnv } from '../../env/env.js';
import type { RecordDisk, RecordStorage, StorageOptions } from '../../env/storage.js';
import { StoreDamage } from '../../env/store-damage.js';
import { hasRecordLog, LOG_FOLDER, noteRecordLog, SHARD_FOLDER } from '../format.js';
import { checkBeforeOpen, TableDamage } from '../loss/check-tables.js';
import { NOT_CHECKED, noteRun, readRun } from '../loss/run-note.js';
import type { LogLimits } from './log-limits.js';
import type { LogStorage } from './log-storage.js';
import {
  IndexDamage,
  isRebuildable,
  openLogStorage,
  type OpenLogParts,
} from './open-log-storage.js';

type LogDiskEnv = OpenLogParts['env'] & Partial<Pick<NodeEnv, 'buggify'>>;

/**
 * Opens the record log and its index in a data directory. Opening a format 1 store adds a
 * log. A damaged index is rebuilt from the log, unless the log is incomplete too.
 */
export class LogDisk implements RecordDisk {
  readonly #env: LogDiskEnv;
  readonly #limits: LogLimits | undefined;
  #acceptsLoss = false;

  constructor(env: LogDiskEnv, limits?: LogLimits) {
    this.#env = env;
    this.#limits = limits;
  }

  async open(options: StorageOptions): Promise<RecordStorage> {
    const hasLog = await hasRecordLog(this.#env.disk);
    const storage = await this.#open(options, hasLog);
    try {
      // Update FORMAT before writing anything that a format 1 reader would miss.
      if (!hasLog) await noteRecordLog(this.#env.disk);
    } catch (error) {
      await storage.close();
      throw error;
    }
    storage.start();
    return storage;
  }

  async #open(options: StorageOptions, hasLog: boolean): Promise<LogStorage> {
    const parts = {
      env: { background: options.background, ...this.#env },
      folder: SHARD_FOLDER,
      logFolder: LOG_FOLDER,
      options,
      hasLog,
      limits: this.#limits,
      acceptsLoss: this.#acceptsLoss,
    };
    try {
      const isWhole = await this.#checkTables(hasLog);
      let storage: LogStorage | undefined = undefined;
      const usesDamagedBlocks = (): boolean =>
        storage === undefined ? !hasLog || !isWhole : !storage.isRebuildable();
      storage = await openLogStorage({ ...parts, options: { usesDamagedBlocks, ...options } });
      return storage;
    } catch (error) {
      if (!(error instanceof IndexDamage) || !hasLog) throw error;
      if (await isRebuildable(this.#env.disk, LOG_FOLDER)) {
        const repaired = this.#acceptsLoss ? undefined : await rebuildDamagedPart(parts, error);
        if (repaired !== undefined) return repaired;
        const message = 'the index is damaged; rebuilding it from the record log';
        this.#env.log.warn(message, { error });
        await this.#env.disk.clearStorage(SHARD_FOLDER);
      } else if (this.#acceptsLoss) await this.#env.disk.salvageStorage(SHARD_FOLDER);
      else throw error;
      await noteRun(this.#env.disk, NOT_CHECKED);
      const fresh = { ...options, mustExist: false };
      return await openLogStorage({ ...parts, options: fresh, rebuilt: error.message });
    }
  }

  /** Returns false if there is damage that the store can live with. @throws IndexDamage */
  async #checkTables(hasLog: boolean): Promise<boolean> {
    const { buggify } = this.#env;
    const isDiscarded = hasLog && buggify !== undefined && buggify('store.rebuilt-index');
    if (isDiscarded && (await isRebuildable(this.#env.disk, LOG_FOLDER)))
      throw new IndexDamage('The simulator discarded the index');
    try {
      await checkBeforeOpen({ env: this.#env, folder: SHARD_FOLDER });
      return true;
    } catch (error) {
      if (!(error instanceof TableDamage)) throw error;
      const isRestorable = hasLog && (await isRebuildable(this.#env.disk, LOG_FOLDER));
      if (!error.isReadable || isRestorable)
        throw new IndexDamage(error.message, error, error.file);
      // Some values are not in the log yet. Damage to them shows up as corrupt records, which are
      // healed.
      await noteRun(this.#env.disk, NOT_CHECKED);
      return false;
    }
  }

  async salvage(): Promise<void> {
    if (await hasRecordLog(this.#env.disk)) this.#acceptsLoss = true;
    else {
      await this.#env.disk.salvageStorage(SHARD_FOLDER);
      await noteRun(this.#env.disk, NOT_CHECKED);
    }
  }
}

/**
 * Cuts the damage out of an index's tables, and rebuilds only the keys that it covered. Returns
 * undefined if the whole index must be rebuilt. The log must hold all records.
 *
 * The `run` file names those keys from before the first cut until they are durable again, so a
 * store never opens without them.
 * @throws KvError KV_STORE_FAILED
 */
async function rebuildDamagedPart(
  parts: OpenLogParts,
  damage: StoreDamage,
): Promise<LogStorage | undefined> {
  const { env, folder } = parts;
  const { disk, log } = env;
  const { lost: earlier } = await readRun(disk);
  const named = damage.tableIn(folder);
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
