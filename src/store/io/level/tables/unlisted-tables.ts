import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { unlessMissing } from '../../../../host/file-errors.js';
import { listedTables } from './check-tables.js';

/**
 * Deletes the tables that an unfinished compaction has left in a closed LevelDB. LevelDB does so only
 * at the end of its opening, which needs the space that they take. A damaged store is left as it is.
 * @throws Error on an I/O failure
 */
export async function removeUnlistedTables(path: string): Promise<void> {
  const names = new Set(await unlessMissing(readdir(path)));
  const listed = await listedTables(path);
  if (listed?.every((name) => names.delete(name)) !== true) return;
  for (const name of names) if (name.endsWith('.ldb')) await rm(join(path, name), { force: true });
}
