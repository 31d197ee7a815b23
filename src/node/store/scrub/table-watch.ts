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
  /**
   * Whether the index can be rebuilt from the log. If so, even minor damage triggers a rebuild at
   * the next startup.
   */
  readonly isRestorable: () => boolean;
}

/**
 * Checks the tables of an open store every hour. On a damaged block, LevelDB either skips it
 * silently or aborts the process, and a compaction then hides the loss permanently. The scrub
 * cannot detect this, because it sees only the records that LevelDB returns.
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
        help: 'Storage engine files found damaged since startup.',
      },
      () => this.#damaged.size,
    );
  }

  start(): void {
    this.#running ??= this.#run();
  }

  /** Resolves when all work in progress has stopped. */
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
        log.warn("could not check the store's tables; will retry", { error });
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
      // If no rebuild is possible, the scrub finds and heals corrupt values in a readable table.
      if (!table.isReadable || (table.damage !== undefined && this.#parts.isRestorable())) {
        this.#damaged.add(table.name);
        this.#parts.onDamage(damageText(folder, table));
      }
    }
    await tables.return?.();
  }
}
