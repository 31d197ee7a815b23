import { STORE_LIMITS } from '../../core/store-limits.js';
import type { NodeEnv } from '../../env/env.js';
import type { TableCheck } from '../../env/storage.js';
import { StoreDamage, type DamagedFile } from '../../env/store-damage.js';
import { notedFile, noteFirstDamage, noteRun, readRun } from './run-note.js';

interface TableCheckParts {
  readonly env: Pick<NodeEnv, 'disk' | 'log' | 'clock'>;
  readonly folder: string;
}

/** A file of an ordered map is damaged. */
export class TableDamage extends StoreDamage {
  /**
   * Whether the map can still be opened, because the damage affects only values or individual keys.
   */
  readonly isReadable: boolean;

  constructor(message: string, isReadable: boolean, file: DamagedFile | undefined) {
    super(message, undefined, file);
    this.isReadable = isReadable;
  }
}

/**
 * Verifies the tables before LevelDB reads them, because a damaged block can abort the process. The check is bounded; the
 * next start continues where it stopped.
 * @throws TableDamage
 */
export async function checkBeforeOpen({ env, folder }: TableCheckParts): Promise<void> {
  const { disk, clock, log } = env;
  const { state, detail } = await readRun(disk);
  if (state === 'damaged') throw new TableDamage(detail, false, notedFile(detail));
  const untilMs = clock.monotonicMs() + STORE_LIMITS.tableCheckAtStartMs;
  const { damage, last } = await checkTables(
    { env, folder },
    { after: detail, untilMs, maxBytes: STORE_LIMITS.tableCheckAtStartBytes },
  );
  if (damage !== undefined) throw damage;
  if (last !== '') log.info('checking the rest of the index in the background', { last });
  if (last !== detail) await noteRun(disk, { state: 'checked', detail: last });
}

/**
 * Checks all tables without a time limit. Records any unreadable table, so that the store is not
 * opened in that state.
 */
export async function noteDamage(checked: TableCheckParts): Promise<void> {
  const { damage } = await checkTables(checked);
  if (damage?.isReadable === false) await noteFirstDamage(checked.env.disk, damage.message);
}

/** Checks all tables of a small map. @throws TableDamage when one cannot be read */
export async function refuseUnreadable(checked: TableCheckParts): Promise<void> {
  const { damage } = await checkTables(checked);
  if (damage?.isReadable === false) throw damage;
}

/** Returns the worst damage found and, if it reached a limit, the last table checked. */
async function checkTables(
  { env, folder }: TableCheckParts,
  { after = '', untilMs = Infinity, maxBytes = Infinity } = {},
): Promise<{ readonly damage: TableDamage | undefined; readonly last: string }> {
  let damage: TableDamage | undefined;
  let bytes = 0;
  for await (const table of env.disk.checkTables(folder, after)) {
    const file = { folder, name: table.name };
    if (table.damage !== undefined)
      damage = new TableDamage(damageText(folder, table), table.isReadable, file);
    if (!table.isReadable) break;
    // The MANIFEST is always checked, so it must not use up the tables' share.
    if (!table.name.startsWith('MANIFEST')) bytes += table.bytes;
    if (bytes >= maxBytes || env.clock.monotonicMs() >= untilMs)
      return { damage, last: table.name };
  }
  return { damage, last: '' };
}

/** Describes the damage to a store file. */
export function damageText(folder: string, { name, damage = '' }: TableCheck): string {
  return `The file ${folder}/${name} ${damage}`;
}
