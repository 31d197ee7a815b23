import { idleRatioWhenLate, PACE } from '../../core/pace-limits.js';
import { STORE_LIMITS } from '../../core/store-limits.js';
import type { NodeEnv } from '../../env/env.js';
import { Pacer } from '../../env/pacer.js';
import { pause } from '../../env/pause.js';
import { BackgroundLoop } from '../background-loop.js';
import { damageText } from '../loss/check-tables.js';

export interface TableWatchParts {
  readonly env: Pick<NodeEnv, 'clock' | 'disk' | 'log' | 'metrics'>;
  readonly folder: string;
  /** Returns the size of all tables. @throws KvError */
  readonly tableBytes: () => Promise<number>;
  /** The time from the start of one check to the next. */
  readonly everyMs: number;
  readonly onDamage: (detail: string) => void;
  /**
   * Whether the index can be rebuilt from the log. If so, even minor damage triggers a rebuild at
   * the next startup.
   */
  readonly isRestorable: () => boolean;
}

/** A check's pauses are shortest once it is this share of its interval behind. */
const URGENT_SHARE = 1 / 8;

/**
 * Checks the tables of an open store periodically. On a damaged block, LevelDB either skips it
 * silently or aborts the process, and a compaction then hides the loss permanently. The scrub
 * cannot detect this, because it sees only the records that LevelDB returns.
 */
export class TableWatch extends BackgroundLoop {
  readonly #parts: TableWatchParts;
  readonly #damaged = new Set<string>();

  constructor(parts: TableWatchParts) {
    super(parts.env, "could not check the store's tables; will retry");
    this.#parts = parts;
    parts.env.metrics.gaugeFrom(
      {
        name: 'kv_store_damaged_tables',
        help: 'Storage engine files found damaged since startup.',
      },
      () => this.#damaged.size,
    );
  }

  protected async run(): Promise<void> {
    const { env, everyMs } = this.#parts;
    await pause(env.clock, STORE_LIMITS.scrubFirstMs, this.stopping);
    let dueMs = 0;
    await this.repeat(
      () => {
        dueMs = env.clock.monotonicMs() + everyMs;
        return this.#walk(this.stopping);
      },
      () => Math.max(STORE_LIMITS.scrubAgainMs, dueMs - env.clock.monotonicMs()),
    );
  }

  async #walk(signal: AbortSignal): Promise<void> {
    const { env, folder, everyMs } = this.#parts;
    const { min, max } = PACE.tableCheck;
    const wanted = (await this.#parts.tableBytes()) / (everyMs / 2 / 1000);
    const bytesPerSecond = Math.max(min, Math.min(max, wanted));
    const startMs = env.clock.monotonicMs();
    let doneBytes = 0;
    const pace = new Pacer(env, () => {
      const behindMs = env.clock.monotonicMs() - startMs - (1000 * doneBytes) / bytesPerSecond;
      const lateness = behindMs / (everyMs * URGENT_SHARE);
      return { bytesPerSecond, idleRatio: idleRatioWhenLate(PACE.tableCheck, lateness) };
    });
    const tables = env.disk.checkTables(folder)[Symbol.asyncIterator]();
    while (!signal.aborted) {
      const { table } = await pace.work(signal, async () => {
        const next = await tables.next();
        return next.done === true
          ? { table: undefined, sizeBytes: 0 }
          : { table: next.value, sizeBytes: next.value.bytes };
      });
      if (table === undefined) return;
      doneBytes += table.bytes;
      // If no rebuild is possible, the scrub finds and heals corrupt values in a readable table.
      if (!table.isReadable || (table.damage !== undefined && this.#parts.isRestorable())) {
        this.#damaged.add(table.name);
        this.#parts.onDamage(damageText(folder, table));
      }
    }
    await tables.return?.();
  }
}
