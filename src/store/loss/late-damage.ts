import { KvError } from '../../core/errors.js';
import type { Disk } from '../../env/storage.js';
import { StoreDamage } from '../../env/store-damage.js';
import { SHARD_FOLDER } from '../format.js';
import { IndexDamage } from '../log/open-log-storage.js';
import { noteFirstDamage } from './run-note.js';

/** A start met a damaged table that its check had not reached. The next start repairs the index. */
export class LateTableDamage extends KvError {
  constructor(damage: StoreDamage) {
    super('KV_STORE_FAILED', `${damage.message}: check the disk, then start the node again`);
  }
}

/** Returns a `LateTableDamage` if the error is one, once it is noted, and otherwise the error. */
export async function noteLateDamage(disk: Disk, error: unknown): Promise<unknown> {
  const damage = error instanceof KvError ? error.cause : undefined;
  if (!(damage instanceof StoreDamage) || damage.tableIn(SHARD_FOLDER) === undefined) return error;
  // This start has already found that it cannot rebuild the index.
  if (damage instanceof IndexDamage) return error;
  await noteFirstDamage(disk, damage.message);
  return new LateTableDamage(damage);
}
