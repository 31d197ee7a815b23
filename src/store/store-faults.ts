import type { KvError } from '../core/errors.js';
import { slotOf } from '../core/ring/token.js';
import { decodeDataKey } from '../core/version/data-key.js';
import type { RecordStorage } from '../env/storage.js';
import { noteRun } from './loss/run-note.js';
import type { StoreParts } from './opened-shard.js';
import type { PurgeWatermarks } from './purge-watermarks.js';
import { damagedIndex } from './store-refusals.js';

interface StoreFaultsParts extends Pick<StoreParts, 'env' | 'readiness'> {
  readonly storage: Pick<RecordStorage, 'logUpkeep'>;
  readonly watermarks: PurgeWatermarks;
}

/** Responds to a corrupt record, a damaged index and a failed write. */
export class StoreFaults {
  readonly #parts: StoreFaultsParts;
  #indexDamage: KvError | undefined;
  #damageNoted: Promise<void> | undefined;

  constructor(parts: StoreFaultsParts) {
    this.#parts = parts;
    void parts.storage
      .logUpkeep()
      .indexDamage()
      .then((detail) => {
        this.reportIndexDamage(detail);
      });
  }

  /** The error for every request, once the index is damaged. */
  get indexDamage(): KvError | undefined {
    return this.#indexDamage;
  }

  /** Resolves when the next startup will know of any damage. */
  get noted(): Promise<void> | undefined {
    return this.#damageNoted;
  }

  reportIndexDamage(detail: string): void {
    if (this.#indexDamage !== undefined) return;
    const { env, readiness, storage } = this.#parts;
    const upkeep = storage.logUpkeep();
    this.#indexDamage = damagedIndex(detail, upkeep.isRebuildable());
    upkeep.reportIndexDamage(detail);
    readiness.fail(this.#indexDamage);
    this.#damageNoted = noteRun(env.disk, { state: 'damaged', detail }).catch((error: unknown) => {
      env.log.warn('could not record the index damage for the next startup', { error });
    });
  }

  /**
   * Resets the watermark of the record's slot, because the lost record may be older than the
   * watermark. Also checks whether the index is at fault.
   */
  reportCorrupt(dataKey: Uint8Array): void {
    const { env, storage, watermarks } = this.#parts;
    const { namespace, token } = decodeDataKey(dataKey);
    watermarks.reset(namespace, slotOf(token)).catch((error: unknown) => {
      env.log.warn('could not persist the watermark reset of a damaged slot', { error });
    });
    storage
      .logUpkeep()
      .checkEntry(dataKey)
      .catch((error: unknown) => {
        env.log.warn('could not check the index entry of a corrupt record', { error });
      });
  }

  reportFailedWrite(error: KvError): void {
    if (this.#indexDamage !== undefined) return;
    const { env, readiness } = this.#parts;
    env.log.error('the store failed and no longer acknowledges writes', { error });
    readiness.fail(error);
  }
}
