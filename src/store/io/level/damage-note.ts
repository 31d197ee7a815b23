import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { StoreDamage } from '../../../env/store-damage.js';
import { syncDirectory } from '../../../host/directories.js';
import { errorCode } from '../../../stdx/as-error.js';
import { failed } from './level-errors.js';

/** LevelDB ignores files with other names than its own. */
const NOTE = 'DAMAGED';

/**
 * Records that a compaction has copied damage into new tables, where no check can find it again.
 * @throws KvError KV_STORE_FAILED
 */
export async function noteDamage(path: string, detail: string): Promise<void> {
  try {
    await writeFile(join(path, NOTE), `${detail}\n`, { flush: true });
    await syncDirectory(path);
  } catch (error) {
    throw failed('record its damage', error);
  }
}

/** @throws StoreDamage if the LevelDB has such a note, KvError KV_STORE_FAILED */
export async function refuseNotedDamage(path: string): Promise<void> {
  let detail: string;
  try {
    detail = await readFile(join(path, NOTE), 'utf8');
  } catch (error) {
    const code = errorCode(error);
    // LevelDB itself reports a folder that it cannot use.
    if (code === 'ENOENT' || code === 'ENOTDIR' || code === 'EACCES') return;
    throw failed('look for earlier damage', error);
  }
  throw new StoreDamage(`${detail.trim()}, and the index was compacted with it`);
}

export async function clearDamageNote(path: string): Promise<void> {
  await rm(join(path, NOTE), { force: true });
}
