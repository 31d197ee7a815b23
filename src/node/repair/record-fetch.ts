import { KvError } from '../../core/errors.js';
import { Semaphore } from '../../stdx/semaphore.js';
import { REPAIR_LIMITS } from './repair-limits.js';
import { askFor, type RepairPartner } from './repair-partner.js';

export interface RecordFetchParts {
  /** Waits until so many bytes more may be moved; rejects when the repair is to end. */
  readonly pace: (bytes: number) => Promise<void>;
  /** Throws when the repair is to end. */
  readonly checkpoint: () => void;
}

/**
 * Reads records of replicas for all slots that a repair works on at once: a few answers at a time, so that none is late because the disk had to read for
 * many, and what they hold is moved at one rate for all.
 */
export class RecordFetch {
  readonly #parts: RecordFetchParts;
  readonly #reading = new Semaphore({
    permits: REPAIR_LIMITS.fetches,
    maxWaiting: REPAIR_LIMITS.slots,
  });
  readonly #paying = new Semaphore({ permits: 1, maxWaiting: REPAIR_LIMITS.fetches });

  constructor(parts: RecordFetchParts) {
    this.#parts = parts;
  }

  /** The first of some records, as many as fit into an answer, once they may be moved; undefined for one that is gone. @throws KvError */
  async next(
    holder: RepairPartner,
    dataKeys: readonly Uint8Array[],
  ): Promise<readonly (Uint8Array | undefined)[]> {
    return await inTurn(this.#reading, async () => {
      this.#parts.checkpoint();
      const { records } = await askFor(holder, { kind: 'fetch', dataKeys }, 'fetched');
      if (records.length === 0)
        throw new KvError('KV_UNREACHABLE', `${holder.name} sent no record`);
      const bytes = records.reduce((sum, record) => sum + (record?.length ?? 0), 0);
      await inTurn(this.#paying, () => this.#parts.pace(bytes));
      return records;
    });
  }
}

async function inTurn<T>(turns: Semaphore, work: () => Promise<T>): Promise<T> {
  await turns.acquire();
  try {
    return await work();
  } finally {
    turns.release();
  }
}
