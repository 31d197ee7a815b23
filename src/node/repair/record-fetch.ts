import { KvError } from '../../core/errors.js';
import { REPAIR_LIMITS } from '../../core/repair/repair-limits.js';
import { Semaphore } from '../../stdx/semaphore.js';
import { callPartner, type RepairPartner } from './repair-partner.js';

interface RecordFetchParts {
  /** Waits until the rate limit allows `bytes` more. Rejects if the repair is aborted. */
  readonly pace: (bytes: number) => Promise<void>;
  /** Throws if the repair is aborted. */
  readonly checkpoint: () => void;
}

/**
 * Fetches records for all slots being repaired concurrently, under one shared rate limit. Only a
 * few fetches run at a time, so that none times out waiting for the disk.
 */
export class RecordFetch {
  readonly #parts: RecordFetchParts;
  readonly #reading = new Semaphore({
    permits: REPAIR_LIMITS.fetches,
    maxWaiting: REPAIR_LIMITS.slots,
  });

  constructor(parts: RecordFetchParts) {
    this.#parts = parts;
  }

  /**
   * Fetches as many of the records as fit in one reply, then waits for the rate limit. A missing
   * record is undefined.
   * @throws KvError
   */
  async next(
    holder: RepairPartner,
    dataKeys: readonly Uint8Array[],
  ): Promise<readonly (Uint8Array | undefined)[]> {
    return await this.#reading.run(async () => {
      this.#parts.checkpoint();
      const { records } = await callPartner(holder, { kind: 'fetch', dataKeys }, 'fetched');
      if (records.length === 0)
        throw new KvError('KV_UNREACHABLE', `${holder.name} sent no record`);
      const bytes = records.reduce((sum, record) => sum + (record?.length ?? 0), 0);
      await this.#parts.pace(bytes);
      return records;
    });
  }
}
