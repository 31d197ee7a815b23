import { KvError } from '../../../core/errors.js';
import { STORE_LIMITS } from '../../../core/store-limits.js';
import type { NodeEnv } from '../../../env/env.js';
import { pause } from '../../../env/pause.js';
import { damageText } from '../loss/check-tables.js';
import { Pace } from '../pace.js';

export interface TableWatchParts {
  readonly env: Pick<NodeEnv, 'clock' | 'disk' | 'log' | 'metrics'>;
  readonly folder: string;
  readonly onDamage: (detail: string) => void;
  /** Whether the store can be made again from its log: then a start does that for the least damage. */
  readonly isRestorable: () => boolean;
}

/**
 * Checks the tables of an open store every hour. LevelDB skips a damaged block without a word, or ends the process, and a compaction hides the loss for
 * good. The scrub does not see that: it reads the records that LevelDB gives it.
 */
export class TableWatch {
  readonly #parts: TableWatchParts;
  readonly #pace: Pace;
  readonly #abort = new AbortController();
  readonly #damaged = new Set<string>();
  #running: Promise<void> | undefined;

  constructor(parts: TableWatchParts) {
    this.#parts = parts;
    const { clock, metrics } = parts.env;
    this.#pace = new Pace(clock, {
      restsPerWork: STORE_LIMITS.tableCheckRestsPerWork,
      bytesPerSecond: STORE_LIMITS.tableCheckBytesPerSecond,
    });
    metrics.gaugeFrom(
      {
        name: 'kv_store_damaged_tables',
        help: 'Files of the storage engine that were found damaged since the start.',
      },
      () => this.#damaged.size,
    );
  }

  /** Checks from now on, until it is stopped. */
  start(): void {
    this.#running ??= this.#run();
  }

  /** Resolves when nothing of it is under way any more. */
  async stop(): Promise<void> {
    this.#abort.abort();
    await this.#running;
  }

  async #run(): Promise<void> {
    const { clock, log } = this.#parts.env;
    const { signal } = this.#abort;
    await pause(clock, STORE_LIMITS.scrubFirstMs, signal);
    while (!signal.aborted) {
      const dueMs = clock.monotonicMs() + STORE_LIMITS.tableCheckEveryMs;
      try {
        await this.#walk(signal);
      } catch (error) {
        if (!(error instanceof KvError)) throw error;
        log.warn('the tables of the store could not be checked; it is tried again', { error });
      }
      await pause(clock, Math.max(STORE_LIMITS.scrubAgainMs, dueMs - clock.monotonicMs()), signal);
    }
  }

  async #walk(signal: AbortSignal): Promise<void> {
    const { env, folder } = this.#parts;
    const tables = env.disk.checkTables(folder)[Symbol.asyncIterator]();
    while (!signal.aborted) {
      const { table } = await this.#pace.work(signal, async () => {
        const next = await tables.next();
        return next.done === true
          ? { table: undefined, sizeBytes: 0 }
          : { table: next.value, sizeBytes: next.value.bytes };
      });
      if (table === undefined) return;
      // Else changed values are found by the scrub, and healed.
      if (!table.isReadable || (table.damage !== undefined && this.#parts.isRestorable())) {
        this.#damaged.add(table.name);
        this.#parts.onDamage(damageText(folder, table));
      }
    }
    await tables.return?.();
  }
}
