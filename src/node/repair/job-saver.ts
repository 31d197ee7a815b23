import { KvError } from '../../core/errors.js';
import { REPAIR_LIMITS } from '../../core/repair/repair-limits.js';
import type { Timer } from '../../env/clock.js';
import { pause } from '../../env/pause.js';
import type { ContextParts } from '../services.js';
import type { RepairJobRecord } from './repair-job-record.js';
import type { RepairJobStore } from './repair-job-store.js';

/**
 * The longest that `flush` waits for the disk, so that a slow disk does not keep a job from being
 * listed.
 */
const FLUSH_MS = 500;

export interface JobSaverParts extends ContextParts<'clock' | 'log'> {
  readonly kept: RepairJobStore;
}

/**
 * Persists the progress of a repair job within a few seconds of a change, or when it is shown.
 */
export class JobSaver {
  readonly #parts: JobSaverParts;
  readonly #number: number;
  readonly #record: () => RepairJobRecord;
  #keptMs: number;
  #timer: Timer | undefined;
  #writing: Promise<void> = Promise.resolve();
  #isUnsaved = false;

  constructor(parts: JobSaverParts, number: number, record: () => RepairJobRecord) {
    this.#parts = parts;
    this.#number = number;
    this.#record = record;
    this.#keptMs = parts.clock.monotonicMs();
  }

  /** Whether the last write failed or is still in flight. */
  get isUnsaved(): boolean {
    return this.#isUnsaved;
  }

  /** Schedules a write within a few seconds. */
  saveSoon(): void {
    if (this.#timer !== undefined) return;
    const { clock } = this.#parts;
    const dueMs = this.#keptMs + REPAIR_LIMITS.jobKeepMs - clock.monotonicMs();
    this.#timer = clock.after(Math.max(0, dueMs), () => {
      this.#timer = undefined;
      this.#writing = this.#writing.then(() => this.trySave());
    });
  }

  /**
   * Persists the job and deletes the `forgotten` jobs in the same batch. Resolves when durable.
   * @throws KvError KV_OVERLOADED, KV_STORE_FAILED
   */
  async saveNow(forgotten: readonly number[] = []): Promise<void> {
    const { clock, kept } = this.#parts;
    this.#keptMs = clock.monotonicMs();
    this.#isUnsaved = true;
    await kept.put({ number: this.#number, record: this.#record() }, forgotten);
    this.#isUnsaved = false;
  }

  /** Persists the job, logging any failure. */
  async trySave(): Promise<void> {
    try {
      await this.saveNow();
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      const fields = { repair: this.#record().id, error };
      this.#parts.log.warn('could not persist the progress of a repair job', fields);
    }
  }

  /** Brings a scheduled write forward, and waits for it briefly. */
  async flush(): Promise<void> {
    if (this.#timer !== undefined) this.#writing = this.#writing.then(() => this.trySave());
    this.#timer?.cancel();
    this.#timer = undefined;
    const written = new AbortController();
    void this.#writing.then(() => written.abort());
    await pause(this.#parts.clock, FLUSH_MS, written.signal);
  }

  /** Tries to persist the job's final state. */
  async end(): Promise<void> {
    this.#timer?.cancel();
    this.#timer = undefined;
    await this.#writing;
    await this.trySave();
  }
}
