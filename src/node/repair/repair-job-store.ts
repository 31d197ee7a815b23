import { expected, KvError } from '../../core/errors.js';
import { STORE_LIMITS } from '../../core/store-limits.js';
import type { BatchOperation } from '../../env/storage.js';
import { checkServed, writeSystemKeys, type BackgroundStore } from '../../store/api/access.js';
import {
  numberOfRepairJob,
  REPAIR_JOBS,
  repairJobKey,
  seal,
  unseal,
} from '../../store/api/format.js';
import type { ContextParts } from '../services.js';
import { decodeRepairJob, encodeRepairJob, type RepairJobRecord } from './repair-job-record.js';

export interface RepairJobStoreParts extends ContextParts<'clock' | 'log'> {
  readonly store: Pick<BackgroundStore, 'scan' | 'writeSystem'>;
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

  /** Returns all jobs, oldest first, and deletes corrupt ones. @throws KvError KV_STORE_FAILED */
  async read(): Promise<readonly KeptRepairJob[]> {
    const kept: KeptRepairJob[] = [];
    const corrupt: number[] = [];
    for await (const { key, value } of this.#parts.store.scan(REPAIR_JOBS)) {
      const number = numberOfRepairJob(key);
      const record = this.#recordOf(key, value);
      if (record === undefined) corrupt.push(number);
      else kept.push({ number, record });
    }
    if (corrupt.length > 0) await this.#discard(corrupt);
    return kept;
  }

  /**
   * Writes one job and deletes the `forgotten` jobs in the same batch. Resolves when durable.
   * @throws KvError KV_OVERLOADED, KV_STORE_FAILED
   */
  async put({ number, record }: KeptRepairJob, forgotten: readonly number[] = []): Promise<void> {
    const key = repairJobKey(number);
    await this.#write([
      { type: 'put', key, value: seal(key, encodeRepairJob(record)) },
      ...forgotten.map(deletionOf),
    ]);
  }

  /**
   * Deletes corrupt jobs. A failure is only logged, so that it does not hide the intact jobs. The
   * next startup tries again.
   */
  async #discard(numbers: readonly number[]): Promise<void> {
    const { log } = this.#parts;
    for (const number of numbers) log.warn('deleting a corrupt repair job', { number });
    try {
      await this.#write(numbers.map(deletionOf));
    } catch (error) {
      log.warn('could not delete the corrupt repair jobs', { error: expected(error) });
    }
  }

  async #write(operations: readonly BatchOperation[]): Promise<void> {
    const { store, clock } = this.#parts;
    const deadlineMs = clock.monotonicMs() + STORE_LIMITS.backgroundSwapMs;
    checkServed(await writeSystemKeys(store, { operations, priority: 'background', deadlineMs }));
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

function deletionOf(number: number): BatchOperation {
  return { type: 'del', key: repairJobKey(number) };
}
