import { KvError } from '../../core/errors.js';
import { STORE_LIMITS } from '../../core/store-limits.js';
import type { Clock } from '../../env/clock.js';
import type { Logger } from '../../env/log.js';
import { writeBeside, type BackgroundStore } from '../store/background-store.js';
import {
  numberOfRepairJob,
  REPAIR_JOBS,
  repairJobKey,
  seal,
  unseal,
} from '../store/system-keys.js';
import { decodeRepairJob, encodeRepairJob, type RepairJobRecord } from './repair-job-record.js';

export interface RepairJobStoreParts {
  readonly store: Pick<BackgroundStore, 'scan' | 'writeSystem'>;
  readonly clock: Clock;
  readonly log: Logger;
}

/** A persisted repair job with its sequence number. */
export interface KeptRepairJob {
  readonly number: number;
  readonly record: RepairJobRecord;
}

/** Persists repair jobs in this node's store, so that they survive restarts. */
export class RepairJobStore {
  readonly #parts: RepairJobStoreParts;

  constructor(parts: RepairJobStoreParts) {
    this.#parts = parts;
  }

  /** Returns all jobs, oldest first, skipping corrupt ones. @throws KvError KV_STORE_FAILED */
  async read(): Promise<readonly KeptRepairJob[]> {
    const kept: KeptRepairJob[] = [];
    for await (const { key, value } of this.#parts.store.scan(REPAIR_JOBS)) {
      const number = numberOfRepairJob(key);
      const record = this.#recordOf(key, value);
      if (record === undefined) this.#parts.log.warn('ignoring a corrupt repair job', { number });
      else kept.push({ number, record });
    }
    return kept;
  }

  /**
   * Writes one job and deletes the `forgotten` jobs in the same batch. Resolves when durable.
   * @throws KvError KV_OVERLOADED, KV_STORE_FAILED
   */
  async put({ number, record }: KeptRepairJob, forgotten: readonly number[] = []): Promise<void> {
    const { store, clock } = this.#parts;
    const key = repairJobKey(number);
    const operations = [
      { type: 'put', key, value: seal(key, encodeRepairJob(record)) } as const,
      ...forgotten.map((old) => ({ type: 'del', key: repairJobKey(old) }) as const),
    ];
    const deadlineMs = clock.monotonicMs() + STORE_LIMITS.backgroundSwapMs;
    const outcome = await writeBeside(store, { operations, priority: 'background', deadlineMs });
    if (outcome.kind === 'failed') throw outcome.error;
    if (outcome.kind === 'overloaded')
      throw new KvError('KV_OVERLOADED', 'the store queue on this node is full');
  }

  #recordOf(key: Uint8Array, value: Uint8Array): RepairJobRecord | undefined {
    const body = unseal(key, value);
    if (body === undefined) return undefined;
    try {
      return decodeRepairJob(body);
    } catch (error) {
      if (error instanceof KvError) return undefined;
      throw error;
    }
  }
}
